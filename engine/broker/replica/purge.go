package replica

import (
	"fmt"
	"sync/atomic"

	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

// purges tracks the offset below which compaction may have removed tombstones and transaction
// markers from a replica's log; see partition.Purges. The goroutine that owns the replica writes
// this state, and fetches read it. The offset is not persisted, so for a compacted log it starts at
// the log end offset when the log is opened.
type purges struct {
	end atomic.Int64
	// sequence is incremented before and after a segment is replaced by a compacted copy that lacks
	// tombstones or transaction markers. It is odd during the replacement, as in a seqlock.
	sequence atomic.Int64
	// copied is set when a follower fetches from the compacted part of the log. Removing tombstones
	// or transaction markers now could force that follower to copy the whole log again.
	copied atomic.Bool
}

func (p *purges) open(log *seglog.Log, cfg *Config) {
	if cfg.Compact || log.Cleaned() > 0 {
		p.end.Store(log.View().EndOffset())
	}
}

func (p *purges) raise(end int64) { p.end.Store(max(p.end.Load(), end)) }

// replace replaces segments with their compacted copy w. The end argument is the offset after the
// last tombstone or transaction marker that compaction removed, or 0 if it removed none.
func (p *purges) replace(log *seglog.Log, w *seglog.Rewrite, end int64) error {
	if end > 0 {
		p.raise(end)
		p.sequence.Add(1)
		defer p.sequence.Add(1)
	}
	return log.Replace(w)
}

// ReplacePurged is like Replace, for a segment from which compaction removed tombstones or markers.
// The end argument is the offset after the last one removed, or 0 if none were.
func (r *Replica) ReplacePurged(w *seglog.Rewrite, end int64, done func(error)) {
	r.shard.inbox.Post(message{kind: msgReplace, replica: r, rewrite: w, offset: end, closed: done})
}

// BeingCopied reports whether a follower has fetched from the compacted part of the log since the
// last call. Removing tombstones or transaction markers now would force that follower to discard
// its log and copy it again.
func (r *Replica) BeingCopied() bool { return r.purges.copied.Swap(false) }

// readForFollower reads up to the log end offset. It also returns which tombstones and markers
// compaction may have removed from the records read.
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
		// no records, or the log is not compacted: the follower needs no information about removed
		// tombstones
		p = partition.Purges{}
	}
	return span, p, err
}

// mayFollowGap reports whether compaction can explain an offset gap before a fetched batch. If not,
// the batch's base offset, which the CRC does not cover, is corrupt.
//
// Only records below the high watermark are compacted, so a gap below it is accepted. After a
// restart, the leader's high watermark may be too low, so a gap below Purges.End (the offset up to
// which the leader may have removed tombstones) is accepted too. A leader on an older release does
// not send Purges.End, so in a compacted topic any gap from such a leader is accepted.
func (c *CopyRequest) mayFollowGap(h *batch.Header, compacted bool) bool {
	return h.BaseOffset <= max(c.HighWatermark, c.Purges.End) || compacted && !c.Purges.Known
}

// checkLineage rejects fetched batches if the leader's compaction may have removed a tombstone or
// transaction marker that this follower still needs. Without it, the follower would keep a deleted
// key or an open transaction forever. The batches must already be verified. The last argument is
// true if the batches replace the whole log.
func (s *shard) checkLineage(r *Replica, c *CopyRequest, batches []byte, replaces bool) error {
	o := &r.own
	if s.cfg.bugs[IgnorePurges] {
		return nil
	}
	purged, err := o.lineage.Check(partition.Copy{
		End: o.state.End(), Empty: replaces || o.state.Start() == o.state.End() && o.state.Producers.FirstUnstable() < 0,
		Compacted: o.config.Compact, Batches: batches, Epoch: c.From.Epoch, Purges: c.Purges,
	})
	if err != nil {
		return s.outdated(r, err)
	}
	r.purges.raise(purged)
	return nil
}

// outdated requests that the replica be copied again from scratch. It does not change the log.
func (s *shard) outdated(r *Replica, cause error) error {
	if s.deps.Outdated != nil {
		s.deps.Outdated(r)
	}
	return fmt.Errorf("replicate %v at offset %d: %w", r.tp, r.own.state.End(), cause)
}
