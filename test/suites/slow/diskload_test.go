//go:build slow

package slow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cairn/test/harness"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const stallDiskBytes = 768 << 20

// stallSite is a cluster with a load that needs every role of every node: partitions, group
// coordinators, transforms with their transactions, and a ZooKeeper session.
type stallSite struct {
	*harness.Cluster
	t       *testing.T
	client  *kgo.Client
	zk      *zk.Conn
	session int64                    // the session that must survive, or 0
	acked   map[string]*atomic.Int64 // by writer; each writes the numbers from 0 on
}

func startStallSite(t *testing.T, cfg harness.Config) *stallSite {
	cfg.Nodes, cfg.DiskBytes = cmp.Or(cfg.Nodes, 3), stallDiskBytes
	s := &stallSite{Cluster: harness.StartCluster(t, cfg), t: t, acked: map[string]*atomic.Int64{}}
	s.client = s.Kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	return s
}

// startLoad starts the writers. Unless home is nil, the ZooKeeper session starts on that node, and
// must survive.
func (s *stallSite) startLoad(home *harness.Node) {
	s.awaitHealthy()
	s.CLI("topic", "create", "in", "--partitions", "3", "--replicas", strconv.Itoa(len(s.Nodes)))
	for _, n := range s.Nodes { // one task on each node
		name := fmt.Sprint("copy", n.ID)
		s.CLI("transform", "create", name, "--from", "in", "--to", name, "--jq", ".")
	}
	s.connectZooKeeper(home)
	var writers sync.WaitGroup
	s.t.Cleanup(func() { s.zk.Close(); s.client.Close(); writers.Wait() })
	repeat := func(name string, write func(ctx context.Context, number int64) error) {
		acked := new(atomic.Int64)
		s.acked[name] = acked
		writers.Go(func() {
			for ctx := s.t.Context(); ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
				if write(ctx, acked.Load()) == nil {
					acked.Add(1)
				}
			}
		})
	}
	for p := range int32(3) {
		repeat(fmt.Sprint("partition", p), func(ctx context.Context, number int64) error {
			return s.client.ProduceSync(ctx, &kgo.Record{Topic: "in", Partition: p, Value: fmt.Appendf(nil, "[%d,%d]", p, number)}).FirstErr()
		})
		group := fmt.Sprint("group", p) // consecutive names have different coordinators
		repeat(group, func(ctx context.Context, number int64) error {
			var offsets kadm.Offsets
			offsets.AddOffset("in", 0, number, -1)
			return kadm.NewClient(s.client).CommitAllOffsets(ctx, group, offsets)
		})
	}
	repeat("znodes", func(_ context.Context, number int64) error {
		_, err := s.zk.Create(fmt.Sprint("/n", number), nil, 0, zk.WorldACL(zk.PermAll))
		if errors.Is(err, zk.ErrNodeExists) {
			return nil
		}
		return err
	})
	s.awaitProgress()
}

