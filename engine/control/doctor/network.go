package doctor

import (
	"fmt"
	"slices"
	"strconv"

	"cairn/engine/base/plural"
)

const (
	// A link between two running nodes drops all packets or all large packets, in one direction or
	// both. One of the nodes gives up its roles if writes need the link. Grade: bad.
	codeLinkFaulty Code = "link-faulty"
	// Writes wait on a node while nothing commits. The node gives up its roles if other nodes can
	// take them over. Grade: bad.
	codeWritesStalled Code = "writes-stalled"
	// A cluster on the LAN lists this standalone node's address as one of its own nodes. If the
	// standalone node has no data, it refuses clients. Otherwise it keeps serving them, as a second
	// cluster. Grade: bad.
	codeAddressClaimed Code = "address-claimed"
	// Another Kafka broker responds at an address that this node advertises, so the node's clients use
	// that broker instead. Change `advertised.listeners` or `kafka-advertise`. Grade: bad.
	codeAdvertisedAddressForeign Code = "advertised-address-foreign"
	// A Kafka client keeps sending a request in an unsupported version, as a consumer from before Kafka
	// 0.11 does. The finding ends 70 minutes after the last such request. Grade: bad.
	codeClientRefused Code = "client-refused"
)

// Network lists the faulty links of the whole cluster, and the nodes whose writes make no progress.
type Network struct {
	Links  []Link
	Stalls []WriteStall
	// ClaimedBy is a member of a cluster that lists this standalone node's address, or empty.
	ClaimedBy string
	// InUse means that this standalone node has data, and so serves clients despite a claim.
	InUse bool
	// Foreign are the advertised Kafka addresses of this node at which another broker responds.
	Foreign []string
	// Refused are the Kafka clients that this node keeps disconnecting.
	Refused []RefusedClient
}

// RefusedClient is a client that has sent Count unsupported requests. Request describes the last one.
type RefusedClient struct {
	Address, ClientID, Request string
	Count                      int
}

// Loss says which packets one direction of a link drops.
type Loss uint8

// The kinds of loss.
const (
	LosesNothing Loss = iota
	LosesLarge
	LosesAll
)

// Link is a faulty link between two running nodes.
type Link struct {
	// Node is the end that is blamed for the fault, and Peer is the other end.
	Node, Peer int32
	// Out is the loss from Node to Peer, and In the loss in the other direction.
	Out, In Loss
	// Withdrawn means that Node has lost its roles, and Unused that no write depends on the link.
	Withdrawn, Unused bool
}

// WriteStall describes a node on which writes wait while nothing commits.
type WriteStall struct {
	Node int32
	// Partitions is true for the records of the partitions that the node leads, and false for znodes.
	Partitions bool
	Withdrawn  bool
}

// Problem describes the fault in a clause.
func (l Link) Problem() string {
	packets := map[Loss]string{LosesLarge: "large packets", LosesAll: "all packets"}
	link := fmt.Sprintf("the link between node %d and node %d drops", l.Node, l.Peer)
	switch {
	case l.Out == l.In:
		return fmt.Sprintf("%s %s in both directions", link, packets[l.Out])
	case l.In == LosesNothing:
		return fmt.Sprintf("%s %s from node %d", link, packets[l.Out], l.Node)
	case l.Out == LosesNothing:
		return fmt.Sprintf("%s %s to node %d", link, packets[l.In], l.Node)
	}
	return fmt.Sprintf("%s %s from node %d, and %s to it", link, packets[l.Out], l.Node, packets[l.In])
}

// network reports faulty links and stalled writes. They come early, because they cause other findings.
func (d *diagnosis) network(n Network) {
	switch {
	case n.ClaimedBy == "":
	case n.InUse:
		d.addf(Bad, codeAddressClaimed, about(d.node),
			"this node serves clients as a second cluster, although the cluster of %s lists its address as one of its nodes, so that cluster lacks what they write here: "+
				"export the records, erase this node and run `cairn join %s`, or start the node with --expect 1 to use it alone", n.ClaimedBy, n.ClaimedBy)
	default:
		d.addf(Bad, codeAddressClaimed, about(d.node),
			"this unused node refuses clients, because a cluster lists its address as one of its nodes: run `cairn join %s`, or start the node with --expect 1 to use it alone", n.ClaimedBy)
	}
	for _, address := range n.Foreign {
		d.addf(Bad, codeAdvertisedAddressForeign, about(d.node, "address", address),
			"this node advertises %s, but another Kafka broker responds there, so the node's clients read and write in that broker's cluster: "+
				"set advertised.listeners or kafka-advertise to this node's own address, or stop that broker if this node takes over its address", address)
	}
	for _, c := range n.Refused {
		d.addf(Bad, codeClientRefused, about(d.node, "client", c.Address),
			"the Kafka client %q at %s was disconnected %s, because it sends %s. Upgrade the client, or change the Kafka version in its settings",
			c.ClientID, c.Address, plural.Count(c.Count, "time"), c.Request)
	}
	for _, l := range n.Links {
		effect := "writes that need this link wait"
		switch {
		case l.Withdrawn:
			effect = fmt.Sprintf("node %d has given up its roles until the link works again", l.Node)
		case l.Unused:
			effect = "the two nodes cannot elect a leader together"
		}
		advice := "check the firewalls, routes and MTU between the nodes"
		if max(l.Out, l.In) == LosesLarge {
			advice = "check that the interfaces, switches and tunnels between the nodes have the same MTU"
		}
		d.addf(Bad, codeLinkFaulty, about(l.Node, "link", strconv.Itoa(int(l.Peer))), "%s: %s; %s", l.Problem(), effect, advice)
	}
	for _, s := range n.Stalls {
		writes, effect := "znode writes", "no healthy majority has taken over its roles"
		if s.Partitions {
			writes = "writes to partitions"
		}
		if s.Withdrawn {
			effect = "it has given up its roles"
		}
		d.addf(Bad, codeWritesStalled, about(s.Node),
			"%s on node %d have waited while nothing was committed, and %s; check its links to the other nodes, and their logs", writes, s.Node, effect)
	}
}

// dropWithdrawn removes the advice to start a node that is running, but has given up its roles.
func (d *diagnosis) dropWithdrawn(n Network) {
	d.found = slices.DeleteFunc(d.found, func(f Finding) bool {
		return f.Code == codeNodeUnreachable &&
			(slices.ContainsFunc(n.Links, func(l Link) bool { return l.Withdrawn && f.Subject == about(l.Node) }) ||
				slices.ContainsFunc(n.Stalls, func(s WriteStall) bool { return s.Withdrawn && f.Subject == about(s.Node) }))
	})
}
