package node

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker"
	"cairn/engine/control/doctor"
	"cairn/engine/control/hostmon"
	"cairn/platform/clock"
	"cairn/platform/host"
	"cairn/platform/host/specimen"
)

// The doctor suggests a commit interval for a card that many small commits wear out. The setting
// takes effect from the configuration, and again when it is changed at run time.
//
// Settings: cairn.commit.interval.ms.
func TestCommitIntervalIsSuggestedAndApplied(t *testing.T) {
	t.Parallel()
	const name = "cairn.commit.interval.ms"
	cfg := testConfig(t.TempDir())
	cfg.Kafka.Settings[name] = "10"
	n := open(t, cfg)
	defer closeNode(t, n)
	c := kafkaClient(t, n, kgo.ProducerLinger(0))
	stats := func() hostmon.JournalStats { return broker.JournalStats(n.broker, n.broker.LogDirs()[0]) }
	produce := func(records int) time.Duration {
		began := time.Now()
		for range records {
			if err := c.ProduceSync(inTime(t), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		return time.Since(began)
	}
	eventually(t, "the journal commits", func() bool { produce(1); return stats().Commits > 0 })
	if took := produce(6); took < 50*time.Millisecond {
		t.Errorf("6 commits took %v with an interval of 10 ms", took)
	}

	// A virtual day of 100 commits a second, each with one small batch.
	tree, now, hours := specimen.Tree(t, "raspberry-pi-4-sd"), clock.NewVirtual(time.Now()), int64(0)
	deps, sample := n.hostDeps(), stats()
	deps.Host, deps.Clock = host.Root(tree), now
	actual := deps.JournalStats
	deps.JournalStats = func(dir string) hostmon.JournalStats {
		if actual(dir) != sample {
			t.Errorf("the monitor gets %+v for %s, want %+v", actual(dir), dir, sample)
		}
		commits := hours * 3600 * 100
		return hostmon.JournalStats{Commits: commits, Entries: commits, Bytes: commits * 170, Written: commits * 4096}
	}
	n.host = hostmon.New(deps)
	if err := n.openReports(); err != nil {
		t.Fatal(err)
	}
	for ; hours <= 24; hours++ {
		stat := fmt.Sprintf("0 0 0 0 0 0 %d 0 0 0 0", hours*3600*100*(4096+170)/512)
		if err := os.WriteFile(filepath.Join(tree, "sys/block/mmcblk0/stat"), []byte(stat), 0o644); err != nil {
			t.Fatal(err)
		}
		n.host.Poll()
		now.Advance(time.Hour)
	}
	if !diagnosed(n, doctor.Note, "set the broker setting "+name+"=") {
		t.Errorf("no interval is suggested: %v", doctor.Diagnose(n.health.Facts()))
	}

	alter := func(value string) error {
		altered, err := kadm.NewClient(c).AlterBrokerConfigs(inTime(t), []kadm.AlterConfig{{Name: name, Value: kmsg.StringPtr(value)}})
		if err != nil {
			t.Fatal(err)
		}
		return altered[0].Err
	}
	if alter("1001") == nil {
		t.Error("an interval above the maximum is accepted")
	}
	if err := alter("150"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the new interval applies", func() bool { return produce(3) >= 300*time.Millisecond })
}
