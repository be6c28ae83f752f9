package target

import (
	"encoding/json"
	"fmt"
	"strings"

	"cairn/engine/api"
	"cairn/engine/internal/plural"
	"cairn/platform/plaintext"
)

const (
	// textBytesMax stays below 4,096 bytes, from which ntfy turns a message into an attachment.
	textBytesMax = 3800
	// lineBytesMax makes the first event fit, however much escaping has lengthened it.
	lineBytesMax = 1500
)

// encode returns a message's body and its media type.
func (t *Target) encode(n api.Notification) (body []byte, mediaType string, err error) {
	if t.config.String(formatSetting) == "text" {
		return []byte(textOf(n, strings.NewReplacer())), "text/plain; charset=utf-8", nil
	}
	// Findings quote clients and remote systems. Slack reads <…> as a link or a mention, and other
	// chat servers do so with @name and [text](URL), which a zero-width space breaks.
	n.Text = textOf(n, strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "@\u200b", "](", "]\u200b("))
	n.Events = append([]api.NotificationEvent{}, n.Events...) // never null
	body, err = json.Marshal(n)
	return body, "application/json", err
}

// textOf returns one line for each event that fits, and counts the others.
func textOf(n api.Notification, markup *strings.Replacer) string {
	lineOf := func(format string, args ...any) string {
		line := markup.Replace(plaintext.EscapeName(n.Site + ": " + fmt.Sprintf(format, args...)))
		if len(line) > lineBytesMax {
			return strings.ToValidUTF8(line[:lineBytesMax], "") + "…"
		}
		return line
	}
	if len(n.Events) == 0 {
		return lineOf("TEST: this is a test message from node %d of cairn", n.Node)
	}
	var lines []string
	size := 0
	for i, e := range n.Events {
		label, tense := "PROBLEM", ""
		switch {
		case e.Missed:
			label, tense = "RESOLVED", "ended at "+e.Time+", before it could be reported: "
		case e.State == "resolved":
			label, tense = "RESOLVED", "was: "
		case e.State == "worsened":
			label = "WORSE"
		case e.Grade == "note":
			label = "NOTE"
		}
		line := lineOf("%s %s (%s): %s%s", label, e.Code, e.Subject, tense, e.Text)
		if size += len(line) + 1; size > textBytesMax {
			lines = append(lines, "and "+plural.Count(len(n.Events)-i, "more event")+"; `cairn doctor` lists the open findings")
			break
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}
