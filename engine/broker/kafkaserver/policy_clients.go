package kafkaserver

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
)

// Before a stricter security policy takes effect, the operator is shown the clients that it would
// refuse. This file collects those clients.

// unauthorized remembers some operations that a connection performed while ACLs were not enforced,
// and that no ACL allowed.
type unauthorized struct {
	mu         sync.Mutex // protects the fields below; no other lock is taken while it is held
	operations []policy.Operation
	judgedAt   int64 // the zxid of the ACLs with which the operations were last checked
}

// noteUnenforced checks an operation against ACLs that are not enforced, and remembers the
// operation if they would deny it. Anonymous clients are checked only during a transition, so that
// a cluster without security does no extra work.
func (c *conn) noteUnenforced(o acl.Operation, t acl.ResourceType, name string) {
	s := c.server
	if (c.login.who.Load() == nil && s.deps.Policy.Get().ACLs != policy.Transition) || c.hasFullAccess() || c.enforcedAuthorizer() != nil {
		return
	}
	who, snap, u := &c.principal().Client, s.deps.Catalog.Current(), &c.login.unauthorized
	allowed := func(op policy.Operation) bool {
		return snap.ACLs.Authorize(who, op.Operation, op.Type, op.Name).Allowed()
	}
	op := policy.Operation{Operation: o, Type: t, Name: name}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.judgedAt != snap.Zxid {
		u.operations, u.judgedAt = slices.DeleteFunc(u.operations, allowed), snap.Zxid
	}
	if len(u.operations) < limits.UnauthorizedOperationsMax && len(name) <= resourceNameMax && !slices.Contains(u.operations, op) && !allowed(op) {
		op.Name = strings.Clone(name)
		u.operations = append(u.operations, op)
	}
}

// resourceNameMax is the length of the longest resource name that noteUnenforced remembers.
const resourceNameMax = 255

// describe returns the connection's entry in the list of clients.
func (c *conn) describe() policy.Client {
	l := &c.login
	client := policy.Client{
		Identity: policy.Identity{Service: policy.Kafka, Address: c.clientAddr.String(), ID: strings.Clone(shownOr(c.shownID.Load())), TLS: l.encrypted},
		Port:     l.via.port(),
		Since:    time.Duration(l.servedSince.Load() - 1),
	}
	if who := l.who.Load(); who != nil {
		client.User = who.Name
	}
	l.unauthorized.mu.Lock()
	defer l.unauthorized.mu.Unlock()
	client.Unauthorized = slices.Clone(l.unauthorized.operations)
	return client
}

// commandLineID is the client.id of cairn's own commands.
const commandLineID = "cairn-cli"

// rememberClient adds a closed connection to the recent clients. It skips cairn's own commands on
// this machine, because they switch to the Unix socket when a login is required.
func (s *Server) rememberClient(c *conn) {
	if c.login.servedSince.Load() == 0 {
		return
	}
	if client := c.describe(); client.ID != commandLineID || !c.clientAddr.IsLoopback() {
		s.recent.Closed(client, s.deps.Clock.Now().Mono)
	}
}

// Clients returns the TCP clients that the server is serving or has served recently.
func (s *Server) Clients() []policy.Client {
	var open []policy.Client
	for _, c := range s.served() {
		open = append(open, c.describe())
	}
	clients := s.recent.List(open, s.deps.Clock.Now().Mono)
	if s.authorizer == nil {
		for i := range clients {
			clients[i].MissingACL = s.missingACL(&clients[i])
		}
	}
	return clients
}

// missingACL says why the current ACLs would deny a client's requests, or returns "".
func (s *Server) missingACL(c *policy.Client) string {
	principal := acl.Anonymous
	if c.User != "" {
		if user, ok := s.deps.Users.Find(c.User); ok && user.Role() == auth.Admin {
			return ""
		}
		principal = acl.UserPrefix + c.User
	}
	address, _ := netip.ParseAddr(c.Address) // invalid only for a connection without an IP address
	who, acls := policyAuthorizer.config.Client(principal, address), &s.deps.Catalog.Current().ACLs
	var missing []string
	for _, o := range c.Unauthorized {
		if !acls.Authorize(&who, o.Operation, o.Type, o.Name).Allowed() {
			missing = append(missing, fmt.Sprintf("%s on %s %s", strings.ToLower(o.Operation.String()), strings.ToLower(o.Type.String()), o.Name))
		}
	}
	if len(missing) > 0 {
		return "no ACL allows " + strings.Join(missing, ", ")
	}
	if c.User == "" && acls.Len() == 0 { // the operations of anonymous clients may not have been recorded
		return "no ACL allows anything"
	}
	return ""
}
