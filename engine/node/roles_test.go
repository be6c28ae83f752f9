package node

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// taking are servers that choose their voters by themselves: the first three found the cluster. Each has
// a broker, in the rack that is said.
func taking(t *testing.T, racks ...string) *servers {
	t.Helper()
	s := newServers(t, uint64(len(racks)))
	for id, cfg := range s.configs {
		cfg.Kafka = &broker.OperatorSettings{Listen: s.reserve(), Settings: map[string]string{"broker.rack": racks[id-1], "cairn.rebalance.away.ms": "1000"}}
		e := cfg.Ensemble
		e.Admit, e.Voters = true, []uint64{1, 2, 3}
		e.Servers.Servers = slices.Clone(e.Servers.Servers[:3])
		if id > 3 {
			line := serverLine(t, id, e.Listen)
			line.Observer = true
			e.Learners, e.Servers.Servers = []uint64{id}, append(e.Servers.Servers, line)
		}
		s.configs[id] = cfg
	}
	for id := uint64(1); id <= 3; id++ {
		s.open(id)
	}
	for id := uint64(1); id <= 3; id++ {
		s.ready(id)
	}
	return s
}

// A node that joins takes its share of the replicas. Once it is removed, they are made anew at
// once.
func TestPartitionsMoveOntoANewNode(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := taking(t, "", "", "", "")
	client := s.kafka()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(t.Context(), 8, 2, nil, "t"); err != nil {
		t.Fatal(err)
	}
	produce(t, client, "t", 0, 400)
	replicas := func() map[int32]int {
		have := map[int32]int{}
		for _, p := range s.nodes[1].broker.Catalog().Topic("t").Partitions {
			for _, id := range p.Replicas {
				have[id]++
			}
			if len(p.Replicas) != 2 || len(p.ISR) != 2 || p.Reassigning() {
				return nil
			}
		}
		return have
	}
	s.open(4)
	s.addListed(4)
	s.ready(4)
	s.eventually("all have as much", func() bool {
		have := replicas()
		return have[1] <= 5 && have[2] <= 5 && have[3] <= 5 && have[4] >= 3
	})
	s.eventually("it says so", func() bool {
		acts := s.rebalance(1).Acts
		return len(acts) > 0 && acts[len(acts)-1].Count >= 3
	})
	hour := "3600000"
	if _, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "cairn.rebalance.away.ms", Value: &hour}}); err != nil {
		t.Fatal(err)
	}
	s.eventually("it is known to all", func() bool {
		return s.each(func(n *Node) bool {
			return n.broker.Catalog().Settings.Milliseconds("cairn.rebalance.away.ms").Hours() == 1
		})
	})
	s.stop(4)
	if err := s.nodes[1].store.Reconfigure(jute.ReconfigRequest{Leaving: "4", CurConfigID: -1}); err != nil {
		t.Fatal(err)
	}
	s.eventually("its replicas are elsewhere", func() bool { have := replicas(); return have != nil && have[4] == 0 })
	produce(t, s.kafka(), "t", 400, 50)
	consumeAll(t, s.kafka(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())), 450)
}

// The ensemble reads from the brokers' part of the tree in which rack each node stands, and whether
// a person has paused what the cluster does by itself.
func TestWhatDecidesWhoVotes(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := taking(t, "a", "a", "b")
		knows := func(paused bool) func() bool {
			return func() bool {
				return s.each(func(n *Node) (knows bool) {
					err := n.ensemble.View(func(z *znode.Tree, _ *ensemble.Watches) {
						second, there := metastore.RackIn(z, 2)
						third, too := metastore.RackIn(z, 3)
						_, fourth := metastore.RackIn(z, 4)
						knows = there && too && !fourth && second == "a" && third == "b" && metastore.PausedIn(z) == paused
					})
					return knows && err == nil
				})
			}
		}
		s.eventually("all know the racks", knows(false))
		s.control(1, "pause")
		s.eventually("all know that it is paused", knows(true))
		s.control(1, "resume")
		s.eventually("and that it is not", knows(false))
	})
}
