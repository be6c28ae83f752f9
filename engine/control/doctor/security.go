package doctor

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/auth/policy"
	"cairn/engine/base/plural"
)

// Security is the state of the cluster's security policy and of the nodes' security settings.
type Security struct {
	Policy policy.Policy
	// NodePort says whether the port for traffic between nodes requires authentication. It is empty
	// if there is no such port, or if its state is unknown.
	NodePort policy.Mode
	// NodesOnNetwork means that other machines can reach that port.
	NodesOnNetwork bool
	// Nodes holds what each node requires of clients, by node ID.
	Nodes map[uint64]policy.Node
	// Silent lists the online nodes that do not report their settings.
	Silent []uint64
	// NoAdmin means that the cluster is known to have no admin user.
	NoAdmin bool
	// Inherited is nil unless an upgraded cluster has access that its owner has not confirmed.
	Inherited *InheritedAccess
	// MemberRefusals lists the members whose machines have a Kafka client that other nodes refuse.
	MemberRefusals []MemberRefusal
}

// MemberRefusal says that the nodes in By refuse a plaintext Kafka client at a member's address.
type MemberRefusal struct {
	Member  uint64
	Address string
	By      []uint64
}

// Findings returns only the findings about security.
func (s Security) Findings() []Finding {
	d := &diagnosis{found: []Finding{}}
	d.security(s)
	return d.found
}

func (d *diagnosis) security(s Security) {
	d.differences(s)
	d.inherited(s)
	d.memberRefusals(s)
	if !s.Policy.Active() {
		if s.NodePort == policy.Off && s.NodesOnNetwork {
			d.addf(Note, codeNodePortUnauthenticated, wholeCluster,
				"the port for traffic between nodes is unauthenticated, so a program on the network can act as a node: upgrade all nodes, or run `cairn cluster invite` or `cairn security enable`")
		}
		return
	}
	for _, id := range s.Silent {
		d.addf(Bad, codePolicyUnconfirmed, about(id),
			"node %d does not confirm the security policy, and may serve anonymous clients: restart or stop that node", id)
	}
	if s.NoAdmin {
		d.addf(Bad, codeAdminMissing, wholeCluster,
			"the cluster has a security policy but no admin, so it cannot be administered remotely: run `cairn user create NAME --role admin` on a node's machine")
	}
	if s.NodePort == policy.Off {
		d.addf(Bad, codeNodePortUnauthenticated, wholeCluster,
			"the port for traffic between nodes is unauthenticated, so a client that reaches it can bypass the security policy: run `cairn security enable` without --open-node-port")
	}
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if s.Nodes[id].SkipsZnodeACLs && s.Policy.ACLs != policy.Off {
			d.addf(Bad, codeZnodeACLsSkipped, about(id),
				"node %d has skipACL=yes in its zoo.cfg, although the security policy requires ACLs: remove that setting", id)
		}
	}
	if s.Policy.InTransition() {
		d.addf(Note, codePolicyInTransition, wholeCluster,
			"the security policy is in its transition period, so it does not protect the cluster yet: run `cairn security enable` once the clients are reconfigured")
	}
}

func (d *diagnosis) memberRefusals(s Security) {
	for _, r := range s.MemberRefusals {
		d.addf(Bad, codeLocalClientRefused, about(r.Member),
			"a Kafka client on the machine of node %d (%s) cannot use the partitions led by %s, where it needs TLS, a login and an ACL even if it starts at 127.0.0.1: "+
				"give it the settings of `cairn client-config --user NAME --for CLIENT`, or set anonymous = \"kafka\" on all nodes, which opens Kafka to the network",
			r.Member, r.Address, nodeList(r.By))
	}
}

// differences reports the nodes that lack a protection that another node has. Nodes that differ in
// the same way share one finding.
func (d *diagnosis) differences(s Security) {
	type pair struct{ weak, strong string }
	var order []pair
	lacks, count := map[pair][]string{}, map[pair]int{}
	ids := slices.Sorted(maps.Keys(s.Nodes))
	for _, what := range s.Policy.Protections() {
		var weak, strong []uint64
		for _, id := range ids {
			if slices.ContainsFunc(ids, func(other uint64) bool { return s.Nodes[id].Weaker(s.Nodes[other], what) }) {
				weak = append(weak, id)
			}
			if slices.ContainsFunc(ids, func(other uint64) bool { return s.Nodes[other].Weaker(s.Nodes[id], what) }) {
				strong = append(strong, id)
			}
		}
		if len(weak) == 0 {
			continue
		}
		p := pair{nodeList(weak), nodeList(strong)}
		if lacks[p] == nil {
			order = append(order, p)
		}
		lacks[p], count[p] = append(lacks[p], string(what)), len(weak)
	}
	remedy := "run `cairn security enable`, or give all nodes the same security settings"
	if s.Policy.Active() && !s.Policy.InTransition() {
		remedy = "give all nodes the same security settings"
	}
	for _, p := range order {
		d.addf(Bad, codeSecurityDiffers, wholeCluster,
			"the nodes differ in security: unlike %s, %s %s not %s; %s", p.strong, p.weak, plural.Choose(count[p], "does", "do"), strings.Join(lacks[p], ", or "), remedy)
	}
}

// nodeList formats node IDs as "node 1" or "nodes 1, 2".
func nodeList(ids []uint64) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = strconv.FormatUint(id, 10)
	}
	return plural.Choose(len(ids), "node ", "nodes ") + abbreviate(names)
}
