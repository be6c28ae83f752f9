package formation

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"

	"cairn/engine/ensemble/quorum"
)

// Membership is a node's membership record, stored as cluster.json in the data directory: its node
// id, and the addresses and keys of its peers. It is used if neither --join nor a zoo.cfg lists the
// nodes. Once the node has loaded the replicated tree, the tree takes precedence.
type Membership struct {
	Node uint64 `json:"node"`
	// Servers holds the server lines of the configuration, including this node's.
	Servers string `json:"servers"`
	// Listen is the inter-node listen address. Empty means all interfaces, on the port in this
	// node's server line.
	Listen string `json:"listen,omitempty"`
	// Keys holds the public keys of the machines, by node id.
	Keys map[uint64]string `json:"keys,omitempty"`
	// Copy marks this machine as running on a copy of another machine's disk: the other machine has
	// the same key, and connected to the cluster first. This machine then contacts no peer until it
	// has joined again with a new key.
	Copy bool `json:"copy,omitempty"`
	// Bootstrapping means that the cluster was just bootstrapped, so the replicated tree may not
	// hold the join secret and the machines' keys yet.
	Bootstrapping bool `json:"founding,omitempty"`
	// DeleteData tells the node to delete the data in its data directory at the next start. It is
	// set when an unused standalone node joins a cluster.
	DeleteData bool `json:"anew,omitempty"`
	// Left tells the node to delete its data, its key and this record at the next start. It is set
	// when a drained node leaves its cluster.
	Left bool `json:"left,omitempty"`
}

// First returns the membership record of a cluster's first node, which has the given host:port.
func First(address string) (Membership, error) {
	s, err := server(1, address, false)
	return Membership{Node: 1, Servers: quorum.Config{Servers: []quorum.Server{s}}.Lines()}, err
}

// server returns the server line for a node at host:port.
func server(id uint64, address string, observer bool) (quorum.Server, error) {
	host, text, err := net.SplitHostPort(address)
	port, perr := strconv.ParseUint(text, 10, 16)
	if err != nil || perr != nil || host == "" || port == 0 {
		return quorum.Server{}, fmt.Errorf("invalid node address %q: want host:port, with a port from 1 to 65535", address)
	}
	election := int(port) + electionShift
	if election > math.MaxUint16 {
		election = int(port) - electionShift
	}
	return quorum.Server{ID: int64(id), Host: host, PeerPort: int(port), ElectionPort: election, Observer: observer}, nil
}

// Next returns the membership record for a machine that joins the cluster whose configuration is c.
// The machine gets the given node id and host:port address.
func Next(c quorum.Config, node uint64, address string, keys map[uint64]string) (Membership, error) {
	s, err := server(node, address, true)
	if err != nil {
		return Membership{}, err
	}
	c, err = c.Admit(s.ID, s.Text())
	return Membership{Node: node, Servers: c.Lines(), Keys: keys, DeleteData: true}, err
}

// ParseMembership parses the output of Marshal.
func ParseMembership(b []byte) (p Membership, err error) {
	if err = json.Unmarshal(b, &p); err == nil && p.Node == 0 {
		err = errors.New("the node id is missing")
	}
	return p, err
}

// Marshal encodes the record as the content of cluster.json.
func (p Membership) Marshal() ([]byte, error) { return json.MarshalIndent(p, "", "  ") }

// Ensemble returns the ensemble that the record describes.
func (p Membership) Ensemble() (*Ensemble, error) {
	c, err := quorum.ParseConfig(p.Servers)
	if err != nil {
		return nil, err
	}
	e := &Ensemble{NodeID: p.Node, Listen: p.Listen, Peers: map[uint64][]string{}, Cluster: joined, Admit: true, Servers: c}
	for _, s := range c.Servers {
		id := uint64(s.ID)
		if id == p.Node {
			e.Listen = cmp.Or(p.Listen, ":"+strconv.Itoa(s.PeerPort))
		} else {
			e.Peers[id] = []string{s.PeerAddress()}
		}
		if s.Observer {
			e.Learners = append(e.Learners, id)
		} else {
			e.Voters = append(e.Voters, id)
		}
	}
	if _, ok := c.Server(int64(p.Node)); !ok {
		return nil, fmt.Errorf("node %d is missing from the list of nodes", p.Node)
	}
	return e, nil
}
