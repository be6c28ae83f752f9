package node

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/auth"
	"cairn/engine/broker"
	"cairn/engine/control/doctor"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
)

// withWitness configures three voters. Node 1, which campaigns first in a new cluster, is the witness.
func withWitness(t *testing.T) *servers {
	t.Helper()
	s := newServers(t, 3)
	for id, cfg := range s.configs {
		cfg.ClockTrusted, cfg.Ensemble.Admit = true, true
		cfg.adjust.Ensemble = func(c *ensemble.Config) { c.VoterWait = time.Second }
		if id == 1 {
			cfg.Witness = &Witness{}
		} else {
			cfg.Kafka = &broker.OperatorSettings{Listen: s.reserve(), Settings: testConfig("").Kafka.Settings}
		}
		s.configs[id] = cfg
	}
	return s
}

// start opens the nodes, and waits until they are ready.
func (s *servers) start(ids ...uint64) {
	s.t.Helper()
	for _, id := range ids {
		s.open(id)
	}
	for _, id := range ids {
		s.ready(id)
	}
}

// awaitFinding waits until doctor on a node reports a code, and returns the text.
func (s *servers) awaitFinding(id uint64, code doctor.Code) (text string) {
	s.t.Helper()
	s.eventually("doctor reports "+string(code), func() bool {
		for _, f := range doctor.Diagnose(s.nodes[id].health.Facts()) {
			if f.Code == code {
				text = f.Text
			}
		}
		return text != ""
	})
	return text
}

// awaitReplicas waits until every partition has the given number of replicas, all in sync.
func (s *servers) awaitReplicas(id uint64, count int) {
	s.t.Helper()
	s.eventually("all partitions have their replicas in sync", func() bool {
		for t := range s.nodes[id].broker.Catalog().Topics() {
			for _, p := range t.Partitions {
				if len(p.Replicas) != count || len(p.ISR) != count {
					return false
				}
			}
		}
		return true
	})
}

func TestEitherDataNodeMayFail(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := withWitness(t)
		s.start(1, 2)
		if _, err := kadm.NewClient(kafkaClient(t, s.nodes[2])).CreateTopic(inTime(t), 1, -1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		produce(t, kafkaClient(t, s.nodes[2]), "t", 0, 10)
		consume(t, s.nodes[2], "g", 0, 10)
		s.start(3)
		for i, stopped := range []uint64{2, 3} {
			survivor, from := 5-stopped, 10*(i+1)
			s.awaitReplicas(survivor, 2)
			s.stop(stopped)
			c := kafkaClient(t, s.nodes[survivor], kgo.TransactionalID("tx"))
			if err := c.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			produce(t, c, "t", from, 10)
			if err := c.EndTransaction(inTime(t), kgo.TryCommit); err != nil {
				t.Fatal(err)
			}
			consume(t, s.nodes[survivor], "g", from, 10)
			s.awaitFinding(1, "partitions-single-copy")
			s.start(stopped)
		}
		s.awaitReplicas(2, 2)
		s.awaitFinding(1, "partitions-in-sync")
		c, err := s.nodes[2].cluster.AwaitStatus(inTime(t))
		if err != nil || c.Leader == 1 || slices.IndexFunc(c.Members, func(m ensemble.ClusterMember) bool { return m.Witness != (m.Server == 1) }) >= 0 {
			t.Errorf("the status is %+v, %v", c, err)
		}
		if err := metastore.Await(func(done func(error)) { s.nodes[2].ensemble.Transfer(1, done) }); err == nil {
			t.Error("the leadership may be transferred to the witness")
		}
		if _, err := os.Stat(filepath.Join(s.configs[1].Data, broker.TopicsDir)); err == nil {
			t.Error("the witness has a log directory")
		}
	})
}

// Node 3 misses writes, and returns after node 2 has failed. Only the witness can win that election. It
// passes on the znodes, but the records wait for node 2.
func TestWitnessUpdatesALaggingDataNode(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := withWitness(t)
		s.start(1, 2, 3)
		produce(t, kafkaClient(t, s.nodes[2]), "t", 0, 10)
		s.awaitReplicas(2, 2)
		s.stop(3)
		produce(t, kafkaClient(t, s.nodes[2]), "t", 10, 10)
		if err := s.nodes[1].accounts.Users.Create(inTime(t), "anna", "correct horse", auth.Admin, false); err != nil {
			t.Fatal(err)
		}
		s.stop(2)
		s.start(3)
		s.eventually("the data node leads", func() bool { return s.nodes[1].ensemble.Status().Leader == 3 })
		if !s.nodes[3].accounts.Users.Any() {
			t.Error("node 3 lacks the user that was created without it")
		}
		if text := s.awaitFinding(3, "partitions-leaderless"); !strings.Contains(text, "t-0") {
			t.Error(text)
		}
		s.start(2)
		consume(t, s.nodes[3], "g", 0, 20)
	})
}

func TestDataNodeBecomesAWitness(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := threeBrokers(t)
	produce(t, kafkaClient(t, s.nodes[1]), "t", 0, 10)
	s.awaitReplicas(1, 3)
	s.stop(3)
	data := s.configs[3]
	cfg := data
	cfg.Kafka, cfg.Witness = nil, &Witness{}
	if _, err := Open(cfg, testDeps()); err == nil || !strings.Contains(err.Error(), "holds 1 replica;") {
		t.Fatalf("a witness starts with a replica: %v", err)
	}
	if err := os.Rename(filepath.Join(cfg.Data, broker.TopicsDir), filepath.Join(s.dir, "aside")); err != nil {
		t.Fatal(err)
	}
	s.configs[3] = cfg
	s.start(3)
	s.awaitReplicas(1, 2)
	s.stop(3)
	s.configs[3] = data
	s.start(3)
	s.awaitReplicas(1, 3)
	s.stop(3)
	s.eventually("the broker is unregistered", func() bool { return s.nodes[1].broker.Catalog().Broker(3) == nil })
	if s.nodes[1].store.IsWitness(3) {
		t.Error("the data node is still recorded as a witness")
	}
	consumeAll(t, s.kafka(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())), 10)
}

func TestRecoveredNodeRemovesLostNodesOneByOne(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := threeBrokers(t)
	produce(t, kafkaClient(t, s.nodes[2]), "t", 0, 10)
	s.awaitReplicas(2, 3)
	for _, id := range []uint64{1, 3, 2} {
		s.stop(id)
	}
	if _, err := Recover(s.configs[2], testDeps()); err != nil {
		t.Fatal(err)
	}
	s.start(2)
	for _, lost := range []string{"1", "3"} {
		if err := s.manager(2).Reconfigure(inTime(t), jute.ReconfigRequest{Leaving: lost, CurConfigID: -1}); err != nil {
			t.Fatalf("remove node %s: %v", lost, err)
		}
	}
	produce(t, kafkaClient(t, s.nodes[2]), "t", 10, 10)
	consume(t, s.nodes[2], "g", 0, 20)
}
