package rights

import (
	"cmp"
	"fmt"
	"strings"

	v1 "cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/format/mqtttopic"
)

// The values in an ACL.
const (
	Allow, Deny = "allow", "deny"
	Read, Write = "read", "write"

	// TopicLine and PatternLine are the kinds of ACLs from Mosquitto.
	TopicLine, PatternLine = "topic", "pattern"

	everyone               = "*"
	anonymous              = "ANONYMOUS"
	userLevel, clientLevel = "{user}", "{client}"
)

const filterBytesMax = 512

var withoutPlaceholders = strings.NewReplacer(userLevel, "_", clientLevel, "_")

// Validate returns an error unless an ACL can be stored.
func Validate(a v1.MQTTACL) error {
	switch _, _, shared := mqtttopic.SplitShared(a.Filter); {
	case a.Permission != Allow && a.Permission != Deny:
		return fmt.Errorf("the permission is %.100q, want allow or deny", a.Permission)
	case a.Operation != Read && a.Operation != Write:
		return fmt.Errorf("the operation is %.100q, want read or write", a.Operation)
	case a.Mosquitto != "" && a.Mosquitto != TopicLine && a.Mosquitto != PatternLine:
		return fmt.Errorf("mosquitto is %.100q, want topic or pattern", a.Mosquitto)
	case len(a.Filter) > filterBytesMax:
		return fmt.Errorf("the filter has %d bytes, and at most %d are allowed", len(a.Filter), filterBytesMax)
	case strings.HasPrefix(a.User, "User:"): // a deny ACL would have no effect
		return fmt.Errorf("the user is %.100q, want the name without User:, which only Kafka's ACLs have", a.User)
	case shared:
		return fmt.Errorf("the filter %q is a shared subscription: leave out $share and the group", a.Filter)
	}
	for level := range strings.SplitSeq(a.Filter, "/") {
		// Other servers' placeholders would be taken literally, so that a deny ACL would have no effect.
		rest := withoutPlaceholders.Replace(level)
		if a.Mosquitto == "" && (level == "%u" || level == "%c" || strings.Contains(rest, "{user") || strings.Contains(rest, "{client")) {
			return fmt.Errorf("the filter has the level %q, but the only placeholders are %s and %s", level, userLevel, clientLevel)
		}
	}
	if err := mqtttopic.CheckFilter(a.Filter); err != nil {
		return fmt.Errorf("the filter %q is invalid: %w", a.Filter, err)
	}
	return auth.CheckName(a.User)
}

// Describe returns an ACL as text, which differs for different ACLs.
func Describe(a v1.MQTTACL) string {
	return fmt.Sprintf("%s %q %s %s", strings.TrimSpace(a.Permission+" "+a.Mosquitto), a.User, a.Operation, a.Filter)
}

// Compare orders ACLs by their user first.
func Compare(a, b v1.MQTTACL) int {
	return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Filter, b.Filter), cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission),
		cmp.Compare(a.Mosquitto, b.Mosquitto))
}
