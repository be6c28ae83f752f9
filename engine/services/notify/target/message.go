package target

import (
	"fmt"
	"sort"
	"strings"

	"cairn/engine/api"
	"cairn/platform/plaintext"
)

// lineBytesMax makes any one event fit into every format, however much escaping has lengthened it.
const lineBytesMax = 1500

// Fit returns how many of a message's first events fit into one request. That is at least one.
func (t *Target) Fit(n api.Notification) int {
	const lineBytesMin = 20
	f := t.format()
	events := n.Events[:min(len(n.Events), f.textBytesMax/lineBytesMin)]
	return max(1, sort.Search(len(events), func(last int) bool {
		n.Events = events[:last+1]
		n.Text = f.text(n)
		return len(n.Text) > f.textBytesMax || len(f.body(n)) > f.bodyBytesMax
	}))
}

func (t *Target) format() format { return formatOf(t.config.String(formatSetting)) }

// encode returns a message's body and its media type.
func (t *Target) encode(n api.Notification) (body []byte, mediaType string) {
	f := t.format()
	n.Text = f.text(n)
	return f.body(n), f.mediaType
}

// text returns one line for each event.
func (f format) text(n api.Notification) string {
	if len(n.Events) == 0 {
		return f.line(n.Site, fmt.Sprintf("TEST: this is a test message from node %d of cairn", n.Node))
	}
	var lines []string
	for _, e := range n.Events {
		lines = append(lines, f.line(n.Site, describe(e)))
	}
	return strings.Join(lines, "\n")
}

func (f format) line(site, text string) string {
	line := f.markup.Replace(plaintext.EscapeName(site + ": " + text))
	if len(line) > lineBytesMax {
		return strings.ToValidUTF8(line[:lineBytesMax], "") + "…"
	}
	return line
}

func describe(e api.NotificationEvent) string {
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
	return fmt.Sprintf("%s %s (%s): %s%s", label, e.Code, e.Subject, tense, e.Text)
}
