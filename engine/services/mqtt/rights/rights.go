// Package rights decides what an MQTT client may publish and receive.
//
// Admins may do everything. While ACLs are enforced, other clients need an ACL that allows the
// operation, and none that denies it. Otherwise they may do everything, except that viewers may not
// publish. ACLs are enforced for all clients if the security policy or the settings of the hub's node
// say so, and otherwise for the clients of which the network rule (policy.Access.For) requires them.
//
// The package starts no goroutine and writes nothing. The hub calls it for every message, so it must
// not block.
package rights

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/ensemble"
	"cairn/platform/observe"
)

// reportInterval is how often a client that still lacks an ACL is reported again. It must be less
// than policy.RecentTime.
const reportInterval = time.Minute

// Deps are the dependencies of an Authorizer.
type Deps struct {
	Ensemble *ensemble.Ensemble
	Users    *auth.Users
	// Policy is security.Service.Effective.
	Policy func() (_ policy.Policy, allowEveryone bool)
	// Access is security.Service.Access. It returns another pointer whenever Policy has changed.
	Access func() *policy.Access
	// Now returns the monotonic time.
	Now func() time.Duration
	Log *slog.Logger
}

// Authorizer follows the cluster's MQTT ACLs and users. It is safe for concurrent use.
type Authorizer struct {
	deps         Deps
	table        table
	usersChanged <-chan struct{}
	unauthorized policy.Recent
	logLimit     observe.LogLimiter
}

// Open subscribes to the ACLs, for as long as the ensemble runs.
func Open(deps Deps) (*Authorizer, error) {
	a := &Authorizer{deps: deps, usersChanged: deps.Users.Watch()}
	a.table.version.Store(1) // a new Client has version 0
	a.setActivityChecks()
	_, err := deps.Ensemble.Subscribe(TablePath, a.table.apply)
	return a, err
}

// Count returns the numbers of ACLs that this node can and cannot read.
func (a *Authorizer) Count() (valid, unreadable int) { return a.table.count() }

// Version returns a number that grows with each change of the ACLs or of the users.
func (a *Authorizer) Version() uint64 {
	select {
	case <-a.usersChanged:
		return a.table.version.Add(1)
	default:
		return a.table.version.Load()
	}
}

// Deleted reports whether the user that was created at a zxid is gone. It returns false while this
// node has not applied that creation, which another node may have.
func (a *Authorizer) Deleted(user string, created int64) bool {
	_, applied := a.deps.Ensemble.Applied()
	return applied > created && a.deps.Users.Called(user).Created() != created
}

// For returns the rights of a client, whose ID is its client ID. Unauthorized lists the client only
// if it has a Service. networkRule is hub.Identity.NetworkRule.
func (a *Authorizer) For(id policy.Identity, networkRule bool) *Client {
	c := &Client{authorizer: a, id: id, who: newSubject(id.User, id.ID), port: portOf(networkRule)}
	return c
}

// ForAnyClient returns what a user may do under at least one client ID.
func (a *Authorizer) ForAnyClient(user string, networkRule bool) *Client {
	c := a.For(policy.Identity{User: user}, networkRule)
	c.who.anyClient = true
	return c
}

// portOf returns a port whose rule does not depend on this node's setting anonymous, because the
// client may have connected to another node. A client on loopback has the rule of an open port.
func portOf(networkRule bool) policy.Port {
	if networkRule {
		return policy.Port{Protocol: policy.MQTT, Closed: true}
	}
	return policy.Port{Protocol: policy.MQTT, Declared: policy.Plaintext}
}

// Unauthorized lists the recent clients that would be denied an operation if ACLs were enforced.
func (a *Authorizer) Unauthorized() (list []policy.Client) {
	for _, seen := range a.unauthorized.List(nil, a.deps.Now()) {
		c := a.ForAnyClient(seen.User, seen.Port.Closed)
		c.missing = slices.Clone(seen.Unauthorized)
		c.refresh()
		if len(c.missing) > 0 && c.role != auth.Admin && !c.deleted && !c.openToEveryone() {
			seen.ID = "" // as for the listeners' disconnected clients
			seen.MissingACL = fmt.Sprintf("no MQTT ACL allows %s on %q", nameOf(c.missing[0].Operation), c.missing[0].Name)
			list = append(list, seen)
		}
	}
	return list
}

