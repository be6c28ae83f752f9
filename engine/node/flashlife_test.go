package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker"
	"cairn/engine/control/doctor"
	"cairn/engine/control/hostmon"
	"cairn/platform/clock"
	"cairn/platform/host"
	"cairn/platform/host/specimen"
)

const lifeSetting = "cairn.flash.life.years"

// Settings: cairn.flash.life.years, cairn.commit.interval.max.ms.
func TestTargetLifeChoosesTheCommitInterval(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t.TempDir())
		cfg.Kafka.Settings[lifeSetting] = "5"
		n := open(t, cfg)
		defer closeNode(t, n)
		c := kafkaClient(t, n, kgo.ProducerLinger(0))
		stats := func() hostmon.JournalStats { return broker.JournalStats(n.broker, n.broker.LogDirs()[0]) }
		wantInterval := func(want time.Duration) {
			t.Helper()
			eventually(t, fmt.Sprint("the interval is ", want), func() bool { return stats().Interval == want })
		}
		alter := func(op kadm.IncrementalOp, name, value string) {
			t.Helper()
			altered, err := kadm.NewClient(c).AlterBrokerConfigs(inTime(t), []kadm.AlterConfig{{Op: op, Name: name, Value: &value}})
			if err != nil || altered[0].Err != nil {
				t.Fatal(err, altered)
			}
		}

		// A virtual day of 100 commits a second, whatever the interval.
		tree, now, commits := specimen.Tree(t, "raspberry-pi-4-sd"), clock.NewVirtual(time.Now()), int64(0)
		deps := n.hostDeps()
		deps.Host, deps.Clock = host.Root(tree), now
		deps.JournalStats = func(string) hostmon.JournalStats {
			return hostmon.JournalStats{Commits: commits, Entries: commits, Bytes: commits * 170, Written: commits * 4096, Interval: stats().Interval}
		}
		n.host = hostmon.New(deps)
		if err := n.openReports(); err != nil {
			t.Fatal(err)
		}
		for range 25 {
			commits += 3600 * 100
			if err := os.WriteFile(filepath.Join(tree, "sys/block/mmcblk0/stat"), fmt.Appendf(nil, "0 0 0 0 0 0 %d 0 0 0 0", commits*4096/512), 0o644); err != nil {
				t.Fatal(err)
			}
			now.Advance(time.Hour)
			n.host.Poll()
		}
		wantInterval(100 * time.Millisecond)
		const missed = "mmcblk0 cannot meet " + lifeSetting + "=5"
		if !diagnosed(n, doctor.Note, missed) || diagnosed(n, doctor.Note, "set the broker setting cairn.commit.interval.ms") {
			t.Errorf("want a missed target, and no advice that overrides it: %v", doctor.Diagnose(n.health.Facts()))
		}
		var metrics strings.Builder
		n.host.WriteMetrics(&metrics)
		for _, want := range []string{`cairn_disk_life_target_missed{disk="mmcblk0"} 1`, "cairn_disk_write_budget_bytes_per_day{", `topics"} 0.1`} {
			if !strings.Contains(metrics.String(), want) {
				t.Errorf("the metrics lack %s:\n%s", want, &metrics)
			}
		}
		for ctx := inTime(t); stats().Backoffs == 0; time.Sleep(time.Millisecond) {
			if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
				t.Fatalf("the journal has not backed off for a synchronous producer: %v", err)
			}
		}

		// These changes apply without a further sample.
		alter(kadm.SetConfig, "cairn.commit.interval.max.ms", "40")
		wantInterval(40 * time.Millisecond)
		alter(kadm.SetConfig, "cairn.commit.interval.ms", "0")
		wantInterval(0)
		alter(kadm.SetConfig, "cairn.commit.interval.ms", "7")
		wantInterval(7 * time.Millisecond)
		alter(kadm.DeleteConfig, "cairn.commit.interval.ms", "")
		wantInterval(40 * time.Millisecond)
		alter(kadm.SetConfig, lifeSetting, "0")
		wantInterval(0)
		eventually(t, "the finding ends", func() bool { return !diagnosed(n, doctor.Note, missed) })
	})
}

func TestOnlyNewClustersOnCardsGetATargetLife(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		machine, configured      string
		image, existing, ignored bool
		want                     int
	}{
		"SD card":       {machine: "raspberry-pi-4-sd", image: true, want: 5},
		"eMMC":          {machine: "mini-pc-emmc", image: true, want: 5},
		"NVMe":          {machine: "raspberry-pi-5-nvme", image: true},
		"package":       {machine: "raspberry-pi-4-sd"},
		"existing":      {machine: "raspberry-pi-4-sd", image: true, existing: true},
		"turned off":    {machine: "raspberry-pi-4-sd", image: true, configured: "0"},
		"rotating disk": {machine: "pc-rotating-1gb", configured: "3", want: 3, ignored: true},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, deps := testConfig(t.TempDir()), testDeps()
			if tc.configured != "" {
				cfg.Kafka.Settings[lifeSetting] = tc.configured
			}
			if tc.existing {
				closeNode(t, open(t, cfg))
			}
			deps.Host, deps.Image = host.Root(specimen.Tree(t, tc.machine)), tc.image
			n, err := Open(cfg, deps)
			if err != nil {
				t.Fatal(err)
			}
			defer closeNode(t, n)
			if err := kafkaClient(t, n).ProduceSync(inTime(t), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			got, ignored := broker.LifeTarget(n.broker).Years, diagnosed(n, doctor.Note, lifeSetting+" has no effect")
			if got != tc.want || ignored != tc.ignored {
				t.Errorf("the target is %d years, want %d; reported as ignored: %v", got, tc.want, ignored)
			}
		})
	}
}
