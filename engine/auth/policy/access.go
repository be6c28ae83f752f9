package policy

import (
	"fmt"
	"slices"
	"sync/atomic"
)

// Protocols are the names that the setting anonymous accepts.
var Protocols = []string{Kafka, ZooKeeper, MQTT, HTTP, SchemaRegistry}

// Port is what the network rule needs to know about a client listener.
type Port struct {
	// Protocol is one of Protocols.
	Protocol string `json:"protocol,omitempty"`
	// Declared is empty unless Kafka's or ZooKeeper's own configuration defines the listener.
	Declared Declaration `json:"declared,omitempty"`
	// Closed means that the node which has the listener does not open it with the setting anonymous.
	// It is for a node that decides about the clients of other nodes, whose settings may differ.
	Closed bool `json:"-"`
}

// Declaration is the kind of listener that Kafka's or ZooKeeper's own configuration defines. Such a
// listener keeps the security protocol that the configuration names.
type Declaration string

// The declarations.
const (
	// Plaintext has neither TLS nor logins, and is open to every client.
	Plaintext Declaration = "plaintext"
	// Protected has TLS, logins or both. Its clients need ACLs.
	Protected Declaration = "protected"
	// OwnTLS has TLS with the owner's own stores, and no SASL, so it serves none of the cluster's users.
	// It is open to every client that completes the handshake, as in Kafka's container images.
	OwnTLS Declaration = "own-tls"
)

// Access is everything that decides what a node requires of a client. The zero value is the default
// of a new cluster.
type Access struct {
	Policy Policy `json:"policy"`
	// Anonymous lists the protocols that the node's setting anonymous opens.
	Anonymous []string `json:"anonymous,omitempty"`
	// Inherited is the access that the cluster has kept from an earlier release.
	Inherited Waivers `json:"inherited,omitempty"`
}

// Rule is what one port requires of one client, besides the settings of that listener.
type Rule struct {
	Policy
	// network is the port's protocol if the network rule has added a requirement.
	network string
}

// For is the network rule: a client on another machine needs TLS, a login and an ACL, on every
// port. A client on this machine needs only what the policy requires.
//
// A requirement of the network rule is lifted only by an explicit choice:
//
//   - the setting anonymous;
//   - a listener that Kafka's or ZooKeeper's own configuration declares;
//   - an option of `cairn security enable`, such as --no-tls;
//   - the access that an upgraded cluster has inherited.
//
// None of these lifts a requirement of the policy.
func (a *Access) For(port Port, local bool) Rule {
	r := Rule{Policy: a.Policy}
	if local {
		return r
	}
	waived, active := a.waiver(port), a.Policy.Active()
	demand := func(m *Mode, waived bool) {
		if optedOut := active && *m == Off; !waived && !optedOut && *m != Required {
			*m, r.network = Required, port.Protocol
		}
	}
	demand(&r.Authentication, waived.Login)
	demand(&r.TLS, waived.TLS)
	demand(&r.ACLs, waived.ACLs)
	return r
}

// waiver returns the requirements that a port is exempt from.
func (a *Access) waiver(port Port) Waiver {
	if port.Declared == Plaintext || port.Declared == OwnTLS || (a.Opens(port.Protocol) && !port.Closed) {
		return waiveAll
	}
	w := a.Inherited[port.Protocol]
	if port.Declared == Protected {
		w.Login, w.TLS = true, true // the listener enforces its own protocol
	}
	return w
}

// Opens reports whether the setting anonymous names a protocol.
func (a *Access) Opens(protocol string) bool { return slices.Contains(a.Anonymous, protocol) }

// Check is like Policy.Check. If the network rule refuses the client, the error has the remedy.
func (r Rule) Check(authenticated, encrypted bool) error {
	err := r.Policy.Check(authenticated, encrypted)
	if err == nil || r.network == "" {
		return err
	}
	return &networkError{err, r.network}
}

// networkError is a refusal by the network rule. It wraps ErrPlaintext or ErrAnonymous.
type networkError struct {
	cause    error
	protocol string
}

func (e *networkError) Unwrap() error { return e.cause }

func (e *networkError) Error() string {
	lacks := "a login"
	if e.cause == ErrPlaintext { //nolint:errorlint // Policy.Check does not wrap it
		lacks = "TLS and a login"
	}
	return fmt.Sprintf("a client on another machine needs %s: `cairn client-config --user NAME --for CLIENT` prints its settings; to allow anonymous clients, set anonymous = %q", lacks, e.protocol)
}

// Live holds the Access that a node currently enforces. It is safe for concurrent use. A nil *Live
// requires nothing.
type Live struct{ current atomic.Pointer[Access] }

var defaultAccess, noRule = &Access{}, &Access{Anonymous: Protocols}

// Access returns the current Access, which the caller must not modify.
func (l *Live) Access() *Access {
	if l == nil {
		return noRule
	}
	if a := l.current.Load(); a != nil {
		return a
	}
	return defaultAccess
}

// Get returns the cluster's policy. To decide about a client, use For.
func (l *Live) Get() Policy { return l.Access().Policy }

// For is Access.For for the current Access.
func (l *Live) For(port Port, local bool) Rule { return l.Access().For(port, local) }

// Set replaces the current Access.
func (l *Live) Set(a Access) { l.current.Store(&a) }
