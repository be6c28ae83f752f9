package rights

import (
	"slices"
	"strings"

	v1 "cairn/engine/api"
)

// subject has the values of a client's placeholders.
type subject struct {
	user, client string
	// A name is unusable if it is missing, or could reach beyond its own part of the topic tree.
	userUnusable, clientUnusable bool
	// anyClient asks whether some client ID would be allowed.
	anyClient bool
}

func newSubject(user, client string) subject {
	unusable := func(name string) bool { return name == "" || strings.ContainsAny(name, "/+#") }
	// The client chooses its ID, and {client}/# must not become $SYS/#.
	return subject{user: user, client: client, userUnusable: unusable(user), clientUnusable: unusable(client) || client[0] == '$'}
}

// ruleSet has a user's own ACLs, and those for everyone.
type ruleSet [2][]v1.MQTTACL

func (s *ruleSet) hasImported() bool {
	imported := func(a v1.MQTTACL) bool { return a.Mosquitto != "" }
	return slices.ContainsFunc(s[0], imported) || slices.ContainsFunc(s[1], imported)
}

// allows authorizes an operation on a topic or a filter. A filter is allowed if an allow ACL matches some
// of its topics and no deny ACL matches all of them, because each delivery is checked again.
//
// Deny wins, except that Mosquitto reads its patterns only if no topic line has matched.
func (s *ruleSet) allows(who *subject, operation, filter string) bool {
	var allowed, allowedByTopic, deniedByPattern bool
	for _, rules := range s {
		for i := range rules {
			a := &rules[i]
			if a.Operation != operation || (a.Permission == Allow && allowed && a.Mosquitto != TopicLine) {
				continue
			}
			switch some, all := overlap(a, who, filter); {
			case a.Permission == Allow:
				allowed, allowedByTopic = allowed || some, allowedByTopic || (some && a.Mosquitto == TopicLine)
			case all && a.Mosquitto == PatternLine:
				deniedByPattern = true
			case all:
				return false
			}
		}
	}
	return allowedByTopic || (allowed && !deniedByPattern)
}

// overlap reports whether an ACL matches some, and all, of a filter's topics. Unlike in a subscription,
// an ACL's wildcards match topics that begin with $, so that a deny ACL for # leaves nothing open.
// ACLs from Mosquitto are the exception.
func overlap(a *v1.MQTTACL, who *subject, filter string) (some, all bool) {
	if a.Mosquitto != "" && mosquittoSkips(a, who, filter) {
		return false, false
	}
	all = true
	for pattern := a.Filter; ; {
		want, patternRest, patternMore := strings.Cut(pattern, "/")
		have, filterRest, filterMore := strings.Cut(filter, "/")
		same := want == have
		if hasPlaceholder(want) {
			if want = who.replacement(want, a.Permission); want == "" {
				return false, false
			}
			same = who.fills(want, have)
		}
		switch {
		case want == "#":
			return true, all
		case have == "#":
			return true, false
		case want == "+" || same:
		case have == "+":
			all = false
		default:
			return false, false
		}
		switch pattern, filter = patternRest, filterRest; { // a/# also matches a
		case !filterMore:
			some = !patternMore || pattern == "#"
			return some, some && all
		case !patternMore:
			return filter == "#", false
		}
	}
}

// mosquittoSkips has the cases in which Mosquitto does not apply a line (mosquitto_acl_check_default).
func mosquittoSkips(a *v1.MQTTACL, who *subject, filter string) bool {
	switch {
	case strings.HasPrefix(filter, "$") && (a.Filter[0] == '+' || a.Filter[0] == '#'):
		return true
	case a.Mosquitto != PatternLine:
		return false
	case who.user == "" && strings.Contains(a.Filter, userLevel):
		return true
	}
	hasWildcard := (who.userUnusable && strings.ContainsAny(who.user, "+#")) || (who.clientUnusable && strings.ContainsAny(who.client, "+#"))
	return hasWildcard && a.Permission == Allow
}

func hasPlaceholder(level string) bool {
	return strings.IndexByte(level, '{') >= 0 && (strings.Contains(level, userLevel) || strings.Contains(level, clientLevel))
}

// replacement returns a level with placeholders unchanged if the client can fill them. Otherwise it
// fails closed: it returns "" to match nothing in an allow ACL, and a wildcard in a deny ACL. That is
// # if the name has a slash, which would move the remaining levels.
func (s *subject) replacement(level, permission string) string {
	badUser := s.userUnusable && strings.Contains(level, userLevel)
	badClient := s.clientUnusable && strings.Contains(level, clientLevel)
	switch {
	case !badUser && !badClient:
		return level
	case !badUser && s.anyClient && permission == Allow:
		return "+"
	case permission == Allow, !badUser && s.anyClient:
		return ""
	case badUser && strings.Contains(s.user, "/"), badClient && strings.Contains(s.client, "/"):
		return "#"
	}
	return "+"
}

// fills reports whether a level with placeholders is equal to have. It does not allocate.
func (s *subject) fills(level, have string) bool {
	for level != "" {
		size, text := 1, level[:1]
		if strings.HasPrefix(level, userLevel) {
			size, text = len(userLevel), s.user
		} else if strings.HasPrefix(level, clientLevel) {
			size, text = len(clientLevel), s.client
		}
		if !strings.HasPrefix(have, text) {
			return false
		}
		level, have = level[size:], have[len(text):]
	}
	return have == ""
}
