package ensemble

import (
	"errors"
	"fmt"
	"time"

	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
)

const (
	// Free disk space is checked again after spaceCheckInterval, or after spaceCheckBytes of
	// proposals.
	spaceCheckInterval = 100 * time.Millisecond
	spaceCheckBytes    = 1 << 20
	// noSpaceRetryInterval is the delay before retrying a flush that failed on a full disk.
	noSpaceRetryInterval = 250 * time.Millisecond
	// smallWriteBytes is the largest client write that is accepted while disk space is low, so that
	// clients' locks and leader elections keep working.
	smallWriteBytes = 4 << 10
)

// Space describes the space on the device that holds the ensemble's directory, in bytes.
type Space struct {
	// Free is the device's free space. Needed is the space required for the next snapshot and for
	// the log until then.
	Free, Needed int64
	// Held is the configured size of the log's ballast: disk space that is reserved in advance, and
	// released for the log to use when the disk fills up. Lacks is how much of the ballast has been
	// released.
	Held, Lacks int64
	// Waits is true if log writes are blocked because the disk is full.
	Waits bool
}

// Short reports whether disk space is so low that client writes above 4 KiB are rejected.
func (s Space) Short() bool { return s.Free-s.Lacks < s.Needed }

// Out reports whether space is so low that all client writes that grow the tree are rejected.
func (s Space) Out() bool { return s.Short() && 2*s.Lacks > s.Held }

// diskSpace is the raft loop's cached measurement of the free space on its device.
type diskSpace struct {
	checkAt  time.Duration
	proposed int64 // bytes proposed since the last check
	space    Space
	logged   bool          // low space has been logged
	retryAt  time.Duration // when to retry a flush that failed on a full disk, or 0
	// waitsSince is when the log became blocked. It is valid while retryAt is set.
	waitsSince time.Duration
}

// Space measures the current space on the device.
func (e *Ensemble) Space() (Space, error) {
	u, err := e.deps.FS.Usage(e.cfg.Dir)
	if err != nil {
		return Space{}, fmt.Errorf("get the free space of the raft log's directory: %w", err)
	}
	status := e.status.Load()
	return Space{
		Free: int64(min(u.Free, 1<<62)), Needed: max(status.Snapshot.Bytes, status.DataSize+64*int64(status.Nodes)) + 2*int64(e.cfg.Limits.LogSegmentBytes),
		Held: e.cfg.Limits.BallastBytes, Lacks: e.log.BallastLacks(), Waits: e.logWaits.Load(),
	}, nil
}

// measureSpace registers the low-space gauge. Its value is 1 if large client writes are rejected, 2
// if all writes that grow the tree are rejected, and 3 if the log is blocked.
func (e *Ensemble) measureSpace() {
	e.deps.Observer.Metrics.Gauge("cairn_ensemble_short_of_space", func() float64 {
		switch s, err := e.Space(); {
		case err != nil:
			return 0
		case s.Waits:
			return 3
		case s.Out():
			return 2
		case s.Short():
			return 1
		}
		return 0
	})
}

// checkSpace returns an error if the device has too little space for a write. Internal writes, and
// small writes that do not grow the tree, are always allowed: deleting znodes and closing sessions
// is how space is reclaimed.
func (w *writes) checkSpace(entry *znode.Entry, grows int64) error {
	r := &w.disk.device
	bytes := int64(entrySize(entry))
	r.proposed += bytes
	if w.now.Mono >= r.checkAt || r.proposed >= spaceCheckBytes {
		w.refreshSpace()
	}
	if entry.Flags&znode.FlagInternal != 0 || !r.space.Short() || bytes <= smallWriteBytes && !r.space.Out() || grows == 0 && bytes <= smallWriteBytes {
		return nil
	}
	return fmt.Errorf("not enough disk space: %d bytes free, %d needed: %w", r.space.Free, r.space.Needed+r.space.Lacks, ErrTreeFull)
}

