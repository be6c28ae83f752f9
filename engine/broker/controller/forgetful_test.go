package controller

import (
	"slices"
	"strings"
	"testing"

	"cairn/engine/kafka/catalog"
)

// withReplicatedTopic returns five brokers and the topic t, which acknowledges unflushed records.
func withReplicatedTopic(options string, commands ...string) *rig {
	r := started(5, strings.Fields("create t cairn.durability=replicated "+options))
	for _, c := range commands {
		r.run(strings.Fields(c))
	}
	return r
}

// Broker 2 registers after a power cut while the controller changes the partition for another
// reason. In either order, that change must not make the broker's replica look complete.
func TestNoStateChangeHidesAnUncleanRestart(t *testing.T) {
	for _, c := range []struct {
		name, options string
		before        []string
		change        string
	}{
		{"a follower fails", "assign=1,2,3", nil, "unregister 3"},
		{"the leader fails", "assign=1,2,3", nil, "unregister 1"},
		{"the leader shuts down", "assign=1,2,3", nil, "leave 1"},
		{"the ISR shrinks", "assign=1,2,3", nil, "insync 1 t:0 1,2"},
		{"the ISR grows", "assign=1,2,3", []string{"insync 1 t:0 1,2"}, "insync 1 t:0 1,2,3"},
		{"the replica enters the ELR", "assign=1,2,3", nil, "insync 1 t:0 1"},
		{"the replica stays in the ELR", "assign=1,2,3 min.insync.replicas=3", []string{"insync 1 t:0 1"}, "insync 1 t:0 1,3"},
		{"the minimum is lowered", "assign=1,2,3 min.insync.replicas=3", []string{"insync 1 t:0 1,2"}, "alter topic t min.insync.replicas=2"},
		{"a reassignment begins", "assign=1,2,3", nil, "reassign t:0 1,2,4"},
	} {
		for _, order := range []string{"before planning", "before the write"} {
			t.Run(c.name+", restart "+order, func(t *testing.T) {
				r := withReplicatedTopic(c.options, c.before...)
				restarted := false
				restart := func([]catalog.Op) (error, bool) {
					r.tree.fail, restarted = nil, true
					r.register([]string{"2", "unclean"})
					return nil, true
				}
				if r.tree.fail = restart; order == "before planning" {
					_, _ = restart(nil)
				}
				r.run(strings.Fields(c.change))
				p := r.catalog.Current().Topic("t").Partition(0)
				if !restarted || p.CountsOn(2) || p.Leader == catalog.NoLeader {
					t.Fatalf("restarted: %v, leader %d, ISR %v, ELR %v", restarted, p.Leader, p.ISR, p.ELR)
				}
				r.run([]string{"register", "1"}) // in case it has shut down
				r.run([]string{"advance", "2m"}) // the election waits for an offline replica
				r.run([]string{"catchup"})
				if p := r.catalog.Current().Topic("t").Partition(0); !slices.Contains(p.ISR, 2) {
					t.Errorf("the ISR is %v after broker 2 has caught up", p.ISR)
				}
			})
		}
	}
}

// A reassignment must not drop the only complete replica in favour of one that has just restarted.
func TestAReassignmentKeepsTheOnlyCompleteReplica(t *testing.T) {
	t.Run("cancellation", func(t *testing.T) {
		r := withReplicatedTopic("assign=2", "reassign t:0 1,3", "insync 2 t:0 1,2")
		r.register([]string{"2", "unclean"})
		r.run(strings.Fields("reassign t:0 cancel"))
		if p := r.catalog.Current().Topic("t").Partition(0); p.Leader != 1 || p.CountsOn(2) {
			t.Errorf("leader %d, ISR %v, ELR %v", p.Leader, p.ISR, p.ELR)
		}
	})
	t.Run("completion", func(t *testing.T) {
		r := withReplicatedTopic("assign=1,2")
		r.register([]string{"2", "unclean"})
		s := r.catalog.Current()
		f := &facts{epochs: epochs{2: {brokerEpoch: s.Broker(2).Epoch, known: true}}}
		to, state := moved(s, f, s.Topic("t"), 0, s.Topic("t").Partition(0), []int32{2})
		if !to.Holds(1) || !slices.Equal(state.ISR, []int32{1}) {
			t.Errorf("replicas %v, ISR %v", to.Replicas, state.ISR)
		}
	})
}
