//go:build share

package share

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

var kills = flag.Int("share.kills", 30, "number of kills")

// No record is lost, and none returns after a confirmed accept. Every fifth kill hits all nodes.
func TestKills(t *testing.T) {
	const partitions = 6
	s := startCairn(t, harness.Config{Nodes: 3})
	q, l := s.newQueue("jobs", partitions, "share.delivery.count.limit=10"), newLedger()
	stopProducer := l.startProducer(q, partitions, 20, 20)
	for id := range 2 {
		l.startWorker(q, id, kgo.FetchMaxWait(200*time.Millisecond))
		l.startWorker(q, 2+id, kgo.FetchMaxWait(200*time.Millisecond), kgo.ShareMaxRecords(3), kgo.ShareMaxRecordsStrict())
	}
	awaitProgress := func() {
		before, _ := l.progress()
		harness.Promptly(t, 2*time.Millisecond, "confirmed accepts", func() error {
			now, _ := l.progress()
			return harness.Expect(now > before+150, "only %d more", now-before)
		})
	}
	for kill := 1; kill <= *kills; kill++ {
		awaitProgress()
		if kill%5 == 0 {
			s.Restart()
		} else {
			victim := q.victim(kill%2 == 0)
			s.Kill(victim)
			awaitProgress()
			s.Start(victim)
		}
		s.awaitInSync()
	}
	stopProducer()
	l.verify(q)
}

// victim returns the group's coordinator, or the leader of one of its partitions.
func (q *queue) victim(coordinator bool) *harness.Node {
	var id int32
	harness.Until(q.t, "a leader", func() bool {
		if coordinator {
			id = q.admin.FindGroupCoordinators(q.t.Context(), q.name)[q.name].NodeID
		} else if topics, _ := q.admin.ListTopics(q.t.Context(), q.name); len(topics[q.name].Partitions) > 0 {
			partitions := topics[q.name].Partitions.Sorted()
			id = partitions[rand.IntN(len(partitions))].Leader
		}
		return id > 0
	})
	return q.Nodes[id-1]
}

func (s *server) awaitInSync() {
	harness.Eventually(s.t, "full ISRs", func() error {
		topics, err := s.admin.ListTopicsWithInternal(s.t.Context())
		for _, topic := range topics {
			for _, p := range topic.Partitions {
				if len(p.ISR) < len(s.Nodes) {
					return fmt.Errorf("%+v", p)
				}
			}
		}
		return err
	})
}

// `cairn consume --share --exec` follows the leaders and the coordinator through kills.
func TestCommandSurvivesKills(t *testing.T) {
	s := startCairn(t, harness.Config{Nodes: 3, Remote: true})
	q, done := s.newQueue("jobs", 3), s.File("done", "")
	worker := harness.Spawn(t, "env", "-i", "HOME="+s.Dir, "PATH=/usr/bin:/bin", "DONE="+done, harness.Binary(t), "consume", "jobs",
		"--bootstrap", strings.Join(s.brokers, ","), "--share", "jobs", "--exec", `cat >>"$DONE"`)
	for i, node := range s.Nodes {
		s.Kill(node)
		values := numbered(fmt.Sprint(i, "."), 10)
		q.produce(values...)
		harness.Until(t, "the jobs", func() bool {
			text, err := os.ReadFile(done)
			harness.Must(t, err, harness.Expect(worker.Running(), "the worker has ended"))
			return !slices.ContainsFunc(values, func(v string) bool { return !strings.Contains(string(text), v) })
		})
		s.Start(node)
		s.awaitInSync()
	}
	q.awaitFinished()
	harness.Must(t, worker.Stop(worker.PID(), harness.Timeout))
	if out := s.CLI("group", "describe", "jobs"); !strings.Contains(out, "Empty, 0 members, lag 0") {
		t.Errorf("after the worker has stopped:\n%s", out)
	}
}

// Each of 100 workers gets records from a node in a cgroup of 64 MB.
func TestHundredWorkersInLittleMemory(t *testing.T) {
	const workers, partitions, recordsMin = 100, 4, 30_000
	if os.Getuid() != 0 {
		t.Skip("the memory limit needs root")
	}
	s := startCairn(t, harness.Config{MemoryBytes: 64e6})
	q, l, node := s.newQueue("jobs", partitions), newLedger(), s.Nodes[0]
	stopProducer := l.startProducer(q, partitions, 200, 1000)
	for id := 0; id < workers; id += 2 {
		l.startWorker(q, id, kgo.FetchMaxWait(500*time.Millisecond))
		l.startWorker(q, id+1, kgo.FetchMaxWait(500*time.Millisecond), kgo.ShareMaxRecords(5), kgo.ShareMaxRecordsStrict())
	}
	var peak int64
	harness.Eventually(t, "work for all workers", func() error {
		harness.Must(t, harness.Expect(node.Running() && node.OOMKills() == 0, "the node has ended"))
		peak = max(peak, node.AnonymousBytes())
		records, busy := l.progress()
		return harness.Expect(busy == workers && records >= recordsMin, "%d workers have accepted %d records", busy, records)
	})
	stopProducer()
	l.verify(q)
	t.Logf("the node used %.1f MB of anonymous memory, and %v of CPU time", float64(peak)/1e6, node.CPUTime())
}
