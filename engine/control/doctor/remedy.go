package doctor

import (
	"net/url"
	"slices"
	"strings"

	"cairn/engine/api"
)

// Action returns the remedy of posting a verb to a resource of /api/v1, such as "groups", "workers".
func Action(verb string, resource ...string) api.Remedy {
	return api.Remedy{Action: verb, Path: pathOf(resource...) + "/" + verb}
}

// Acknowledgeable returns a finding that lasts until it is acknowledged at a resource. Its text says
// so too, because a notification has only the text.
func Acknowledgeable(f Finding, resource ...string) Finding {
	f.Remedy = Action(api.Acknowledge, resource...)
	f.Text += "; `cairn acknowledge " + string(f.Code) + "` clears this finding"
	return f
}

func pathOf(segments ...string) (path string) {
	for _, s := range segments {
		path += "/" + url.PathEscape(s)
	}
	return path
}

// remedyPages says where the causes of findings are, by the beginnings of their codes. The first
// match counts. A finding that is not listed belongs to its subject.
var remedyPages = []struct{ prefixes, page, command string }{
	{"corruption- data- partitions-corrupt raft-log- znode-writes- records-set-aside logs-", "/scrub", "scrub --status"},
	{"partitions-", "/topics", "status"},
	{"quorum-lost", "/recovery", "status"},
	{"topic min-isr- unclean- records- key-index- disk-budget-", "/topics", "topic list"},
	{"transactions-", "/transactions", "transaction hanging"},
	{"mqtt-acls-", "/acls/mqtt", "security status"},
	{"mqtt-", "/mqtt", "mqtt status"},
	{"schemas-", "/schemas", "schema list"},
	{"fleet-site- fleet-ca-", "/sites", "fleet status"},
	{"notification-", "/notifications", "notify list"},
	{"site-file-", "/site-file", ""},
	{"connectors-", "/connectors", "connect status"},
	{"admin- certificates- logins- user-", "/users", "user list"},
	{"security- policy- listeners- ca- node-port- local-client-", "/security", "security status"},
	{"clock- time-", "/nodes", "cluster time"},
	{"encryption- recovery-keys- machine-locked eviction-", "/nodes", "cluster encryption"},
	{"rebalancing-", "/nodes", "cluster rebalance resume"},
	{"retention-", "/settings", "broker describe"},
}

// WithRemedy completes the remedy of a finding that is shown to a user. The result does not travel
// in reports, because it follows from the code and the subject.
func WithRemedy(f Finding) Finding {
	if f.Grade == Fine {
		return f
	}
	page, command := remedyPageOf(f)
	switch name := subjectName(f.Subject); f.Remedy.Action {
	case "":
	case api.Acknowledge:
		command = "acknowledge " + string(f.Code) + " " + shellWord(f.Subject)
	default:
		command = "connect " + f.Remedy.Action + " " + shellWord(name)
	}
	f.Remedy.Page = page
	if command != "" {
		f.Remedy.Command = "cairn " + command
	}
	return f
}

// subjectName returns NAME for the subjects KIND/NAME/… and group/NAME/TOPIC. Only the name of a
// group can have a slash.
func subjectName(subject string) string {
	kind, rest, _ := strings.Cut(subject, "/")
	if end := strings.LastIndexByte(rest, '/'); kind == "group" && end >= 0 {
		return rest[:end]
	}
	name, _, _ := strings.Cut(rest, "/")
	return name
}

func remedyPageOf(f Finding) (page, command string) {
	kind, _, _ := strings.Cut(f.Subject, "/")
	name := subjectName(f.Subject)
	switch kind {
	case "connector":
		return pathOf("connectors", name), "connect status " + shellWord(name)
	case "group", "topic":
		return pathOf(kind+"s", name), kind + " describe " + shellWord(name)
	}
	for _, p := range remedyPages {
		if slices.ContainsFunc(strings.Fields(p.prefixes), func(prefix string) bool { return strings.HasPrefix(string(f.Code), prefix) }) {
			return p.page, p.command
		}
	}
	if kind == "node" {
		return pathOf("nodes", name), "status"
	}
	return "/nodes", "status"
}

// shellWord quotes a command's last argument, and keeps a leading dash from being parsed as a flag.
func shellWord(text string) string {
	word := text
	if strings.Trim(strings.ToLower(text), "abcdefghijklmnopqrstuvwxyz0123456789._/-") != "" {
		word = "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	if strings.HasPrefix(text, "-") {
		return "-- " + word
	}
	return word
}
