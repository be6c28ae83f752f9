package node

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cairn/engine/broker"
	"cairn/engine/control/doctor"
	"cairn/platform/vfs"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
)

// hangingStatfs is a file system whose Usage blocks while the lock is held, as on a network mount.
type hangingStatfs struct {
	vfs.FS
	hung *sync.Mutex
}

func (h hangingStatfs) Usage(dir string) (vfs.Usage, error) {
	h.hung.Lock()
	defer h.hung.Unlock()
	return h.FS.Usage(dir)
}

// The leader's raft loop calls statfs itself. test/suites/slow has the stalls that fsfreeze can
// cause.
func TestAHungStatfsOnTheRaftLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the disk timeout")
	}
	t.Parallel()
	s := newServers(t, 3)
	var disks [4]sync.Mutex
	for id, cfg := range s.configs {
		cfg.Kafka, cfg.DiskTimeout = &broker.OperatorSettings{Listen: s.reserve()}, 5*time.Second
		deps := testDeps()
		deps.Listen, deps.FS = s.listen, hangingStatfs{deps.FS, &disks[id]}
		n, err := Open(cfg, deps)
		if err != nil {
			t.Fatal(err)
		}
		s.configs[id], s.nodes[id] = cfg, n
	}
	s.eventually("three brokers", func() bool {
		return s.each(func(n *Node) bool { return n.health.CheckReady() == nil && n.broker.Catalog().BrokerCount() == 3 })
	})
	producer := s.kafka()
	if _, err := kadm.NewClient(producer).CreateTopic(t.Context(), 3, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if _, err := kadm.NewClient(producer).CreateTopic(t.Context(), 3, 1, nil, "sole"); err != nil {
		t.Fatal(err)
	}
	produce(t, producer, "t", 0, 30)
	id := s.leader()
	hung := s.nodes[id]
	client := zookeeperClient(t, hung)
	defer client.Close()

	disks[id].Lock()
	thaw := sync.OnceFunc(disks[id].Unlock)
	defer thaw()
	s.eventually("the client is disconnected", func() bool {
		_, err := client.Create("/n", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll))
		return err != nil
	})
	s.eventually("every node names the disk", func() bool {
		return s.each(func(n *Node) bool {
			return slices.ContainsFunc(doctor.Diagnose(n.health.Facts()), func(f doctor.Finding) bool {
				return f.Code == "disk-stalled" && strings.Contains(f.Text, hung.cfg.Data)
			})
		})
	})
	s.eventually("the node stops serving its stale tree", func() bool { return !hung.ensemble.Serving() })
	metrics := httptest.NewRecorder()
	hung.health.MetricsSection().Handler.ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if text := metrics.Body.String(); !strings.Contains(text, "cairn_ready 0") || !strings.Contains(text, `cairn_disk_stalled{path="`+hung.cfg.Data+`"} 1`) {
		t.Errorf("the metrics do not show the stall:\n%s", text)
	}
	produce(t, producer, "t", 30, 60)
	for i, p := range s.nodes[id%3+1].broker.Catalog().Topic("sole").Partitions {
		if p.Leader != p.Replicas[0] {
			t.Errorf("partition %d has lost its only replica as leader", i)
		}
	}
	thaw()
	s.eventually("the node rejoins", func() bool { return hung.health.CheckReady() == nil })
	s.whole("t")
}
