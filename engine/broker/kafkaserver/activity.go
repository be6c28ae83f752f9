package kafkaserver

import (
	"cmp"
	"net/netip"
	"strings"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/activity"
)

// watchedActions are those that producers and consumers depend on. They include Describe, because a new
// client without rights gets no further than Metadata or FindCoordinator.
var watchedActions = [...]struct {
	name      string
	operation acl.Operation
	resource  acl.ResourceType
}{
	{"write to topic", acl.Write, acl.Topic},
	{"read topic", acl.Read, acl.Topic},
	{"describe topic", acl.Describe, acl.Topic},
	{"use group", acl.Read, acl.Group},
	{"describe group", acl.Describe, acl.Group},
	{"use transactional ID", acl.Write, acl.TransactionalID},
	{"describe transactional ID", acl.Describe, acl.TransactionalID},
}

func (r *request) recordActivity(who *principal, v acl.Verdict, o acl.Operation, t acl.ResourceType, name string) {
	users := r.conn.server.deps.Users
	for _, a := range &watchedActions {
		if a.operation == o && a.resource == t && users != nil {
			auth.ActivityOf(users).Record(activity.Key{User: strings.TrimPrefix(who.Principal, acl.UserPrefix), Action: a.name, Name: name}, who.Host, v.Allowed())
		}
	}
}

// setActivityChecks lets the activity log repeat a decision with the current ACLs and roles.
func (s *Server) setActivityChecks() {
	for _, a := range &watchedActions {
		auth.ActivityOf(s.deps.Users).SetCheck(a.name, func(e activity.Entry) bool {
			address, _ := netip.ParseAddr(e.Credential) // an unknown address matches only ACLs for all hosts
			who := principal{under: s.authorizerUnder(s.ruleFor(&ListenerConfig{}, address.IsLoopback())), role: s.deps.Users.RoleOf(s.deps.Users.Called(e.User))}
			who.Client = cmp.Or(who.under, policyAuthorizer).config.Client(acl.UserPrefix+e.User, address)
			return who.role == auth.Admin || who.authorize(&s.deps.Catalog.Current().ACLs, a.operation, a.resource, e.Example).Allowed()
		})
	}
}
