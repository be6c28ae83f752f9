package policy

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/base/limits"
)

// Identity is what distinguishes one client from another in a list of clients.
type Identity struct {
	Service string `json:"service"`
	// Address is the client's IP address.
	Address string `json:"address"`
	// ID is the client.id of a Kafka client.
	ID string `json:"client_id,omitempty"`
	// User is empty for an anonymous client.
	User string `json:"user,omitempty"`
	TLS  bool   `json:"tls"`
}

// Operation is an operation on a Kafka resource, as ACLs authorize it.
type Operation struct {
	Operation acl.Operation
	Type      acl.ResourceType
	Name      string
}

// Client is a client that a node serves, or has served recently.
type Client struct {
	Identity
	// Connections is the number of open connections. If it is 0, IdleSeconds is the time since the
	// last connection closed.
	Connections int   `json:"connections"`
	IdleSeconds int64 `json:"idle_seconds,omitempty"`
	// MissingACL, if not empty, says why the client would be denied if ACLs were enforced.
	MissingACL string `json:"missing_acl,omitempty"`

	// Port is the kind of listener to which the client has connected.
	Port Port `json:"-"`
	// Since is the monotonic time at which the client first connected.
	Since time.Duration `json:"-"`
	// Unauthorized lists operations that the client performed although no ACL allowed them.
	Unauthorized []Operation `json:"-"`
	closed       time.Duration
}

// Objection returns why the policy refuses the client or denies its requests, or "" if the policy
// does neither.
func (p Policy) Objection(c Client) string {
	var reasons []string
	if p.Authentication == Required && c.User == "" {
		reasons = append(reasons, "not authenticated")
	} else if p.ACLs == Required && c.MissingACL != "" {
		reasons = append(reasons, c.MissingACL)
	}
	if p.TLS == Required && !c.TLS {
		reasons = append(reasons, "no TLS")
	}
	return strings.Join(reasons, "; ")
}

// Objection returns why the client would be refused or its requests denied, or "".
func (a *Access) Objection(c Client) string {
	address, _ := netip.ParseAddr(c.Address) // an unknown address counts as another machine
	c.Port.Protocol = cmp.Or(c.Port.Protocol, c.Service)
	return a.For(c.Port, address.IsLoopback()).Objection(c)
}

// RecentTime is how long a client stays listed after its last connection has closed. It covers
// clients that connect only now and then, such as a nightly job.
const RecentTime = 25 * time.Hour

// Recent remembers the clients whose connections have closed. It is safe for concurrent use, and
// its zero value is ready to use.
type Recent struct {
	mu      sync.Mutex // protects clients; no other lock is taken while it is held
	clients map[Identity]Client
}

// Closed records that a connection of the client has closed. At limits.RecentClientsMax, the client
// that has been away for the longest time is forgotten.
func (r *Recent) Closed(c Client, now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.clients == nil {
		r.clients = map[Identity]Client{}
	}
	c.closed = now
	add(r.clients, c)
	if len(r.clients) <= limits.RecentClientsMax {
		return
	}
	oldest := c
	for _, other := range r.clients {
		if other.closed < oldest.closed {
			oldest = other
		}
	}
	delete(r.clients, oldest.Identity)
}

// add merges a client into the entry with the same identity. If the operations do not fit, the
// newer ones are kept.
func add(clients map[Identity]Client, c Client) {
	if known, ok := clients[c.Identity]; ok {
		c.Connections, c.Since, c.closed = c.Connections+known.Connections, min(c.Since, known.Since), max(c.closed, known.closed)
		c.Unauthorized = slices.Clip(c.Unauthorized)
		for _, o := range known.Unauthorized {
			if len(c.Unauthorized) < limits.UnauthorizedOperationsMax && !slices.Contains(c.Unauthorized, o) {
				c.Unauthorized = append(c.Unauthorized, o)
			}
		}
	}
	clients[c.Identity] = c
}

// List merges the open connections with the recent clients, and sorts the result.
//
// It leaves out a client that has been reconfigured: one whose last connection closed before a
// client with the same address and ID, but with another user or encryption, first connected.
func (r *Recent) List(open []Client, now time.Duration) []Client {
	r.mu.Lock()
	all := make(map[Identity]Client, len(r.clients))
	maps.Copy(all, r.clients)
	r.mu.Unlock()
	for _, c := range open {
		c.Connections = 1
		add(all, c)
	}
	program := func(c Client) Identity { return Identity{Address: c.Address, ID: c.ID} }
	newest := map[Identity]time.Duration{}
	for _, c := range all {
		newest[program(c)] = max(newest[program(c)], c.Since)
	}
	var list []Client
	for _, c := range all {
		if c.Connections == 0 {
			if now-c.closed > RecentTime || c.closed < newest[program(c)] {
				continue
			}
			c.IdleSeconds = int64((now - c.closed) / time.Second)
		}
		list = append(list, c)
	}
	slices.SortFunc(list, func(a, b Client) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.ID, b.ID), cmp.Compare(a.User, b.User), cmp.Compare(a.Since, b.Since))
	})
	return list
}
