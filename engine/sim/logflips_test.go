package sim

import (
	"encoding/binary"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// logFlips inverts bits in any file of the Kafka log directories, while nodes run and while they are
// down, and has the nodes scrub every few seconds. Several replicas of a partition may be damaged at
// once, but each batch on one node only, so a good copy always exists.
type logFlips struct {
	f   *faults
	hit map[string]bool // batches by partition and offset, other files by node and name
	// epochs holds the keys of the batches whose leader epoch was hit.
	epochs map[string]bool
	// uncompared holds the partitions whose leader was elected without a comparison of logs. Their
	// followers must report records that they truncate, even if those were never acknowledged.
	uncompared map[string]bool
}

// flipsLogs says whether a run has this fault: half of the seeds do.
func (c *config) flipsLogs() bool {
	return c.brokers && c.seed%2 == 0 && !c.power && !c.journal && !c.ordinary && !c.calm && c.bug == nil
}

func (l *logFlips) start(f *faults) {
	if f.w.cfg.flipsLogs() {
		l.f, l.hit, l.epochs, l.uncompared = f, map[string]bool{}, map[string]bool{}, map[string]bool{}
		l.schedule()
	}
}

func (l *logFlips) schedule() {
	l.f.w.sched.After(l.f.duration(time.Second), "flip", func() {
		if !l.f.ended {
			l.flip()
			l.schedule()
		}
	})
}

func (l *logFlips) flip() {
	w, r := l.f.w, l.f.w.rand()
	b := w.nodes[w.ids[r.IntN(len(w.ids))]]
	files, _ := vfs.Files(b.mem, topicsDir) // none before the first start
	segment := r.IntN(2) == 0
	files = slices.DeleteFunc(files, func(f vfs.Info) bool { return f.Size == 0 || segment != strings.Contains(path.Base(f.Name), ".log") })
	if len(files) == 0 {
		return
	}
	file := files[r.IntN(len(files))]
	position, key := r.Int64N(file.Size), string(rune('0'+b.id))+file.Name
	cached, bits := false, uint(8)
	if segment {
		// In some seeds, hit the low bits of the last batch's leader epoch. No later batch can
		// contradict that epoch, and the wrong value is often plausible.
		lastEpoch := w.cfg.seed%8 == 6
		if lastEpoch {
			file = newestSegment(files, path.Dir(file.Name))
			position, bits = file.Size-1, 3
		}
		var ok bool
		if position, key, cached, ok = l.inBatch(b, file, position, lastEpoch); !ok {
			return
		}
	}
	if l.hit[key] || cached && b.stopping {
		return
	}
	l.hit[key] = true
	l.f.count("log file flipped", b.id, file.Name, position)
	if err := b.mem.FlipBit(file.Name, position, r.UintN(bits)); err != nil {
		w.failf("%v", err)
	}
	if b.proc != nil && !b.stopping && (cached || r.IntN(6) == 0) {
		b.kill()
		w.restart(b)
	}
}

func newestSegment(segments []vfs.Info, dir string) (newest vfs.Info) {
	for _, f := range segments {
		if path.Dir(f.Name) == dir && f.Name > newest.Name {
			newest = f
		}
	}
	return newest
}

// inBatch picks a byte of the batch at a position: the low byte of its leader epoch if epoch is set,
// and otherwise often one outside the CRC. The batch must be acknowledged, and another running node
// must have it. cached says that the node has just written or verified it, and serves it from the
// page cache: a flip on the device shows only after a restart.
func (l *logFlips) inBatch(b *nodeID, file vfs.Info, position int64, epoch bool) (at int64, key string, cached, ok bool) {
	content, err := vfs.ReadFile(b.mem, file.Name, 1<<30)
	s := batch.Scan(content)
	for ok = err == nil && s.Next(); ok && int64(s.Position()+s.Header().Size()) <= position; {
		ok = s.Next()
	}
	if !ok || batch.VerifyCRC(s.Bytes()) != nil || path.Ext(file.Name) != ".log" {
		return 0, "", false, false
	}
	h, partition, copied := s.Header(), path.Base(path.Dir(file.Name)), false
	offsetCached := false
	for _, id := range l.f.w.ids {
		if other := l.f.w.nodes[id]; other.proc != nil && other.proc.Replicas != nil {
			other.proc.Replicas(func(r *replica.Replica) {
				switch v := r.View(); {
				case r.TopicPartition().String() != partition:
				case other == b:
					cached = h.LastOffset() >= v.Log.RecentFrom() || v.Leader && v.Log.Verified(h.BaseOffset, position)
					offsetCached = v.Log.BaseOffsetsVerified(h.BaseOffset)
				case v.HighWatermark > h.LastOffset() && v.Log.EpochFor(h.LastOffset()) == h.LeaderEpoch:
					copied = true
				}
			})
		}
	}
	if r := l.f.w.rand(); epoch {
		position = int64(s.Position()) + epochPosition + 3
	} else if r.IntN(3) == 0 {
		position = int64(s.Position()) + r.Int64N(batch.ChecksumStart)
	}
	key = batchKey(partition, h.BaseOffset)
	cached = cached || offsetCached && position-int64(s.Position()) < baseOffsetSize
	if in := position - int64(s.Position()); copied && !l.hit[key] && in >= epochPosition && in < epochPosition+4 {
		l.epochs[key] = true
	}
	return position, key, cached, copied
}

// baseOffsetSize is the length of the base offset, with which a batch starts.
const baseOffsetSize = 8

// epochPosition is the position of the four bytes of the leader epoch in a batch.
const epochPosition = 12

func batchKey(partition string, offset int64) string {
	return string(binary.AppendVarint([]byte(partition), offset))
}

// epochFlipped reports whether a bit has flipped in the leader epoch of the batch at an offset. Beyond
// the recovery point, the wrong epoch may be plausible. The replicas then seem to diverge at that
// batch, and a follower truncates its log there and fetches the records again.
func (l *logFlips) epochFlipped(p partitionName, offset int64) bool {
	return l.epochs[batchKey(p.String(), offset)]
}

// excuses reports whether the simulation's own look at a log has met a flipped bit.
func (l *logFlips) excuses(err error) bool {
	return l.f != nil && (errors.Is(err, seglog.ErrCorrupt) || errors.Is(err, seglog.ErrOutOfRange))
}

// elected notes whether the new leader of a partition was compared with another replica.
func (l *logFlips) elected(b *nodeID, p partitionName) {
	if t := b.proc.Catalog().Topic(p.topic); l.f != nil && t != nil {
		if u := t.Partition(p.partition).Unproven; u.Epoch != 0 && !u.Compared {
			l.uncompared[p.String()] = true
		}
	}
}

// unexplained reports whether a scrub's report about a partition is a failure.
func (l *logFlips) unexplained(r damage.Report) bool {
	setAside := r.Kind == damage.Diverged && r.State == damage.Lost && l.uncompared[r.Partition]
	return r.Partition != "" && !r.Repaired() && !setAside
}

// judge has all nodes scrub, and checks that nothing stays corrupt and nothing is reported lost. The
// records of all replicas are compared afterwards.
func (l *logFlips) judge() {
	if l.f == nil || l.f.w.failure != "" {
		return
	}
	w := l.f.w
	for _, id := range w.ids {
		if status := w.nodes[id].scrub(w); status.Skipped > 0 || slices.ContainsFunc(status.Damage, l.unexplained) {
			w.failf("node %d has corruption after a scrub: %+v", id, status)
		}
	}
	w.settle()
}

// scrub has the node verify and repair its partitions.
func (b *nodeID) scrub(w *world) (status damage.ScrubStatus) {
	if b.proc == nil {
		w.failf("node %d is down before its scrub", b.id)
		return status
	}
	scrubber := b.proc.Scrubber
	// A partition that did not open on a full disk is skipped until its next attempt.
	for range 10 {
		if !w.runUntil(quietMax, func() bool { return scrubber.Start(damage.ScrubRequest{}) == nil }) ||
			!w.runUntil(wholeMax, func() bool { return !scrubber.Status().Requested }) {
			w.failf("node %d does not finish a scrub: %+v", b.id, scrubber.Status())
			return status
		}
		if status = scrubber.Status(); status.Skipped == 0 {
			break
		}
		w.runUntil(2*time.Second, func() bool { return false })
	}
	return status
}
