package kafkaserver

import (
	"crypto/tls"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/policy"
	"cairn/engine/broker/controller"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
)

// The rules that keep one user from gaining another user's rights. Kafka has none of them.
//
// Kafka allows an operation "by default" if there is no authorizer, or if the resource has no ACL
// and allow.everyone.if.no.acl.found is set. In cairn, that default does not apply to:
//
//   - any change that a user with the viewer role requests;
//   - managing users, which means creating users, or changing or reading another user's credentials
//     and delegation tokens.
//
// No ACL opens the topics and transactional IDs of transforms, which hold the data of many users.

// isChange reports whether an operation modifies a resource. READ on a group does: it allows joining
// the group and committing its offsets.
func isChange(o acl.Operation, t acl.ResourceType) bool {
	switch o {
	case acl.Describe, acl.DescribeConfigs, acl.DescribeTokens:
		return false
	case acl.Read:
		return t == acl.Group
	}
	return true
}

// authorize decides whether the principal may perform an operation. The ACLs are ignored if there
// is no authorizer.
func (who *principal) authorize(acls *acl.Set, o acl.Operation, t acl.ResourceType, name string) acl.Verdict {
	v := acl.AllowedByDefault
	if who.under != nil {
		if !who.Super && (t == acl.Topic || t == acl.TransactionalID) && catalog.IsProtected(name) {
			return acl.DeniedByDefault
		}
		v = acls.Authorize(&who.Client, o, t, name)
		for i := range who.aliases {
			if !who.Super && acls.Authorize(&who.aliases[i], o, t, name) == acl.DeniedByACL {
				return acl.DeniedByACL
			}
		}
	}
	if v == acl.AllowedByDefault && who.role == auth.Viewer && isChange(o, t) {
		return acl.DeniedByDefault
	}
	return v
}

// permitsManaging returns a function that reports whether the client may perform an operation that
// manages a user, given the name of the ACL resource and the name of that user. The client must be an
// admin or a super user, or an ACL must allow the operation.
//
// While the owner has created no admin, the operation is also allowed by default for a client that
// administersWithoutLogin, unless the affected user has special rights. Otherwise Kafka's tools could
// not create the first users.
func (r *request) permitsManaging(o acl.Operation, t acl.ResourceType) func(resource, user string) bool {
	c, s := r.conn, r.conn.server
	if c.hasFullAccess() {
		return func(string, string) bool { return true }
	}
	who, acls := c.principal(), r.acls()
	open := sync.OnceValue(func() bool {
		return c.couldBeAnonymous() && (s.deps.Users == nil || !s.deps.Users.AnyAdmin()) && c.administersWithoutLogin()
	})
	return func(resource, user string) bool {
		switch who.authorize(acls, o, t, resource) {
		case acl.AllowedByACL, acl.AllowedAsSuper:
			return true
		case acl.AllowedByDefault:
			return who.role == auth.Admin || (open() && !r.isPrivileged(user))
		}
		return false
	}
}

// mayManage is like permitsManaging for one resource, and logs a denial.
func (r *request) mayManage(o acl.Operation, t acl.ResourceType, resource, user string) bool {
	if r.permitsManaging(o, t)(resource, user) {
		return true
	}
	who := r.conn.principal()
	v := who.authorize(r.acls(), o, t, resource)
	if v.Allowed() {
		v = acl.DeniedByDefault
	}
	r.audit(who, v, o, t, resource)
	return false
}

// isPrivileged reports whether the named user has a role or is a super user.
func (r *request) isPrivileged(name string) bool {
	u, _ := r.conn.server.findUser(name)
	return u.Role() != auth.NoRole || r.isSuperUser(name)
}

// isSuperUser reports whether super.users lists the named user.
func (r *request) isSuperUser(name string) bool {
	a := r.activeAuthorizer()
	return a != nil && slices.Contains(a.config.SuperUsers, acl.UserPrefix+name)
}

// isUser reports whether the client has authenticated as the named user of the cluster, with that
// user's own credentials rather than with a delegation token.
func (r *request) isUser(name string) bool {
	who := r.conn.login.who.Load()
	return who != nil && who.IsUser() && who.Name == name && !r.conn.login.byToken
}

// administersWithoutLogin reports whether the client runs as a local account that may open the Unix
// socket, or is on another machine that could manage users before the cluster's upgrade. An open port
// alone gives no such right.
func (c *conn) administersWithoutLogin() bool {
	if !c.login.local {
		return c.server.deps.Policy.Access().Inherited[policy.Kafka].Administration
	}
	isOperator := c.server.deps.IsOperator
	if isOperator == nil {
		return true
	}
	if c.login.delegator != nil {
		return false
	}
	client, isTCP := c.net.RemoteAddr().(*net.TCPAddr)
	server, _ := c.net.LocalAddr().(*net.TCPAddr)
	return isTCP && isOperator(client.AddrPort(), server.AddrPort())
}

