package logdirs

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

func TestFullDirectoryIsReportedUntilItHasSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reports atomic.Int32
		mem := vfs.NewMem()
		running, stop := context.WithCancel(t.Context())
		set, _ := open(t, mem, Deps{Running: running, OnSpace: func() { reports.Add(1) }})
		expect := func(when string, want int32) {
			time.Sleep(3 * fullTime)
			synctest.Wait()
			if got := reports.Swap(0); got != want {
				t.Errorf("%s: %d reports in three intervals, want %d", when, got, want)
			}
		}
		dir, now := set.Opened()[0], set.deps.Runtime.Clock().(*clock.Virtual)
		log, _ := dir.Create(seglog.TopicPartition{Topic: "t"}, seglog.ID{1}, seglog.DefaultConfig())
		b := batch.NewBuilder(batch.Options{})
		b.Append(1, nil, nil)
		record, _ := b.Build(nil)
		mem.SetCapacity(1, 4096)
		if _, err := log.Append(now.Now(), record); !errors.Is(err, seglog.ErrFull) {
			t.Fatal(err)
		}
		time.Sleep(fullTime + 1) // the append has started several timers
		reports.Store(0)
		mem.SetCapacity(1, 0)
		expect("just after a refused append", 3)
		now.Advance(time.Minute)
		expect("with space", 1)
		set.fullSoon()
		stop()
		expect("after the stop", 0)
	})
}
