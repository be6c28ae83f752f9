package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker/scrub"
	"cairn/engine/control/doctor"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// writeSingly makes topic t with one partition, and writes each of n records in a batch of its own.
func writeSingly(t *testing.T, c *kgo.Client, replicas int16, n int) {
	t.Helper()
	if _, err := kadm.NewClient(c).CreateTopic(inTime(t), 1, replicas, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		produce(t, c, "t", i, 1)
	}
}

// garbleRecord damages the value of the record at an offset of t-0.
func garbleRecord(t *testing.T, data string, offset int64) {
	t.Helper()
	segments, _ := filepath.Glob(filepath.Join(data, "topics", "t-0", "*.log")) // a truncation starts a new one
	for _, name := range segments {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for s := batch.Scan(b); s.Next(); {
			if s.Header().BaseOffset == offset {
				if err := vfs.FlipBit(vfs.OS(), name, int64(s.Position()+s.Header().Size()-2), 0); err != nil {
					t.Fatal(err)
				}
				return
			}
		}
	}
	t.Fatalf("no batch at offset %d", offset)
}

// scrubbed runs a requested pass on one node, and returns its status afterwards.
func scrubbed(t *testing.T, n *Node, request scrub.Request) scrub.Status {
	t.Helper()
	if err := n.scrub.Start(request); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the scrub ends", func() bool { return !n.scrub.Status().Requested })
	return n.scrub.Status()
}

func problems(n *Node) (text string) {
	for _, f := range doctor.Diagnose(n.health.Facts()) {
		if f.Grade == doctor.Bad {
			text += f.Text + "\n"
		}
	}
	return text
}

func fromStart() kgo.Opt {
	return kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().AtStart()}})
}

// A consumer's fetch finds damage on the leader. Another replica leads, the consumer gets every
// record, and the replica is repaired without a scrub.
func TestFetchFindsDamageAndLeadershipMoves(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := threeBrokersWith(t, func(uint64) map[string]string { return map[string]string{"log.retention.check.interval.ms": "100"} })
		writeSingly(t, s.kafka(), 3, 20)
		s.whole("t")
		state := func() (leader uint64, epoch int32) {
			p := s.nodes[1].broker.Catalog().Topic("t").Partitions[0]
			return uint64(p.Leader), p.LeaderEpoch
		}
		leader, epoch := state()
		r, err := s.nodes[leader].broker.Components(t).Topics.Lookup("t", 0)
		if err != nil {
			t.Fatal(err)
		}
		// The fetch of a slow follower may have verified them.
		s.eventually("the records are neither recent nor verified", func() bool {
			log := r.View().Log
			return log.RecentFrom() == 20 && !log.Verified(0, 0)
		})
		garbleRecord(t, s.configs[leader].Data, 7)
		consumeAll(t, s.kafka(fromStart()), 20)
		s.eventually("the replica is repaired", func() bool { return slices.ContainsFunc(s.nodes[leader].scrub.Status().Damage, damage.Report.Repaired) })
		s.whole("t")
		if _, now := state(); now <= epoch {
			t.Errorf("the leader epoch is still %d", now)
		}
		produce(t, s.kafka(), "t", 20, 1)
	})
}

// Another reader finds damage just after a scrub has started. The scrub waits for that repair.
func TestScrubVerifiesAPartitionThatIsBeingRepaired(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := threeBrokersWith(t, func(uint64) map[string]string { return nil })
	writeSingly(t, s.kafka(), 3, 20)
	n, cause := s.nodes[1], &seglog.CorruptionError{File: "t-0/00000000000000000000.index", Err: seglog.ErrCorrupt}
	logs := n.broker.Components(t).Topics
	for delay := 100 * time.Microsecond; delay < 100*time.Millisecond; delay += delay / 2 {
		s.whole("t")
		report := time.AfterFunc(delay, func() { logs.Corrupt(seglog.TopicPartition{Topic: "t"}, cause) })
		status := scrubbed(t, n, scrub.Request{Topic: "t"})
		if report.Stop(); status.Skipped > 0 {
			t.Fatalf("damage reported after %v: %+v", delay, status)
		}
	}
}

// Two replicas are damaged in the same batch while the third is off. They serve the rest, say what
// they wait for, and are repaired when it is back.
func TestRepairWaitsForTheOnlyGoodCopy(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	// A follower that truncates reads on from the last index entry, and waits if it meets the damage.
	s := threeBrokersWith(t, func(uint64) map[string]string { return map[string]string{"log.index.interval.bytes": "100"} })
	writeSingly(t, s.kafka(), 3, 20)
	s.whole("t")
	closeNode(t, s.nodes[3])
	delete(s.nodes, 3)
	for id := range s.nodes {
		garbleRecord(t, s.configs[id].Data, 7)
	}
	for _, n := range s.nodes {
		if status := scrubbed(t, n, scrub.Request{}); status.Skipped != 1 || len(status.Damage) != 1 || status.Damage[0].State != damage.Waiting {
			t.Fatalf("%+v", status)
		}
	}
	if reported := problems(s.nodes[1]); !strings.Contains(reported, "node 2: corruption in partition t-0") || !strings.Contains(reported, "offset 7; node 3 may have one") {
		t.Errorf("the doctor says %q", reported)
	}
	produce(t, s.kafka(), "t", 20, 1)
	s.open(3)
	s.ready(3)
	s.eventually("nothing is corrupt", func() bool { return !strings.Contains(problems(s.nodes[1]), "corrupt") })
	s.whole("t")
	consumeAll(t, s.kafka(fromStart()), 21)
}

