package node

import (
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/feature"
	"cairn/engine/broker"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// An update that is on trial may roll back, so its node must not record the features of the update.
func TestFeaturesWaitForAnUpdateOnTrial(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s, kept := newServers(t, 3), make(chan struct{})
		s.open(1)
		s.open(2)
		deps := testDeps()
		deps.Listen, deps.UpdateKept = s.listen, kept
		updated, err := Open(s.configs[3], deps)
		if err != nil {
			t.Fatal(err)
		}
		s.nodes[3] = updated
		for id := range s.nodes {
			s.ready(id)
		}
		seen := func() feature.Node { return s.nodes[1].features.Nodes().Node(3) }
		s.eventually("node 3 has a record", func() bool { return seen().Record.Exists && seen().Trial })
		if got := seen().Objection(feature.Floor, feature.KnownNodes); got != feature.OnTrial {
			t.Fatalf("during the trial, the objection is %d: %+v", got, seen())
		}

		close(kept)
		s.eventually("node 3 records its features", func() bool { return seen().Record.Features == feature.All() && !seen().Trial })
	})
}

// After a crash, the machine may fall back to a release that refuses to start beside a live journal.
func TestJournalWaitsForAnUpdateOnTrial(t *testing.T) {
	t.Parallel()
	const partitions = 20
	cfg, kept := testConfig(t.TempDir()), make(chan struct{})
	cfg.Limits.Storage.JournalBytes, cfg.Kafka.Settings["num.partitions"] = 64<<10, strconv.Itoa(partitions)
	logs := filepath.Join(cfg.Data, broker.TopicsDir)
	live := func() bool {
		live, err := seglog.JournalLive(vfs.OS(), logs)
		if err != nil {
			t.Fatal(err)
		}
		return live
	}
	// run starts the node, and produces to every partition until done returns true.
	run := func(done func(rounds int) bool) {
		deps := testDeps()
		deps.UpdateKept = kept
		n, err := Open(cfg, deps)
		if err != nil {
			t.Fatal(err)
		}
		defer closeNode(t, n)
		client := kafkaClient(t, n, kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond), kgo.UnknownTopicRetries(-1))
		defer client.Close()
		for ctx, rounds := inTime(t), 0; !done(rounds); rounds++ {
			if produce(t, client, "readings", 0, 10*partitions); ctx.Err() != nil {
				t.Fatal("the journal does not start")
			}
		}
	}

	run(func(rounds int) bool {
		if files, _ := filepath.Glob(logs + "/commit-journal*"); len(files) > 0 || live() {
			t.Fatal("a version on trial has started the journal")
		}
		return rounds == 10
	})
	// seglog's tests cover a trial that ends while the node runs, which takes 10 s to be noticed.
	close(kept)
	run(func(int) bool { return live() })
	if live() {
		t.Error("the journal is still live after a clean stop, so an older image cannot start")
	}
}
