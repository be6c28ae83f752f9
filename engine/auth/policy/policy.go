// Package policy decides what a client needs: a login, TLS and ACLs. Three things add requirements:
//
//   - The network rule applies to clients on other machines (access.go). An upgraded cluster may have
//     inherited exemptions from it (inherited.go).
//   - The cluster's security policy applies to every TCP client, also on loopback (policy.go).
//   - A listener that a node's own settings protect stays protected in any case (node.go).
//
// None of them applies to the Unix socket.
//
// The package is pure. The Kafka and ZooKeeper servers enforce the policy, and package security
// stores and changes it.
package policy

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// Path is the znode that holds the policy as JSON. A cluster without that znode has no policy.
const Path = "/cairn/security"

// Mode says how strictly one requirement applies.
type Mode string

// The modes, from the least to the most strict.
const (
	Off Mode = "off"
	// Transition accepts all clients, and reports those that Required would refuse.
	Transition Mode = "transition"
	Required   Mode = "required"
)

var modes = []Mode{"", Off, Transition, Required}

func stricter(a, b Mode) Mode { return modes[max(slices.Index(modes, a), slices.Index(modes, b))] }

// Policy is the security policy of a cluster. The zero value means that the cluster has never had
// a policy.
type Policy struct {
	Authentication Mode `json:"authentication"`
	TLS            Mode `json:"tls"`
	ACLs           Mode `json:"acls"`
	// OpenNodePort leaves the port for traffic between nodes unauthenticated, so that a server can
	// be added to an ensemble that is defined by zoo.cfg.
	OpenNodePort bool `json:"open_node_port,omitempty"`
}

// Strictest returns the policy that requires everything.
func Strictest() Policy { return Policy{Authentication: Required, TLS: Required, ACLs: Required} }

// Disabled returns the policy that requires nothing.
func Disabled() Policy { return Policy{Authentication: Off, TLS: Off, ACLs: Off} }

// Parse decodes a stored policy. It fails closed: with an error, it returns the strictest policy.
func Parse(data []byte) (Policy, error) {
	var p Policy
	if err := json.Unmarshal(data, &p); err != nil {
		return Strictest(), fmt.Errorf("invalid security policy: %w", err)
	}
	for _, m := range p.modes() {
		if !slices.Contains(modes[1:], m) {
			return Strictest(), fmt.Errorf("invalid security policy: the mode %.32q is not off, transition or required", m)
		}
	}
	return p, nil
}

// Marshal encodes the policy for storage.
func (p Policy) Marshal() []byte {
	data, _ := json.Marshal(p) // strings and booleans always encode
	return data
}

func (p Policy) modes() []Mode { return []Mode{p.Authentication, p.TLS, p.ACLs} }

// Exists reports whether the cluster has a policy. If so, every client port accepts TLS and logins,
// even if all modes are Off, so that disabling the policy breaks no client.
func (p Policy) Exists() bool { return p.Authentication != "" }

// Active reports whether any mode is Transition or Required.
func (p Policy) Active() bool { return p.InTransition() || slices.Contains(p.modes(), Required) }

// InTransition reports whether any mode is Transition.
func (p Policy) InTransition() bool { return slices.Contains(p.modes(), Transition) }

// Union returns the policy that has the stricter mode of p and o for each requirement.
func (p Policy) Union(o Policy) Policy {
	return Policy{
		Authentication: stricter(p.Authentication, o.Authentication), TLS: stricter(p.TLS, o.TLS), ACLs: stricter(p.ACLs, o.ACLs),
		OpenNodePort: (p.OpenNodePort || !p.Active()) && (o.OpenNodePort || !o.Active()) && (p.OpenNodePort || o.OpenNodePort),
	}
}

// Toward returns the policy for a transition from p to the target. A requirement that p already
// enforces stays enforced, unless the target drops that requirement.
func (p Policy) Toward(target Policy) Policy {
	step := func(current, wanted Mode) Mode {
		if wanted == Required && current != Required {
			return Transition
		}
		return wanted
	}
	target.Authentication, target.TLS, target.ACLs = step(p.Authentication, target.Authentication), step(p.TLS, target.TLS), step(p.ACLs, target.ACLs)
	return target
}

// Final returns the policy that applies once the transition has ended.
func (p Policy) Final() Policy {
	for _, m := range []*Mode{&p.Authentication, &p.TLS, &p.ACLs} {
		if *m == Transition {
			*m = Required
		}
	}
	return p
}

// The reasons for which the policy refuses a connection.
var (
	ErrPlaintext = errors.New("the cluster's security policy requires TLS")
	ErrAnonymous = errors.New("the cluster's security policy requires authentication")
)

// Check returns ErrPlaintext or ErrAnonymous if the policy refuses a connection, and otherwise nil.
func (p Policy) Check(authenticated, encrypted bool) error {
	switch {
	case p.TLS == Required && !encrypted:
		return ErrPlaintext
	case p.Authentication == Required && !authenticated:
		return ErrAnonymous
	}
	return nil
}
