package rights

import (
	"cmp"
	"fmt"
	"strings"

	"cairn/engine/access"
	v1 "cairn/engine/api"
	"cairn/engine/internal/services/mqtt/topic"
)

// The values in an ACL.
const (
	Allow, Deny = "allow", "deny"
	Read, Write = "read", "write"

	everyone  = "*"
	anonymous = "ANONYMOUS"
	userLevel = "{user}"
)

const filterBytesMax = 512

// Validate returns an error unless an ACL can be stored.
func Validate(a v1.MQTTACL) error {
	switch _, _, shared := topic.SplitShared(a.Filter); {
	case a.Permission != Allow && a.Permission != Deny:
		return fmt.Errorf("the permission is %.100q, want allow or deny", a.Permission)
	case a.Operation != Read && a.Operation != Write:
		return fmt.Errorf("the operation is %.100q, want read or write", a.Operation)
	case len(a.Filter) > filterBytesMax:
		return fmt.Errorf("the filter has %d bytes, and at most %d are allowed", len(a.Filter), filterBytesMax)
	case strings.HasPrefix(a.User, "User:"): // a deny ACL would have no effect
		return fmt.Errorf("the user is %.100q, want the name without User:, which only Kafka's ACLs have", a.User)
	case shared:
		return fmt.Errorf("the filter %q is a shared subscription: leave out $share and the group", a.Filter)
	}
	for level := range strings.SplitSeq(a.Filter, "/") {
		// Other servers' placeholders would be taken literally, so that a deny ACL would have no effect.
		if level != userLevel && (level == "%u" || level == "%c" || strings.Contains(level, "{user") || strings.Contains(level, "{client")) {
			return fmt.Errorf("the filter has the level %q, but the only placeholder is %s as a whole level", level, userLevel)
		}
	}
	if err := topic.CheckFilter(a.Filter); err != nil {
		return fmt.Errorf("the filter %q is invalid: %w", a.Filter, err)
	}
	return access.CheckName(a.User)
}

// Describe returns an ACL as text, which differs for different ACLs.
func Describe(a v1.MQTTACL) string {
	return fmt.Sprintf("%s %q %s %s", a.Permission, a.User, a.Operation, a.Filter)
}

// Compare orders ACLs by their user first.
func Compare(a, b v1.MQTTACL) int {
	return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Filter, b.Filter), cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission))
}

// ruleSet has a user's own ACLs, and those for everyone.
type ruleSet [2][]v1.MQTTACL

// allows authorizes an operation on a topic or a filter. A filter is allowed if an allow ACL matches some
// of its topics and no deny ACL matches all of them, because each delivery is checked again.
func (s *ruleSet) allows(user, operation, filter string) (allowed bool) {
	for _, rules := range s {
		for i := range rules {
			if a := &rules[i]; a.Operation == operation && (a.Permission == Deny || !allowed) {
				some, all := overlap(a, user, filter)
				if a.Permission == Deny && all {
					return false
				}
				allowed = allowed || a.Permission == Allow && some
			}
		}
	}
	return allowed
}

// overlap reports whether an ACL matches some, and all, of a filter's topics. Unlike in a subscription,
// an ACL's wildcards match topics that begin with $, so that a deny ACL for # leaves nothing open.
//
// If the user's name is not a valid level, {user} fails closed: it matches nothing in an allow ACL,
// and any level in a deny ACL.
func overlap(a *v1.MQTTACL, user, filter string) (some, all bool) {
	if user == "" || strings.ContainsAny(user, "/+#") {
		if user = "+"; a.Permission == Allow && strings.Contains(a.Filter, userLevel) {
			return false, false
		}
	}
	all = true
	for pattern := a.Filter; ; {
		want, patternRest, patternMore := strings.Cut(pattern, "/")
		have, filterRest, filterMore := strings.Cut(filter, "/")
		if want == userLevel {
			want = user
		}
		switch {
		case want == "#":
			return true, all
		case have == "#":
			return true, false
		case want == "+" || want == have:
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