// couldBeAnonymous reports whether the client has not authenticated, or can reach a listener of
// this node that does not require authentication.
func (c *conn) couldBeAnonymous() bool {
	return c.login.who.Load() == nil || slices.ContainsFunc(c.server.listeners, func(l *listener) bool {
		at, ok := l.acceptor.Address().(*net.TCPAddr)
		open := l.admitsAnonymous() && c.server.ruleFor(&l.config, c.login.local).Authentication != policy.Required
		return open && ok && (!at.IP.IsLoopback() || c.clientAddr.IsLoopback())
	})
}

// admitsAnonymous reports whether the listener serves clients that do not authenticate.
func (l *listener) admitsAnonymous() bool {
	if len(l.config.Login) > 0 {
		return false
	}
	if l.config.TLS == nil {
		return true
	}
	mode := l.config.TLS.Config().ClientAuth
	return mode != tls.RequireAnyClientCert && mode != tls.RequireAndVerifyClientCert
}

// controlsUsers reports whether an ACL affects who may manage users.
func controlsUsers(b acl.Binding) bool {
	return b.Type == acl.UserResource || b.Type == acl.DelegationToken ||
		b.Type == acl.Cluster && slices.Contains([]acl.Operation{acl.All, acl.Alter, acl.AlterConfigs}, b.Operation)
}

// errManageUsers is the response to a change with which the client could take another user's rights.
var errManageUsers = &controller.Error{
	Kind:    kerr.ClusterAuthorizationFailed,
	Message: "This change affects who can act as another user. It requires the admin role, a super user, or an ACL on the cluster that allows it.",
}

// mayCreateACLs returns an error if the client could use the ACLs to give itself the right to manage
// users.
func (r *request) mayCreateACLs(acls []acl.Binding) *controller.Error {
	if slices.ContainsFunc(acls, controlsUsers) && !r.mayManage(acl.Alter, acl.Cluster, acl.ClusterName, "") {
		return errManageUsers
	}
	return nil
}

// mayDeleteACLs returns an error if the client may not manage users, and the filters select an ACL
// that affects who may.
func (r *request) mayDeleteACLs(filters []acl.Filter) *controller.Error {
	if r.permitsManaging(acl.Alter, acl.Cluster)(acl.ClusterName, "") {
		return nil
	}
	// The cluster resource has no ACL, or the client would not have been allowed by default.
	for _, t := range [...]acl.ResourceType{acl.UserResource, acl.DelegationToken} {
		for b := range r.acls().Matching(acl.Filter{
			Type: t, Pattern: acl.AnyPattern, Operation: acl.AnyOperation, Permission: acl.AnyPermission,
		}) {
			if slices.ContainsFunc(filters, func(f acl.Filter) bool { return f.Matches(b) }) {
				return errManageUsers
			}
		}
	}
	return nil
}

// mayAlterSettings returns an error if the client may not apply a change of settings. Replacing a
// listener's trust store counts as managing users, because a CA in that store can issue a
// certificate for any principal, including a super user. That also holds during the transition to a
// security policy, because the trust store stays in place when ACLs begin to be enforced.
func (r *request) mayAlterSettings(change *controller.ResourceChange) error {
	if err := r.mayConfigure(acl.AlterConfigs, change.Type, change.Name); err != nil {
		return err
	}
	if change.Type == controller.TopicResource && r.isProtected(change.Name) && !r.isHarmless(change) {
		return errStateSettings(change.Name)
	}
	if change.Type == controller.GroupResource {
		return r.mayNameDeadLetterTopic(change.Changes)
	}
	trust := slices.ContainsFunc(change.Changes, func(c controller.ConfigChange) bool {
		return strings.Contains(strings.ToLower(c.Name), "ssl.truststore.")
	})
	if trust && r.conn.server.managesACLs() && !r.mayManage(acl.AlterConfigs, acl.Cluster, acl.ClusterName, "") {
		return errManageUsers
	}
	return nil
}

// mayNameDeadLetterTopic returns an error if a group would get a dead-letter topic that the client
// may not write to. The client could otherwise put any record there, by rejecting it.
func (r *request) mayNameDeadLetterTopic(changes []controller.ConfigChange) error {
	for _, c := range changes {
		topic := strings.TrimSpace(orEmpty(c.Value))
		if c.Name == settings.DeadLetterTopic && c.Op == controller.SetConfig && topic != "" && !r.may(acl.Write, acl.Topic, topic) {
			return &controller.Error{Kind: kerr.TopicAuthorizationFailed, Message: "Setting " + c.Name + " requires the right to write to that topic."}
		}
	}
	return nil
}