func (w *writes) refreshSpace() {
	r, log := &w.disk.device, w.e.deps.Observer.Log
	space, err := w.e.Space()
	if r.checkAt, r.proposed = w.now.Mono+spaceCheckInterval, 0; err != nil {
		return // a real disk failure will surface in the log's next write
	}
	r.space = space
	switch short := space.Short(); {
	case short && !r.logged:
		log.Error("the disk is nearly full, so large ZooKeeper writes are rejected; delete znodes or topics, or free up disk space",
			"directory", w.e.cfg.Dir, "free_bytes", space.Free, "needed_bytes", space.Needed+space.Lacks)
	case !short && r.logged:
		log.Info("disk space is available again; accepting all ZooKeeper writes", "directory", w.e.cfg.Dir, "free_bytes", space.Free)
	}
	r.logged = space.Short()
}

// awaitSpace reports whether a log flush failed because the disk is full. If so, it schedules a
// retry, and makes the raft responses that waited for the failed flush wait for the retry.
func (o *owner) awaitSpace(err error) bool {
	if !errors.Is(err, raftlog.ErrNoSpace) {
		if o.disk.device.retryAt != 0 && err == nil {
			o.disk.device.retryAt = 0
			o.e.logWaits.Store(false)
			o.e.leftBehind.Store(false)
			o.e.deps.Observer.Log.Info("disk space is available again; the raft log has resumed writing", "directory", o.e.cfg.Dir)
		}
		return false
	}
	if o.disk.device.retryAt == 0 {
		o.e.logWaits.Store(true)
		o.disk.device.waitsSince = o.now.Mono
		o.e.deps.Observer.Log.Error("the disk is full; writes are blocked until there is space for the raft log", "directory", o.e.cfg.Dir, "error", err)
	}
	o.disk.device.retryAt = o.now.Mono + noSpaceRetryInterval
	waits := append(o.flushes.inFlight, o.flushes.unflushed...)
	o.flushes.inFlight, o.flushes.unflushed, o.flushes.unsynced = o.flushes.unflushed[:0:0], waits, true
	o.yieldWhileFull()
	return true
}

// yieldWhileFull gives up leadership while this node's disk is full. A node with a full disk cannot
// append entries, so it cannot apply them either, even if the other nodes have committed them. If
// the other nodes make progress without this node, yieldWhileFull disconnects its clients so that
// they reconnect elsewhere. Otherwise the clients stay connected and can still read.
func (o *owner) yieldWhileFull() {
	if len(o.elections.leaving.done) == 0 {
		o.elections.resign(func() {})
	}
	behind := !o.raft.Leads() && o.node.BasicStatus().HardState.GetCommit() > o.applied
	if !behind || o.now.Mono-o.disk.device.waitsSince < o.e.cfg.LeaderlessMax {
		return
	}
	o.e.leftBehind.Store(true)
	if o.e.serving.Load() {
		o.e.deps.Observer.Log.Error("disconnecting clients: the disk is full, and this node has fallen behind the cluster", "directory", o.e.cfg.Dir)
		o.stopServing(errors.Join(ErrNoQuorum, raftlog.ErrNoSpace))
	}
}

// snapshotSpaceInterval is how often free space is checked after a snapshot failed on a full disk.
const snapshotSpaceInterval = 10 * time.Second

// hasSpace reports whether there is now enough space to retry a snapshot that failed on a full
// disk. It returns false if no snapshot has failed that way.
func (s *snapshots) hasSpace() bool {
	if s.spaceCheckAt == 0 || s.now.Mono < s.spaceCheckAt {
		return false
	}
	s.spaceCheckAt = s.now.Mono + snapshotSpaceInterval
	space, err := s.e.Space()
	return err == nil && !space.Short()
}

// compactAt returns the number of log bytes after which a snapshot is due. The number is lower when
// disk space is low, because a snapshot allows old segments to be deleted.
func (s *snapshots) compactAt() int64 {
	limits := &s.e.cfg.Limits
	if s.log.BallastLacks() == 0 {
		return limits.SnapshotLogBytes
	}
	return min(limits.SnapshotLogBytes, max(int64(limits.LogSegmentBytes), s.last.Bytes/8))
}
