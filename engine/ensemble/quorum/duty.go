package quorum

import (
	"fmt"
	"slices"
)

// Duty is what the tree says about a server's part in Kafka. The Kafka controller runs on the raft
// leader, so a leader without a broker leaves the cluster without a controller. At most one field is
// set, and none for a server whose broker is offline.
type Duty struct {
	Broker  bool // the server's broker is registered
	Witness bool // the server has declared that it only votes
}

// WitnessRack is the rack of all witnesses, which no broker.rack should equal. Spreading the voters
// over the racks then gives a witness the deciding vote between two racks, but never makes witnesses
// a majority.
const WitnessRack = "(witnesses)"

// brokerless reports whether a server is known to run no broker. A server that has only just become
// reachable may still be opening its logs.
func (r Roles) brokerless(s Seat) bool { return s.NoBroker || (!s.Broker && s.There >= r.ThereMin) }

// withBrokers swaps a voter without a broker for an observer with one, if the voters without a broker
// are a majority. Every quorum then includes a server that can be the controller.
func (r Roles) withBrokers() ([]int64, string) {
	voters := r.voters()
	var in, out *Seat
	lacking := 0
	for i := range r.Seats {
		s := &r.Seats[i]
		switch {
		case s.Votes && r.brokerless(*s):
			lacking++
			if out == nil || out.Leads || s.Away > out.Away {
				out = s
			}
		case in == nil && !s.Votes && !s.Pinned && s.Ready && s.Broker:
			in = s
		}
	}
	if in == nil || lacking < Majority(len(voters)) {
		return nil, ""
	}
	next := slices.DeleteFunc(voters, func(id int64) bool { return id == out.Server })
	return append(next, in.Server), fmt.Sprintf("node %d votes instead of node %d: most voters ran no Kafka broker", in.Server, out.Server)
}
