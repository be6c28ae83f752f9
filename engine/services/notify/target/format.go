package target

import (
	"encoding/json"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/engine/services/notify/outbox"
)

// The values of the setting format.
const (
	formatJSON       = "json"
	formatText       = "text"
	formatDiscord    = "discord"
	formatGoogleChat = "google-chat"
	formatTeams      = "teams"
)

// format describes the messages for one kind of service. docs/operate/notifications.md has the
// services' limits, which these leave a margin to. A text's bytes are never fewer than its
// characters.
type format struct {
	mediaType string
	// markup keeps the service from interpreting a finding, which can quote clients and remote
	// systems.
	markup *strings.Replacer
	// body encodes a message whose Text is set.
	body                       func(api.Notification) []byte
	textBytesMax, bodyBytesMax int
	rate                       outbox.Rate
}

func formatOf(name string) format {
	const zeroWidth = "\u200b" // a space without width, which breaks a token
	f := format{mediaType: "application/json", textBytesMax: 3800, bodyBytesMax: 30_000}
	// A code block turns off formatting and links. Only a backtick could end it.
	codeBlock := []string{"`", "'", "<", "<" + zeroWidth, "@", "@" + zeroWidth, "](", "]" + zeroWidth + "("}
	switch name {
	case formatText:
		f.mediaType, f.markup, f.body = "text/plain; charset=utf-8", strings.NewReplacer(), textBody
		f.rate = outbox.Rate{Requests: 50, Period: 250 * time.Second}
	case formatDiscord:
		f.markup, f.body, f.textBytesMax = strings.NewReplacer(codeBlock...), discordBody, 1990
		f.rate = outbox.Rate{Requests: 29, Period: time.Minute}
	case formatGoogleChat:
		f.markup, f.body = strings.NewReplacer(codeBlock...), googleChatBody
	case formatTeams:
		// A TextRun has no Markdown, but Teams still reads <at>…</at> and {{DATE(…)}}. A workflow
		// responds before it posts, and so drops what exceeds a limit unseen. The size leaves room
		// for UTF-16.
		f.markup, f.body = strings.NewReplacer("<", "<"+zeroWidth, "{", "{"+zeroWidth, "](", "]"+zeroWidth+"("), teamsBody
		f.textBytesMax, f.bodyBytesMax, f.rate = 13_500, 13_500, outbox.Rate{Requests: 20, Period: 5 * time.Minute}
	default:
		// Slack reads <…> as a link or a mention, and other chat servers do so with @name and
		// [text](URL).
		f.markup, f.body = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "@"+zeroWidth, "](", "]"+zeroWidth+"("), jsonBody
	}
	return f
}

type object = map[string]any

func marshal(v any) []byte {
	data, _ := json.Marshal(v) // the bodies have no value that JSON lacks
	return data
}

func textBody(n api.Notification) []byte { return []byte(n.Text) }

func jsonBody(n api.Notification) []byte {
	n.Events = append([]api.NotificationEvent{}, n.Events...) // never null
	return marshal(n)
}

func fenced(text string) string { return "```\n" + text + "\n```" }

func discordBody(n api.Notification) []byte {
	return marshal(object{"content": fenced(n.Text), "allowed_mentions": object{"parse": []string{}}})
}

// googleChatBody has no other field, because Google Chat refuses those that it does not know.
func googleChatBody(n api.Notification) []byte { return marshal(object{"text": fenced(n.Text)}) }

func teamsBody(n api.Notification) []byte {
	var blocks []object
	for line := range strings.SplitSeq(n.Text, "\n") {
		blocks = append(blocks, object{"type": "RichTextBlock", "inlines": []object{{"type": "TextRun", "text": line}}})
	}
	card := object{"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.2", "body": blocks}
	return marshal(object{"type": "message", "attachments": []object{
		{"contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": nil, "content": card},
	}})
}
