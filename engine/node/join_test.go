package node

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
)

// joined configures node id as one of several that name each other's addresses.
func (s *servers) joined(id int, addresses ...string) {
	s.t.Helper()
	cfg, known := s.configs[uint64(id)]
	if !known {
		cfg = testConfig(filepath.Join(s.dir, fmt.Sprint(id)))
		cfg.Kafka, cfg.ZooKeeper.Listen = &broker.OperatorSettings{Listen: s.reserve()}, s.reserve()
	}
	cfg.Ensemble = nil
	if len(addresses) > 0 {
		var err error
		if cfg.Ensemble, err = formation.Joined(addresses, id, addresses[id-1]); err != nil {
			s.t.Fatal(err)
		}
	}
	s.configs[uint64(id)] = cfg
}

func (s *servers) cluster(id uint64) ensemble.Cluster {
	s.t.Helper()
	got := make(chan ensemble.Cluster, 1)
	s.nodes[id].ensemble.Cluster(func(c ensemble.Cluster, _ error) { got <- c })
	return <-got
}

// addListed does what `cairn cluster add` does for an open node that is not a member.
func (s *servers) addListed(id uint64) {
	s.t.Helper()
	s.eventually("the node is refused", func() bool { return strings.Contains(s.cluster(id).Problem, "not in the cluster's list") })
	own, _ := s.configs[id].Ensemble.Servers.Server(int64(id))
	s.eventually("the node is added", func() bool {
		return s.nodes[1].store.Reconfigure(jute.ReconfigRequest{Joining: fmt.Sprintf("server.%d=%s", id, own.Text()), CurConfigID: -1}) == nil
	})
}

// A node that was alone becomes the first of a cluster and keeps what it has; the second listens,
// and the third makes both vote. Then any one of them may go.
func TestStaticListGrowsByTheNodesThatAnAdminAdds(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newServers(t, 0)
	a, b, c, d := s.reserve(), s.reserve(), s.reserve(), s.reserve()
	s.joined(1)
	s.open(1)
	s.ready(1)
	produce(t, s.kafka(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1)), "t", 0, 20)
	restart := func() {
		t.Helper()
		if err := s.nodes[1].Close(); err != nil {
			t.Fatal(err)
		}
		s.open(1)
		s.ready(1)
	}
	s.joined(1, a, b)
	restart()
	s.joined(2, a, b)
	s.open(2)
	s.ready(2)
	s.eventually("the second node listens", func() bool {
		m := s.cluster(1).Members
		return len(m) == 2 && m[0].State == "leader" && m[1].State == "observer" && m[1].Alive
	})
	s.joined(3, a, b, c)
	s.open(3)
	s.addListed(3)
	s.ready(3)
	s.eventually("three nodes vote", func() bool {
		voters := 0
		for _, m := range s.cluster(1).Members {
			if m.State == "leader" || m.State == "follower" {
				voters++
			}
		}
		return voters == 3
	})
	s.joined(4, a, b, c, d)
	s.open(4)
	s.addListed(4)
	s.ready(4)
	s.eventually("the fourth listens", func() bool {
		m := s.cluster(4).Members
		return len(m) == 4 && m[3].State == "observer"
	})

	client := s.kafka()
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 3, nil, "three"); err != nil {
		t.Fatal(err)
	}
	gone := s.leader()
	if gone != 1 {
		t.Fatalf("node %d leads though node 1 did not go", gone)
	}
	produce(t, client, "three", 0, 20)
	consumeAll(t, s.kafka(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())), 20)
	if err := s.nodes[1].Close(); err != nil {
		t.Fatal(err)
	}
	delete(s.nodes, 1)
	produce(t, s.kafka(), "three", 20, 20)
}