// Client has the current rights of one client. It is not safe for concurrent use.
type Client struct {
	authorizer *Authorizer
	id         policy.Identity
	who        subject
	port       policy.Port

	access        *policy.Access // from which the next two fields were computed
	required      policy.Policy
	allowEveryone bool

	version             uint64 // the table.version of the fields below
	rules               ruleSet
	decisions           uint
	role                auth.Role
	deleted, tableEmpty bool
	imported            bool // the user or one of its ACLs comes from Mosquitto

	// missing has operations that succeeded only because ACLs are not enforced.
	missing  []policy.Operation
	reportAt time.Duration
}

// MayPublish reports whether the client may publish to a topic.
func (c *Client) MayPublish(topic string) bool { return c.request(acl.Write, topic) }

// MaySubscribe reports whether the client may receive any topic of a filter. Mosquitto grants every
// subscription and checks only the messages, so its former clients are not refused either.
func (c *Client) MaySubscribe(filter string) bool {
	allowed := c.request(acl.Read, filter)
	return allowed || (c.imported && c.id.Service != "")
}

// MayReceive reports whether a message may be sent to the client.
func (c *Client) MayReceive(topic string) bool { return c.may(acl.Read, topic) }

// request is like may, and logs a denial.
func (c *Client) request(o acl.Operation, name string) bool {
	if c.may(o, name) {
		return true
	}
	a := c.authorizer
	if times, due := a.logLimit.Due(nameOf(o), a.deps.Now()); due {
		a.deps.Log.Warn("MQTT operation denied", "user", cmp.Or(c.id.User, anonymous), "remote", c.id.Address, "operation", nameOf(o),
			"topic", name[:min(len(name), filterBytesMax)], "times", times, "remedy", "`cairn acl allow USER read|write --mqtt FILTER`")
	}
	return false
}

func (c *Client) may(o acl.Operation, name string) bool {
	c.refresh()
	switch p := &c.required; {
	case c.deleted, c.id.User == "" && p.Authentication == policy.Required: // the will of a revoked client
		return false
	case c.role == auth.Admin:
		return true
	case p.ACLs == policy.Required && !c.openToEveryone():
		allowed := c.rules.allows(&c.who, nameOf(o), name)
		c.recordActivity(o, name, allowed)
		return allowed
	case c.role == auth.Viewer && o == acl.Write:
		return false
	case c.id.Service != "" && (c.id.User != "" || p.ACLs == policy.Transition):
		c.noteUnenforced(policy.Operation{Operation: o, Name: name})
		if c.port.Closed && c.id.User != "" { // so that the end of inherited access shows as a lockout
			c.recordActivity(o, name, true)
		}
	}
	return true
}

func (c *Client) openToEveryone() bool { return c.allowEveryone && c.tableEmpty }

// refresh reads the rule, the user and its ACLs again if they have changed.
func (c *Client) refresh() {
	a := c.authorizer
	if access := a.deps.Access(); access != c.access {
		c.access, c.decisions = access, 0
		c.required, c.allowEveryone = a.deps.Policy()
		c.required = c.required.Union(access.For(c.port, false).Policy)
	}
	version := a.Version()
	if version == c.version {
		return
	}
	c.version, c.decisions = version, 0
	c.rules, c.tableEmpty = a.table.rulesOf(cmp.Or(c.id.User, anonymous))
	c.imported = c.rules.hasImported()
	if c.id.User != "" {
		user, exists := a.deps.Users.Find(c.id.User)
		c.role, c.deleted = user.Role(), !exists
		c.imported = c.imported || user.MQTTOnly()
	}
	c.missing = slices.DeleteFunc(c.missing, c.hasACL)
}

func (c *Client) hasACL(op policy.Operation) bool {
	return c.rules.allows(&c.who, nameOf(op.Operation), op.Name)
}

// noteUnenforced remembers an operation that no ACL allows, for `cairn security enable` and
// `cairn security access end`.
func (c *Client) noteUnenforced(op policy.Operation) {
	if len(c.missing) < limits.UnauthorizedOperationsMax && len(op.Name) <= filterBytesMax && !slices.Contains(c.missing, op) && !c.hasACL(op) {
		op.Name = strings.Clone(op.Name)
		c.missing, c.reportAt = append(c.missing, op), 0
	}
	if len(c.missing) == 0 {
		return
	}
	if now := c.authorizer.deps.Now(); now >= c.reportAt {
		c.reportAt = now + reportInterval
		seen := policy.Client{Identity: c.id, Port: c.port, Since: now, Unauthorized: slices.Clone(c.missing)}
		seen.ID = seen.User // or a user would hide the earlier ones at its address, as if it had replaced them
		c.authorizer.unauthorized.Closed(seen, now)
	}
}

func nameOf(o acl.Operation) string {
	if o == acl.Write {
		return Write
	}
	return Read
}