// After a crash, nothing on a follower contradicts the leader epoch of its last batch.
func TestFollowerWithFlippedEpochCatchesUp(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := threeBrokers(t)
	writeSingly(t, s.kafka(), 3, 3)
	s.whole("t")
	closeNode(t, s.nodes[3])
	delete(s.nodes, 3)
	dir := filepath.Join(s.configs[3].Data, "topics")
	segment := filepath.Join(dir, "t-0", "00000000000000000000.log")
	info, err := os.Stat(segment)
	if err == nil {
		err = errors.Join(os.Remove(dir+"/.kafka_cleanshutdown"), os.Remove(dir+"/recovery-point-offset-checkpoint"),
			vfs.FlipBit(vfs.OS(), segment, info.Size()/3*2+13, 0))
	}
	if err != nil {
		t.Fatal(err)
	}
	produce(t, s.kafka(), "t", 3, 1)
	s.open(3)
	s.ready(3)
	s.whole("t")
	if found := s.nodes[3].scrub.Status().Damage; len(found) != 1 || !found[0].Repaired() {
		t.Errorf("%+v", found)
	}
}

// A single node gives up a damaged batch, serves the rest, and reports the loss until it is accepted.
func TestLossIsReportedUntilAccepted(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t.TempDir())
	n := open(t, cfg)
	defer func() { closeNode(t, n) }()
	writeSingly(t, kafkaClient(t, n), 1, 20)
	closeNode(t, n)
	garbleRecord(t, cfg.Data, 7)
	n = open(t, cfg)
	consumeAll(t, kafkaClient(t, n, fromStart(), kgo.MetadataMinAge(50*time.Millisecond)), 19)
	produce(t, kafkaClient(t, n), "t", 20, 1)
	closeNode(t, n)
	n = open(t, cfg)
	if reported := problems(n); !strings.Contains(reported, "partition t-0") || !strings.Contains(reported, "lost offset 7.") || !strings.Contains(reported, "cairn scrub --accept-loss t") {
		t.Fatalf("the doctor says %q", reported)
	}
	if status := scrubbed(t, n, scrub.Request{Topic: "t", AcceptLoss: true}); len(status.Accepted) != 1 || len(status.Damage) != 0 {
		t.Fatalf("%+v", status)
	}
	closeNode(t, n)
	n = open(t, cfg)
	if reported := problems(n); strings.Contains(reported, "t-0") {
		t.Errorf("the doctor says %q", reported)
	}
}

// The scrub runs by itself at its interval, keeps to its rate, and resumes after a restart.
//
// Settings: cairn.scrub.interval.ms, cairn.scrub.bytes.per.second.
func TestScheduledScrubResumes(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const segments, segmentBytes = 4, 1 << 20
	cfg := testConfig(t.TempDir())
	n := open(t, cfg)
	defer func() { closeNode(t, n) }()
	c := kafkaClient(t, n, kgo.ProducerBatchCompression(kgo.NoCompression()))
	if _, err := kadm.NewClient(c).CreateTopic(inTime(t), 1, 1, map[string]*string{"segment.bytes": kadm.StringPtr(fmt.Sprint(segmentBytes))}, "t"); err != nil {
		t.Fatal(err)
	}
	for range segments * 10 {
		if err := c.ProduceSync(inTime(t), &kgo.Record{Topic: "t", Value: make([]byte, 100<<10)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	closeNode(t, n)
	cfg.Kafka.Settings["cairn.scrub.interval.ms"], cfg.Kafka.Settings["cairn.scrub.bytes.per.second"] = "1000", fmt.Sprint(segmentBytes)
	began := time.Now()
	n = open(t, cfg)
	eventually(t, "a segment is verified", func() bool { return n.scrub.Status().Bytes > 3*segmentBytes/2 })
	if took := time.Since(began); took < 2*time.Second {
		t.Errorf("the interval and one and a half segments took %v", took)
	}
	closeNode(t, n)
	cfg.Kafka.Settings["cairn.scrub.bytes.per.second"] = "1000000000"
	n = open(t, cfg)
	var status scrub.Status
	eventually(t, "the pass ends", func() bool { status = n.scrub.Status(); return !status.Completed.IsZero() })
	if status.Bytes > (segments-1)*segmentBytes {
		t.Errorf("%d bytes were verified after the restart", status.Bytes)
	}
}

func TestScrubRefusesBadRequests(t *testing.T) {
	t.Parallel()
	n := open(t, testConfig(t.TempDir()))
	defer closeNode(t, n)
	for _, request := range []scrub.Request{{Topic: "none"}, {AcceptLoss: true}} {
		if _, err := n.scrub.StartAll(request); err == nil {
			t.Errorf("%+v is accepted", request)
		}
	}
}
