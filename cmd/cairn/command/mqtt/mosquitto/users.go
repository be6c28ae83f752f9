package mosquitto

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"cairn/engine/api"
	"cairn/engine/auth"
)

// The values in an api.MQTTACL.
const (
	everyone, anonymous = "*", "ANONYMOUS"
	allow, deny         = "allow", "deny"
	read, write         = "read", "write"
	topicLine           = "topic"
	patternLine         = "pattern"
	filterBytesMax      = 512
)

var operationsOf = map[string][]string{"read": {read}, "write": {write}, "readwrite": {read, write}, deny: {read, write}}

// parsePasswords reads lines of the form NAME:HASH.
func (s *Setup) parsePasswords(file string, content []byte) {
	first, ambiguous := map[string]user{}, map[string]bool{}
	for at, text := range linesOf(file, content) {
		name, rest, found := strings.Cut(text, ":")
		hash, _, _ := strings.Cut(rest, ":")
		u := user{Position: at, name: strings.TrimFunc(name, isBlank), hash: strings.TrimFunc(hash, isBlank)}
		parsed, invalid := auth.ParseMosquittoHash(u.hash)
		earlier, repeated := first[u.name]
		switch err := cmp.Or(auth.CheckNewName(u.name), invalid); {
		case !found:
			s.note(at, "the line is not NAME:HASH, so Mosquitto ignores it too")
		case err != nil:
			s.note(at, "user %.200q is left out: %v", u.name, err)
		case repeated && earlier.hash != u.hash:
			s.note(at, "user %q is left out, because line %d gives it another password: delete one of the lines", u.name, earlier.Line)
			ambiguous[u.name] = true
		case !repeated:
			u.parameters = parsed.Parameters()
			first[u.name], s.users = u, append(s.users, u)
		}
	}
	s.users = slices.DeleteFunc(s.users, func(u user) bool { return ambiguous[u.name] })
}

// parseACLs reads the lines user, topic and pattern. Topic lines before the first user are for
// anonymous clients, and patterns are for all clients wherever they stand.
func (s *Setup) parseACLs(file string, content []byte) {
	current := anonymous // "" after a name that cairn cannot have
	for at, text := range linesOf(file, content) {
		l := line{Position: at}
		switch l.key, l.value = cutWord(text); {
		case l.key != "user" && l.key != topicLine && l.key != patternLine:
			s.block(at, "the line begins with %.40q, want user, topic or pattern", l.key)
		case l.value == "":
			s.block(at, "%s has no value", l.key)
		case l.key == patternLine:
			s.parseRule(l, everyone)
		case l.key == topicLine && current == "":
			s.note(at, "the line is left out with its user")
		case l.key == topicLine:
			s.parseRule(l, current)
		case strings.Contains(l.value, ":") || auth.CheckNewName(l.value) != nil:
			s.note(at, "no imported user can have the name %.200q", l.value)
			current = ""
		default:
			current = l.value
		}
	}
}

// parseRule reads [read|write|readwrite|deny] TOPIC. The topic may contain spaces.
func (s *Setup) parseRule(l line, user string) {
	verb, topic := cutWord(l.value)
	if topic == "" {
		verb, topic = "readwrite", verb
		if operationsOf[topic] != nil {
			s.note(l.Position, "the line has no topic, so it allows the topic %q, in Mosquitto too", topic)
		}
	}
	a := api.MQTTACL{User: user, Permission: allow, Filter: topic, Mosquitto: l.key}
	if verb == deny {
		a.Permission = deny
	}
	if l.key == patternLine {
		a.Filter = s.placeholders().Replace(topic)
	}
	switch reason := inexpressible(topic, a.Filter); {
	case operationsOf[verb] == nil:
		s.block(l.Position, "the access is %.40q, want read, write, readwrite or deny", verb)
	case !validFilter(topic):
		s.block(l.Position, "the topic %.200q is invalid: + and # must fill a level, # must be last, and a comment needs a line of its own", topic)
	case strings.HasPrefix(topic, "$share/"):
		s.note(l.Position, "the line has no effect, in Mosquitto too: ACLs apply to the topics of messages, without $share and the group")
	case reason != "" && verb == deny:
		s.block(l.Position, "the topic %s, and the denial must not be left out", reason)
	case reason != "":
		s.note(l.Position, "the line is left out, because its topic %s", reason)
	default:
		for _, a.Operation = range operationsOf[verb] {
			s.rules = append(s.rules, rule{l.Position, a})
		}
	}
}

// placeholders translates a pattern. If a client cannot choose its ID in Mosquitto, then %c must not
// become something that it can choose.
func (s *Setup) placeholders() *strings.Replacer {
	if slices.ContainsFunc(s.listeners, func(l *listener) bool { return !l.options["use_username_as_clientid"].isTrue() }) {
		return strings.NewReplacer("%u", "{user}", "%c", "{client}")
	}
	return strings.NewReplacer("%u", "{user}", "%c", "{user}")
}

// inexpressible says why a topic cannot be the filter of an ACL, or returns "".
func inexpressible(topic, filter string) string {
	switch {
	case !utf8.ValidString(topic):
		return "is not valid UTF-8 (save the file as UTF-8)"
	case strings.ContainsFunc(topic, func(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Noncharacter_Code_Point, r) }):
		return "has a control character"
	case strings.Contains(topic, "{user}") || strings.Contains(topic, "{client}"):
		return "has the text {user} or {client}, which cairn would replace"
	case len(filter) > filterBytesMax || strings.Count(filter, "/") > 200:
		return "has more than 512 bytes or 200 slashes"
	}
	return ""
}

func validFilter(filter string) bool {
	levels := strings.Split(filter, "/")
	for i, level := range levels {
		if (len(level) > 1 && strings.ContainsAny(level, "+#")) || (level == "#" && i < len(levels)-1) {
			return false
		}
	}
	return filter != ""
}

// mayReadAll reports whether the ACL file lets a login read every topic that # matches.
func (s *Setup) mayReadAll(name string) bool {
	allowed := map[string]bool{} // by the kind of line
	denied := map[string]bool{}
	for _, r := range s.rules {
		if r.Operation == read && (r.User == everyone || r.User == cmp.Or(name, anonymous)) {
			allowed[r.Mosquitto] = allowed[r.Mosquitto] || (r.Permission == allow && r.Filter == "#")
			denied[r.Mosquitto] = denied[r.Mosquitto] || (r.Permission == deny && !strings.HasPrefix(r.Filter, "$SYS"))
		}
	}
	byPattern := allowed[patternLine] && !denied[patternLine] && !strings.ContainsAny(name, "+#")
	return s.aclFile == Position{} || (!denied[topicLine] && (allowed[topicLine] || byPattern))
}
