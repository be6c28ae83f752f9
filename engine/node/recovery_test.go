package node

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/engine/broker"
	"cairn/engine/ensemble/jute"
)

// reopen restarts a node that has to rejoin, or is fenced.
func (s *servers) reopen(id uint64) {
	s.t.Helper()
	s.eventually("the node restarts", func() bool { return errors.Is(s.nodes[id].Failed(), ErrRejoin) })
	s.stop(id)
	s.open(id)
}

// The survivor has missed elections and records. Its own must not get the same leader epochs.
func TestRecordsThatTheSurvivorLackedAreSetAside(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := threeBrokersWith(t, func(uint64) map[string]string {
		return map[string]string{"min.insync.replicas": "1", "unclean.leader.election.enable": "true", "cairn.election.wait.ms": "1000"}
	})
	if _, err := kadm.NewClient(s.kafka()).CreateTopic(inTime(t), 6, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if _, err := kadm.NewClient(s.kafka()).CreateTopic(inTime(t), 3, 1, nil, "lone"); err != nil {
		t.Fatal(err)
	}
	produce(t, kafkaClient(t, s.nodes[1]), "t", 0, 60)
	s.whole("t")
	s.stop(3)
	s.stop(2)
	s.start(2)
	produce(t, kafkaClient(t, s.nodes[1]), "t", 1000, 60)
	s.stop(1)
	s.stop(2)
	cfg := s.configs[3]
	cfg.HTTP = anyPort
	s.configs[3] = cfg
	s.open(3)
	s.eventually("the plan names the topic without a replica", func() bool {
		response, err := httpClient().Get("http://" + s.nodes[3].Addresses()["http"].String() + "/api/v1/cluster/recovery")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		plan, _ := io.ReadAll(response.Body)
		return strings.Contains(string(plan), "without a remaining replica, in lone.")
	})
	if err := s.manager(3).Recover(inTime(t), []int32{1}); !strings.Contains(fmt.Sprint(err), "node 2 does not respond") {
		t.Fatal(err)
	}
	if err := s.manager(3).Recover(inTime(t), []int32{1, 2}); err != nil {
		t.Fatal(err)
	}
	s.again(3)
	for i, c := 60, kafkaClient(t, s.nodes[3]); i < 240; i++ {
		produce(t, c, "t", i, 1)
	}
	for id := uint64(1); id <= 2; id++ {
		s.open(id)
		s.reopen(id)
		s.ready(id)
	}
	s.whole("t")
	if kept, _ := filepath.Glob(filepath.Join(s.configs[1].Data, broker.TopicsDir, "t-*.diverged-stray")); len(kept) != 6 {
		t.Errorf("set aside: %v", kept)
	}
	if got := s.awaitFinding(3, "znode-writes-lost"); !strings.Contains(got, "was recovered") || strings.Contains(problems(s.nodes[3]), "that disk") {
		t.Errorf("the findings blame a disk: %s", problems(s.nodes[3]))
	}
}

func TestRemovedMajorityIsFencedWhenItReturns(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := joinedBySecret(t)
	s.stop(1)
	s.stop(2)
	s.eventually("the recovery is accepted", func() bool { return s.manager(3).Recover(inTime(t), []int32{1, 2}) == nil })
	s.again(3)
	if err := s.manager(3).Reconfigure(inTime(t), jute.ReconfigRequest{Leaving: "1,2", CurConfigID: -1}); err != nil {
		t.Fatal(err)
	}
	s.stop(3)
	s.start(1, 2)
	s.start(3)
	for id := uint64(1); id <= 2; id++ {
		s.reopen(id)
		if got := s.problem(id); !strings.Contains(got, "that cluster has removed it") {
			t.Errorf("node %d says %q", id, got)
		}
		s.eventually("the recovered node is a rival", func() bool {
			survey, err := s.nodes[id].ensemble.Survey(inTime(t))
			return err == nil && len(survey.Rivals()) == 1 && survey.CheckRejoin() != nil
		})
	}
}
