package topics

import (
	"strings"
	"testing"
	"time"

	"cairn/platform/vfs"
)

// A compaction of several steps rests between them while the machine is hot.
func TestAHotMachineCompactsSlowly(t *testing.T) {
	took := map[bool]time.Duration{}
	for _, hot := range []bool{false, true} {
		g := started(t, vfs.NewMem(), 35)
		g.care.Cool.Store(hot)
		g.feed(append(g.topic("t", id(1), 0), g.configured(map[string]string{"segment.bytes": "4194304"}))...)
		r := g.leads("t", id(1))
		value := strings.Repeat("v", 512<<10)
		for range 40 {
			g.put(r, value, "a")
		}
		g.feed(g.configured(map[string]string{"segment.bytes": "4194304", "cleanup.policy": "compact"}))
		read := g.topicsMetrics.Counter("cairn_log_compaction_read_bytes_total")
		g.until("the first step is done", func() bool { return read.Get() > 0 })
		from := g.sched.Clock().Now().Mono
		g.until("the compaction is over", func() bool { return r.View().Log.Cleaned() > 0 })
		took[hot] = g.sched.Clock().Now().Mono - from
		g.close()
	}
	if took[true] < 3*took[false] || took[true] > 6*took[false] {
		t.Errorf("it took %v while hot, and %v otherwise", took[true], took[false])
	}
}

// A new log is checkpointed within seconds. After that, high watermarks are written once a minute,
// unless the flash storage is worn.
func TestWornFlashIsSpared(t *testing.T) {
	for spare, want := range map[bool]uint64{false: 3, true: 1} {
		g := started(t, vfs.NewMem(), 36)
		g.care.Spare.Store(spare)
		g.feed(g.topic("t", id(1), 0)...)
		r := g.leads("t", id(1))
		checkpoints := g.files.Metrics.Counter("cairn_log_checkpoints_total", "dir", "/data")
		before := checkpoints.Get()
		for range 150 {
			g.put(r, "v", "a") // a second each
		}
		if n := checkpoints.Get() - before; n != want {
			t.Errorf("flash is spared: %v; %d checkpoints in 150 s, want %d", spare, n, want)
		}
		g.close()
	}
}
