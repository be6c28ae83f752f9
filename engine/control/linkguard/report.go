package linkguard

import (
	"encoding/json"
	"slices"
	"time"
)

const (
	// reportBytesMax limits a received report. That of a node with four peers has about 250 bytes,
	// and so passes a link that drops large packets.
	reportBytesMax = 8 << 10
	// ageMax and steadyMax limit the durations in a report.
	ageMax    = time.Minute
	steadyMax = time.Hour
	// factorMax is the highest result of ensemble.Ensemble.TimeoutFactor.
	factorMax = 16
)

// report is what a node tells the others about itself and its links. It is sent as JSON.
type report struct {
	Node uint64 `json:"node"`
	// Age is the time for which another node has held the report before relaying it.
	Age time.Duration `json:"age,omitempty"`
	// Steady is the time since the node has started, or was last paused or without descriptors.
	Steady time.Duration `json:"steady"`
	// Factor is the factor by which the node has extended raft's timeouts.
	Factor  int    `json:"factor"`
	Applied uint64 `json:"applied"`

	// Concerned asks all nodes to send reports.
	Concerned bool `json:"concerned,omitempty"`
	Serving   bool `json:"serving,omitempty"`
	Leads     bool `json:"leads,omitempty"`
	Broker    bool `json:"broker,omitempty"`
	// Impaired means that the node's disk is too slow to take over roles.
	Impaired  bool `json:"impaired,omitempty"`
	Withdrawn bool `json:"withdrawn,omitempty"`
	// Stall says which of the node's writes make no progress.
	Stall stall `json:"stall,omitempty"`

	// Peers are the other members that the node knows, and Reachable those whose reports reach it
	// directly. Suspects are those to which the link may be faulty.
	Peers     []uint64 `json:"peers,omitempty"`
	Reachable []uint64 `json:"hears,omitempty"`
	Suspects  []uint64 `json:"suspects,omitempty"`
	Faults    []fault  `json:"faults,omitempty"`
	// Needed are the nodes that are the only in-sync replica of a partition. Only a leader lists them.
	Needed []uint64 `json:"needed,omitempty"`
}

// fault is one direction of a link that loses all packets, or all large ones.
type fault struct {
	From  uint64 `json:"from"`
	To    uint64 `json:"to"`
	Large bool   `json:"large,omitempty"`
}

func (r report) encode() []byte {
	b, _ := json.Marshal(r) // cannot fail
	return b
}

// decodeReport returns false for an invalid report. A node may report only its own links.
func decodeReport(b []byte) (report, bool) {
	var r report
	if len(b) > reportBytesMax || json.Unmarshal(b, &r) != nil {
		return report{}, false
	}
	foreign := func(f fault) bool { return (f.From == r.Node) == (f.To == r.Node) }
	valid := r.Node != 0 && r.Age >= 0 && r.Age <= ageMax && r.Steady >= 0 && r.Steady <= steadyMax &&
		r.Factor >= 1 && r.Factor <= factorMax && !slices.ContainsFunc(r.Faults, foreign)
	return r, valid
}

// extend adapts a timeout to slow nodes. The timeouts already allow for a factor of 2.
func extend(timeout time.Duration, factor int) time.Duration {
	return timeout * time.Duration(max(factor/2, 1))
}
