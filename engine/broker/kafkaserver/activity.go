package kafkaserver

import (
	"strings"

	"cairn/engine/access"
	"cairn/engine/access/acl"
	"cairn/engine/internal/auth/activity"
)

// recordActivity notes a decision that a producer or a consumer depends on.
func (r *request) recordActivity(who *principal, v acl.Verdict, o acl.Operation, t acl.ResourceType, name string) {
	if action, users := actionOf(o, t), r.conn.server.deps.Users; action != "" && users != nil {
		access.ActivityOf(users).Record(activity.Key{User: strings.TrimPrefix(who.Principal, acl.UserPrefix), Action: action, Name: name}, "", v.Allowed())
	}
}

// actionOf includes Describe, because a new client without rights gets no further than Metadata or
// FindCoordinator.
func actionOf(o acl.Operation, t acl.ResourceType) string {
	switch {
	case t == acl.Topic && o == acl.Write:
		return "write to topic"
	case t == acl.Topic && o == acl.Read:
		return "read topic"
	case t == acl.Topic && o == acl.Describe:
		return "describe topic"
	case t == acl.Group && o == acl.Read:
		return "use group"
	case t == acl.Group && o == acl.Describe:
		return "describe group"
	case t == acl.TransactionalID && o == acl.Write:
		return "use transactional ID"
	case t == acl.TransactionalID && o == acl.Describe:
		return "describe transactional ID"
	}
	return ""
}
