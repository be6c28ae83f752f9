package logdirs

import (
	"math"
	"slices"
	"time"

	"cairn/engine/broker/diskspace"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

const (
	// spaceInterval is how often the node measures the disk usage of its log directories.
	spaceInterval = time.Minute
	// spaceHysteresis is how far the disk usage must differ from the last reported value, in tenths
	// of the capacity, before a new value is reported. It prevents flapping.
	spaceHysteresis = 0.8
)

// MeasureSpace measures the disk usage of the log directories, and updates UsedTenths and
// Capacity.
func (set *Set) MeasureSpace() {
	var logs, available float64
	var capacity int64
	for _, dir := range set.Opened() {
		if u, err := dir.Usage(); err == nil {
			logs += float64(u.Logs)
			capacity += u.Capacity
			available += min(float64(u.Free), max(float64(u.Budget-u.Logs), 0))
		}
	}
	set.capacity.observe(capacity)
	used := 10.0
	if available > 0 {
		used = 10 * logs / (logs + available)
	}
	if math.Abs(used-float64(set.UsedTenths.Load())) > spaceHysteresis {
		set.UsedTenths.Store(int32(math.Round(used)))
	}
}

// fullTime is the delay before the cluster is told that a log directory is full or has free space
// again. Deleting segments may free space in the meantime.
const fullTime = 2 * time.Second

// fullSoon is called when a log directory fills up or has free space again. It reports the state to
// the cluster after the delay fullTime. If the directory is still full then, other brokers take
// over its partitions and stop waiting for its replicas.
//
// It repeats while a directory is full, since a follower then makes no append that would notice
// free space.
func (set *Set) fullSoon() {
	turn := set.fullChecks.Add(1)
	time.AfterFunc(fullTime, func() {
		if set.deps.Running.Err() != nil {
			return
		}
		if turn == set.fullChecks.Load() && slices.ContainsFunc(set.Opened(), set.full) {
			set.fullSoon()
		}
		set.deps.OnSpace()
	})
}

// full reports whether the cluster should treat a log directory as full.
func (set *Set) full(d *seglog.Dir) bool {
	return d.Full() || d.Refusals.Recent(set.deps.Runtime.Clock().Now().Mono)
}

// WatchSpace periodically reports changes in disk usage until the broker stops. The controller uses
// the reports to place new replicas on brokers with free space.
func (set *Set) WatchSpace() {
	time.AfterFunc(spaceInterval, func() {
		if set.deps.Running.Err() != nil {
			return
		}
		for _, d := range set.dirs {
			if vfs.Recoverable(set.deps.FS, d.err) && diskspace.Writable(set.deps.FS, d.path, set.cfg.Limits) {
				set.interrupted.Store(&d.err)
			}
		}
		set.MeasureSpace()
		set.deps.OnSpace()
		set.WatchSpace()
	})
}
