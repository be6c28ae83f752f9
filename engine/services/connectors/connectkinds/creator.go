package connectkinds

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/policy"
	"cairn/engine/kafka/settings"
	"cairn/engine/servicekit/resource"
	"cairn/engine/services/connectors/transform"
)

// cluster describes a state as the named transform would find it.
func (a transforms) cluster(run *resource.Run, state resource.State, name string, s *transform.Spec) *transform.Planned {
	p := &transform.Planned{
		Others: plannedSpecs(state, name), Topics: state["topic"],
		Admin:      s.Creator.User == "" || roleOf(state, s.Creator) == auth.Admin,
		ModelOwner: func(model string) string { return state[modelTable][model][ownerKey] },
	}
	if !p.Admin {
		may := rights(state, s.Creator, run.Security(), a.metadata().Settings)
		p.Allows = func(o kmsg.ACLOperation, topic string) bool {
			return may(acl.Operation(o), acl.Topic, topic) || o == kmsg.ACLOperationCreate && may(acl.Create, acl.Cluster, acl.ClusterName)
		}
	}
	return p
}

func roleOf(state resource.State, c transform.Creator) auth.Role {
	return auth.Role(state["user"][c.User]["role"])
}

func principalOf(c transform.Creator) *policy.Principal {
	return &policy.Principal{Address: c.Address, Proxied: c.Proxied, Forwarded: true}
}

// reachable returns the Kafka listeners that a creator's address does not rule out.
func reachable(node policy.Node, c transform.Creator) []policy.Listener {
	return slices.DeleteFunc(slices.Clone(node.Listeners), func(l policy.Listener) bool {
		at, err := netip.ParseAddrPort(l.Address)
		return l.Service != policy.Kafka || err == nil && !principalOf(c).Reaches(net.TCPAddrFromAddrPort(at))
	})
}

// rights predicts what the broker allows a creator whose user and ACLs may not exist yet. In doubt it
// allows, because the broker decides again during the change.
func rights(state resource.State, c transform.Creator, node policy.Node, broker *settings.Broker) func(acl.Operation, acl.ResourceType, string) bool {
	var set acl.Set
	enforced := node.ACLs == policy.Required
	for key := range state["acl"] {
		if b, err := acl.ParseKey(key); err == nil && enforced {
			set = set.With(b)
		}
	}
	config := acl.Config{AllowIfNone: node.AllowEveryone || !enforced}
	for name := range strings.SplitSeq(broker.Text("super.users"), ";") {
		config.SuperUsers = append(config.SuperUsers, strings.TrimSpace(name))
	}
	p := principalOf(c)
	clients := []acl.Client{config.Client(acl.UserPrefix+c.User, p.Host())}
	if !p.Local() && slices.ContainsFunc(reachable(node, c), func(l policy.Listener) bool { return l.Authentication != policy.Required }) {
		clients = append(clients, config.Client(acl.Anonymous, p.Host())) // the user may have no way to log in
	}
	return func(o acl.Operation, t acl.ResourceType, name string) bool {
		return slices.ContainsFunc(clients, func(client acl.Client) bool {
			verdict := set.Authorize(&client, o, t, name)
			return verdict.Allowed() && (verdict != acl.AllowedByDefault || o == acl.Read || roleOf(state, c) != auth.Viewer)
		})
	}
}
