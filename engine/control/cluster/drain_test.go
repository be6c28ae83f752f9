package cluster

import (
	"strings"
	"testing"

	"cairn/engine/ensemble/quorum"
)

// In every state, a node gives up its disk only if the cluster needs neither its replicas nor its vote,
// and leaves the ensemble only after it has recorded that.
func TestDrainStepsAreSafe(t *testing.T) {
	taken := map[drainStep]bool{}
	for bits := range 1 << 10 {
		bit := func(i int) bool { return bits>>i&1 == 1 }
		f := drainFacts{marked: bit(0), votes: bit(1), left: bit(2), staying: bits >> 6 & 3}
		if bit(3) {
			f.self = quorum.Server{ID: 4, Observer: bit(4)}
		}
		if bit(5) {
			f.holding = holding{replicas: 2, factor: max(1, bits>>8), widest: "t-0"}
		}
		step, waiting, err := f.next()
		taken[step] = true
		empty := f.marked && f.replicas == 0 && f.staying > 0
		safe := map[drainStep]bool{
			drainWait:   err != nil || waiting != "",
			drainMark:   f.staying >= max(f.factor, 1),
			drainDemote: empty,
			drainRecord: empty && f.self.Observer && !f.votes,
			drainRemove: f.left,
			drainDone:   f.left && f.self.ID == 0,
		}
		if !safe[step] || err != nil && (f.left || step != drainWait) {
			t.Errorf("%+v: step %d, error %v", f, step, err)
		}
	}
	if len(taken) != int(drainDone)+1 {
		t.Errorf("only these steps were taken: %v", taken)
	}
}

// A witness takes no replicas, so it does not count as a remaining node.
func TestDrainDoesNotCountWitnesses(t *testing.T) {
	f := drainFacts{self: quorum.Server{ID: 1}, staying: 2, holding: holding{replicas: 1, factor: 2, widest: "t-0"}}
	if step, _, err := f.next(); step != drainMark || err != nil {
		t.Errorf("two data nodes remain: step %d, error %v", step, err)
	}
	f.witnesses = 1
	if _, _, err := f.next(); err == nil || !strings.Contains(err.Error(), "only 1 node would remain apart from the witness") {
		t.Errorf("a data node and a witness remain: %v", err)
	}
}

func TestServerAt(t *testing.T) {
	for address, valid := range map[string]bool{
		"cairn-0.cairn-nodes:9601": true, "192.0.2.1:19601": true, "[2001:db8::1]:9601": true,
		"": false, ":9601": false, "host": false, "host:0": false, "a\nserver.9=b:9601": false, "a;b:9601": false,
	} {
		s, err := serverAt(7, address)
		if (err == nil) != valid || valid && (s.ID != 7 || s.PeerAddress() != address) {
			t.Errorf("%q: %+v, %v", address, s, err)
		}
	}
}
