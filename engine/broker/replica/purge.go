package replica

import (
	"fmt"
	"sync/atomic"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/seglog"
)

// purges is what compaction has purged from a replica's log: see partition.Purges. The shard writes
// it, and fetches read it. Nothing of it is stored: a compacted log that is opened counts as purged
// up to its end.
type purges struct {
	end atomic.Int64
	// sequence rises before and after each purge, so it is odd during one.
	sequence atomic.Int64
	// copied is set when a follower fetches from where a purge could overtake it.
	copied atomic.Bool
	old    oldFollowers
}

func (p *purges) open(log *seglog.Log, cfg *Config) {
	if cfg.Compact || log.Cleaned() > 0 {
		p.end.Store(log.View().EndOffset())
	}
}

func (p *purges) raise(end int64) { p.end.Store(max(p.end.Load(), end)) }

// replace puts a compacted segment in place. It lacks tombstones or markers below end, if end is
// not 0.
func (p *purges) replace(log *seglog.Log, w *seglog.Rewrite, end int64) error {
	if end > 0 {
		p.raise(end)
		p.sequence.Add(1)
		defer p.sequence.Add(1)
	}
	return log.Replace(w)
}

// ReplacePurged is Replace for a segment from which tombstones or markers below end were removed;
// end is 0 if none was.
func (r *Replica) ReplacePurged(w *seglog.Rewrite, end int64, done func(error)) {
	r.shard.box.Post(message{kind: msgReplace, replica: r, rewrite: w, offset: end, closed: done})
}

// BeingCopied reports whether, since the last call, a follower has fetched from the compacted part
// of the log. A purge would make that follower begin again.
func (r *Replica) BeingCopied() bool { return r.purges.copied.Swap(false) }

// readForFollower reads up to the log's end, and says what was purged from the records read.
func (v *View) readForFollower(offset int64, bytesMax int, atLeastOne bool) (seglog.Span, partition.Purges, error) {
	if v.purges == nil {
		span, err := v.Log.ReadVerified(seglog.Replica, offset, bytesMax, v.End, atLeastOne)
		return span, partition.Purges{}, err
	}
	before := v.purges.sequence.Load()
	span, err := v.Log.ReadVerified(seglog.Replica, offset, bytesMax, v.End, atLeastOne)
	p := partition.Purges{Known: true, End: v.purges.end.Load(), Generation: before / 2}
	if before%2 == 1 || v.purges.sequence.Load() != before {
		p.Generation = -1
	}
	if offset < min(v.HighWatermark, max(p.End, v.Log.Cleaned())) {
		v.purges.copied.Store(true)
	}
	if span.Length == 0 || !v.Config.Compact && p == (partition.Purges{Known: true}) {
		p = partition.Purges{} // nothing to tell
	}
	return span, p, err
}

// mayFollowGap reports whether compaction can explain a gap before a batch. If not, its base offset,
// which no CRC covers, is damaged. Only acknowledged records are compacted. After a restart the
// leader's high watermark may be too low, but Purges.End is not; older builds do not send that.
func (c *CopyRequest) mayFollowGap(h *batch.Header, compacted bool) bool {
	return h.BaseOffset <= max(c.HighWatermark, c.Purges.End) || compacted && !c.Purges.Known
}

// checkLineage refuses batches that would leave the log with records whose tombstone or marker it
// never gets. The batches were verified. replaces says that they take the place of the whole log.
func (s *shard) checkLineage(r *Replica, c *CopyRequest, batches []byte, replaces bool) error {
	o := &r.own
	if s.cfg.bugs[IgnorePurges] {
		return nil
	}
	purged, err := o.lineage.Check(partition.Copy{
		End: o.state.End(), Empty: replaces || o.state.Start() == o.state.End() && o.state.Producers.FirstUnstable() < 0,
		Compacted: o.config.Compact, Batches: batches, Epoch: c.Asked.Epoch, Purges: c.Purges,
	})
	if err != nil {
		return s.outdated(r, err)
	}
	r.purges.raise(purged)
	return nil
}

// outdated asks for the replica to be copied again, and leaves its log as it is.
func (s *shard) outdated(r *Replica, cause error) error {
	if s.deps.Outdated != nil {
		s.deps.Outdated(r)
	}
	return fmt.Errorf("copy %v at offset %d: %w", r.tp, r.own.state.End(), cause)
}