func (s *stallSite) connectZooKeeper(home *harness.Node) {
	var servers []string
	for _, n := range s.Nodes {
		servers = append(servers, n.ZooKeeper)
	}
	harness.Eventually(s.t, "a session on the chosen node", func() (err error) {
		s.zk, _, err = zk.Connect(servers, 15*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
		harness.Must(s.t, err)
		if _, _, err = s.zk.Exists("/"); err != nil || home != nil && s.zk.Server() != home.ZooKeeper {
			s.zk.Close()
			return cmp.Or(err, errors.New("connected to another node"))
		}
		return nil
	})
	if home != nil {
		s.session = s.zk.SessionID()
	}
}

// awaitProgress waits until each writer has completed a new write, and until the input and each
// transform's output hold every acknowledged record exactly once.
func (s *stallSite) awaitProgress() {
	s.t.Helper()
	want := map[string]int64{}
	for name, acked := range s.acked {
		want[name] = acked.Load() + 2
	}
	for name, acked := range s.acked {
		harness.Eventually(s.t, "writes to "+name, func() error {
			if acked.Load() < want[name] {
				return errors.New("no progress")
			}
			return nil
		})
	}
	for _, topic := range []string{"in", "copy1", "copy2", "copy3"}[:1+len(s.Nodes)] {
		harness.Eventually(s.t, "the records in "+topic, func() error {
			records, err := harness.Records(harness.Context(s.t), s.client, topic)
			copies := map[string]int{}
			for _, r := range records {
				copies[string(r.Value)]++
			}
			for p := range 3 {
				for number := range want[fmt.Sprint("partition", p)] {
					if value := fmt.Sprintf("[%d,%d]", p, number); copies[value] != 1 {
						return cmp.Or(err, fmt.Errorf("%d copies of %s", copies[value], value))
					}
				}
			}
			return nil
		})
	}
}

// verify checks that nothing acknowledged is lost.
func (s *stallSite) verify() {
	s.t.Helper()
	s.awaitProgress()
	acked := s.acked["znodes"].Load()
	names, _, err := s.zk.Children("/")
	harness.Must(s.t, err)
	for number := range acked {
		if !slices.Contains(names, fmt.Sprint("n", number)) {
			s.t.Errorf("znode %d is lost", number)
		}
	}
	if s.session != 0 && s.zk.SessionID() != s.session {
		s.t.Error("the ZooKeeper session has expired")
	}
}

// awaitFinding waits until each of the nodes reports the directory as stalled, with the given text.
func (s *stallSite) awaitFinding(dir, text string, nodes ...*harness.Node) {
	s.t.Helper()
	for _, n := range nodes {
		harness.Eventually(s.t, fmt.Sprint("the finding on node ", n.ID), func() error {
			var report struct{ Findings []struct{ Code, Text string } }
			b, err := s.get(n, "/doctor")
			err = cmp.Or(err, json.Unmarshal(b, &report))
			for _, f := range report.Findings {
				if f.Code == "disk-stalled" && strings.Contains(f.Text, dir) && strings.Contains(f.Text, text) {
					return nil
				}
			}
			return cmp.Or(err, errors.New(string(b)))
		})
	}
}

// get is like Node.Get, but allows for the seconds that a report waits for a blocked component.
func (s *stallSite) get(n *harness.Node, path string) ([]byte, error) {
	began := time.Now()
	response, err := (&http.Client{Timeout: 10 * time.Second}).Get("http://" + n.HTTP + path)
	if err != nil {
		return nil, err
	}
	if took := time.Since(began); took > time.Second {
		s.t.Logf("%s on node %d took %v", path, n.ID, took)
	}
	b, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = errors.New(response.Status)
	}
	return b, errors.Join(err, response.Body.Close())
}

// awaitHealthy waits until all nodes serve, and all replicas are in sync.
func (s *stallSite) awaitHealthy() {
	s.t.Helper()
	for _, n := range s.Nodes {
		harness.Eventually(s.t, fmt.Sprint("the recovery of node ", n.ID), func() error {
			b, err := n.Get("/doctor")
			if text := string(b); !strings.Contains(text, "all its replicas in sync") || !strings.Contains(text, "node is serving") {
				return cmp.Or(err, errors.New(text))
			}
			return nil
		})
	}
}

func (s *stallSite) raftLeader() *harness.Node {
	var cluster struct{ Leader int }
	harness.Eventually(s.t, "a raft leader", func() error {
		b, err := s.Any().Get("/cluster")
		if err = cmp.Or(err, json.Unmarshal(b, &cluster)); cluster.Leader == 0 {
			return cmp.Or(err, errors.New(string(b)))
		}
		return nil
	})
	return s.Nodes[cluster.Leader-1]
}

func (s *stallSite) other(n *harness.Node) *harness.Node { return s.Nodes[n.ID%len(s.Nodes)] }
