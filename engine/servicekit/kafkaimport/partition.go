package kafkaimport

import (
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/backup/archive"
)

// partitionCopy is the state of one partition's copy. Its methods are pure.
//
// Compaction can make a copy wrong without any error: it removes a value that has been copied, and
// later the tombstone that has not. A tombstone stays for at least delete.retention.ms after the
// source first compacts it. So the copy advances in passes, each up to a last stable offset. A pass is
// valid if it has met no removed record, or has ended within delete.retention.ms of the time at which
// the previous pass began.
type partitionCopy struct {
	// position is the source's next offset to read.
	position int64
	// tail is the last batch with records. Its End is an offset that the cluster's copy has reached.
	tail lastBatch
	// checkedEpoch is the leader epoch in which the source is known to have that batch, or -1.
	checkedEpoch int32

	// completeAt is a time before the source could first compact any tombstone that the copy lacks.
	completeAt time.Time
	// goal is the end of the current pass, which began at goalAt. That time is zero between passes.
	goal   int64
	goalAt time.Time
	// gaps is true if the current pass may have met removed records.
	gaps bool
	// counted is the number of records in the copy during its first pass, and otherwise -1.
	counted int64
}

// lastBatch is an api.ImportTail with plain integers.
type lastBatch struct {
	End, Offset int64
	Checksum    uint32
}

// newPartitionCopy returns the state of an empty copy.
func newPartitionCopy(now time.Time) *partitionCopy {
	return &partitionCopy{tail: lastBatch{Offset: -1}, checkedEpoch: -1, completeAt: now}
}

// adopt continues from what the cluster has, unless that is what this command has sent.
func (p *partitionCopy) adopt(tail lastBatch, compacted bool) {
	if tail.Offset == p.tail.Offset && tail.Checksum == p.tail.Checksum && tail.End <= p.position && tail.End >= p.tail.End {
		return
	}
	if tail.End < p.tail.End && p.goalAt.IsZero() {
		p.completeAt = time.Time{} // the cluster has lost records of a finished pass
	}
	*p = partitionCopy{position: tail.End, tail: tail, checkedEpoch: -1, completeAt: p.completeAt, gaps: p.gaps || compacted, counted: -1}
}

// beginPass begins a pass up to a last stable offset that was requested at the given time, unless a
// pass is under way.
func (p *partitionCopy) beginPass(stable int64, at time.Time) {
	if p.goalAt.IsZero() {
		p.goal, p.goalAt = stable, at
	}
}

// observe looks for removed records in the source's batches at the current position.
func (p *partitionCopy) observe(fetched []byte) {
	next := p.position
	for scan := batch.Scan(fetched); scan.Next(); {
		h := scan.Header()
		p.gaps = p.gaps || h.BaseOffset > next || h.Count <= h.LastOffsetDelta
		next = h.NextOffset()
	}
}

// advance records that the committed batches before an offset have been sent, and counts their
// records from the position on.
func (p *partitionCopy) advance(committed []byte, next int64) (records int64) {
	var last []byte
	for scan := batch.Scan(committed); scan.Next(); {
		last = scan.Bytes()
		p.tail.Offset, p.tail.End = scan.Header().BaseOffset, scan.Header().NextOffset()
		records += archive.CountFrom(scan.Header(), last, p.position)
		if p.counted >= 0 {
			p.counted += int64(scan.Header().Count)
		}
	}
	if last != nil {
		p.tail.Checksum = batch.ContentChecksum(0, last)
	}
	p.position = next
	return records
}

// passEnded reports whether the current pass has reached its goal.
func (p *partitionCopy) passEnded() bool { return !p.goalAt.IsZero() && p.position >= p.goal }

// mayLackTombstone reports whether a pass that ends now may be invalid. The clock may have gone back.
func (p *partitionCopy) mayLackTombstone(now time.Time, deleteRetention time.Duration) bool {
	elapsed := now.Sub(p.completeAt)
	return p.gaps && (elapsed < 0 || elapsed >= deleteRetention)
}

// acceptPass ends a valid pass.
func (p *partitionCopy) acceptPass() {
	p.completeAt, p.goalAt = p.goalAt, time.Time{}
	p.gaps, p.counted = false, -1
}
