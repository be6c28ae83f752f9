// Package formation determines which nodes form a cluster and what their addresses are. Its inputs
// are the --join addresses, the server lines of a zoo.cfg, cluster.json and changes to the
// ensemble's configuration. It also holds the protocol by which machines with a shared join secret
// bootstrap a cluster (bootstrap.go). The package is pure.
package formation

import (
	"fmt"
	"net"
	"slices"

	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/zkserver/zoocfg"
)

// Ensemble describes the nodes of an ensemble. A node without an Ensemble runs standalone.
type Ensemble struct {
	// NodeID is this node's id. Voters and Learners (non-voting members) are the ids of the initial
	// members of a new ensemble.
	NodeID           uint64
	Voters, Learners []uint64
	// Listen is this node's inter-node listen address. Peers holds the other nodes' addresses.
	Listen string
	Peers  map[uint64][]string
	// Cluster is a name that all nodes of the ensemble share.
	Cluster string
	// Servers is the initial configuration (the server lines) of a new ensemble.
	Servers quorum.Config
	// Admit makes the ensemble add servers automatically when they ask to join
	// (ensemble.Config.Admit).
	Admit bool
	// Static makes the addresses in Peers override those in the ensemble's configuration. It is set
	// when reconfig is disabled.
	Static bool
}

// FromFile returns the ensemble that the server.N lines of a zoo.cfg describe, or nil for a
// standalone server. The election port is unused, because raft elections use the peer connections.
func FromFile(f *zoocfg.Config) *Ensemble {
	if f.Standalone() {
		return nil
	}
	e := &Ensemble{NodeID: uint64(f.ServerID), Peers: map[uint64][]string{}, Cluster: "zoo.cfg", Static: !f.ReconfigEnabled}
	for _, s := range f.Servers {
		address := s.PeerAddress()
		e.Servers.Servers = append(e.Servers.Servers, s)
		if s.ID == f.ServerID {
			e.Listen = address
		} else {
			e.Peers[uint64(s.ID)] = []string{address}
		}
		if s.Observer {
			e.Learners = append(e.Learners, uint64(s.ID))
		} else {
			e.Voters = append(e.Voters, uint64(s.ID))
		}
	}
	slices.Sort(e.Voters)
	slices.Sort(e.Learners)
	return e
}

// joined is the cluster name of every cluster that is not configured by a zoo.cfg.
const joined = "join"

// Joined returns the ensemble of the nodes at the given host:port addresses. A node's id is its
// position in that list, starting at 1. The other two arguments are this node's id and its listen
// address. Depending on the length of the list, the first 1, 3 or 5 nodes are voters. The voters
// bootstrap the ensemble if it does not exist yet.
func Joined(addresses []string, nodeID int, listen string) (*Ensemble, error) {
	e := &Ensemble{NodeID: uint64(nodeID), Listen: listen, Peers: map[uint64][]string{}, Cluster: joined, Admit: true}
	voters := votersOf(len(addresses))
	for i, address := range addresses {
		s, err := server(uint64(i+1), address, i >= voters)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(e.Servers.Servers, func(o quorum.Server) bool { return o.PeerAddress() == s.PeerAddress() }) {
			return nil, fmt.Errorf("address %s is listed twice", address)
		}
		e.Servers.Servers = append(e.Servers.Servers, s)
		id := uint64(s.ID)
		if id != e.NodeID {
			e.Peers[id] = []string{s.PeerAddress()}
		}
		if s.Observer {
			e.Learners = append(e.Learners, id)
		} else {
			e.Voters = append(e.Voters, id)
		}
	}
	return e, nil
}

// votersOf returns the default number of voters for a cluster of the given size.
func votersOf(nodes int) int {
	switch {
	case nodes >= 5:
		return 5
	case nodes >= 3:
		return 3
	}
	return 1
}

// electionShift is the distance between the peer port and the election port in a generated server
// line. ZooKeeper's syntax requires an election port, but cairn does not listen on it.
const electionShift = 10000

// Addresses returns the addresses of the other servers in the ensemble's configuration c. The
// changed argument is true if a reconfig has modified c.
//
// Normally the addresses in this node's local settings (Peers) are used, because c may hold an
// address that is useless to peers, such as the 0.0.0.0 in a server's own server.N line. After a
// reconfig, the addresses in c come first, unless Static is set.
func (e *Ensemble) Addresses(c quorum.Config, changed bool) map[uint64][]string {
	peers := map[uint64][]string{}
	for _, s := range c.Servers {
		id := uint64(s.ID)
		if id == e.NodeID {
			continue
		}
		own, at := e.Peers[id], s.PeerAddress()
		switch {
		case len(own) == 0 || changed && !e.Static && slices.Equal(own, []string{at}):
			peers[id] = []string{at}
		case e.Static || !changed:
			peers[id] = own
		// keep the old address as a fallback: a server that was offline during the reconfig has not
		// moved yet
		default:
			peers[id] = append([]string{at}, own...)
		}
	}
	return peers
}

// Moved returns the address on which a server should listen after the address in its server.N line
// has changed. The arguments are the locally configured listen address, the line's old address, and
// the line's new address. If the line is unchanged, the configured listen address applies.
func Moved(own, was, is string) string {
	if was == is || is == "" {
		return own
	}
	host, port, err := net.SplitHostPort(is)
	if err != nil {
		return own
	}
	before, _, _ := net.SplitHostPort(was)
	at, _, _ := net.SplitHostPort(own)
	switch {
	case host == "" || net.ParseIP(host).IsUnspecified():
		host = ""
	case own == "":
	case at == "" || net.ParseIP(at).IsUnspecified() || host == before:
		host = at // only the port changes
	case net.ParseIP(at) != nil && net.ParseIP(host) == nil:
		host = at // keep the IP: the machine's own name may resolve to loopback, as in Debian's /etc/hosts
	}
	return net.JoinHostPort(host, port)
}
