package reader

// The offsets of a position that is yet to be looked up. They are stored.
const (
	Earliest = -1
	Latest   = -2
)

// Values of Position.since that are no offsets. They are stored.
const (
	sinceUnknown = -1
	// sinceAssumed means that no record was read, and that Epoch is only an upper bound: the leader's
	// epoch when the position was set.
	sinceAssumed = -2
)

// Position is a place in a partition's log. Its methods are pure.
type Position struct {
	// Offset is the next offset to read, or Earliest or Latest.
	Offset int64
	// Records counts the committed records before the offset, as hold.Position.Records does.
	Records int64
	// Epoch is the leader epoch of the record before the offset, or -1.
	Epoch int32

	// The records from the offset since on have Epoch, and the one before it has at most prior. That
	// is where to go back to if a new leader has never seen Epoch.
	prior int32
	since int64
}

// At returns a position of which only the offset is known.
func At(offset int64) Position { return Stored(offset, -1, 0) }

// Stored returns a position from its exported fields. Cursor.LoadProof adds the others.
func Stored(offset int64, epoch int32, records int64) Position {
	return Position{Offset: offset, Records: records, Epoch: epoch, prior: -1, since: sinceUnknown}
}

// Advance returns the position at a later offset, after that many further records of one epoch.
func (p Position) Advance(offset int64, epoch int32, records int64) Position {
	if epoch != p.Epoch || p.since < 0 {
		p.since, p.prior = p.Offset, min(p.Epoch, epoch)
	}
	p.Offset, p.Epoch, p.Records = offset, epoch, p.Records+records
	return p
}

// Back returns the position at an earlier offset, with that many fewer records. It fails if the
// record before that offset may have another epoch.
func (p Position) Back(offset, records int64) (_ Position, ok bool) {
	p.Offset, p.Records = offset, p.Records-records
	return p, p.since >= 0 && offset > p.since
}

// Same reports whether two positions are at the same place, however they have got there.
func (p Position) Same(q Position) bool {
	return p.Offset == q.Offset && p.Epoch == q.Epoch && p.Records == q.Records
}

// under gives a position without an epoch that of the leader, so that a later truncation shows.
func (p Position) under(leaderEpoch int32) Position {
	if p.Epoch < 0 && p.Offset >= 0 && leaderEpoch >= 0 {
		p.Epoch, p.since = leaderEpoch, sinceAssumed
	}
	return p
}

// epochEnd is a result of OffsetForLeaderEpoch: the log's highest epoch that does not exceed the
// requested one, and its end offset (KIP-279). Both are -1 if the leader cannot tell.
type epochEnd struct {
	epoch  int32
	offset int64
}

// reconcile returns the last position that a leader's log shares with what was read (KIP-320), given
// the ends of p.Epoch and p.prior in that log. If exact is false, the logs may diverge earlier.
func (p Position) reconcile(leaderEpoch int32, end, priorEnd epochEnd) (to Position, exact bool) {
	switch {
	case end.offset < 0 && p.Epoch <= leaderEpoch: // the log's format has no epochs
		return p, true
	case end.epoch < p.Epoch && p.since >= 0:
		if p.prior < 0 || p.prior == p.Epoch {
			return Stored(p.since, p.Epoch, 0).reconcile(leaderEpoch, end, end)
		}
		return Stored(p.since, p.prior, 0).reconcile(leaderEpoch, priorEnd, priorEnd)
	case end.offset < 0:
		return At(p.Offset), false
	case end.epoch < p.Epoch && p.since == sinceUnknown:
		offset := min(p.Offset, end.offset)
		return Stored(offset, end.epoch, 0), offset == 0
	case end.offset < p.Offset:
		p.Offset, p.Records = end.offset, 0
		if p.since >= p.Offset {
			p.since = sinceUnknown
		}
	}
	return p, true
}

// overshot returns where a position continues that is beyond the log's end although the epochs agree.
// epochStart is where the leader's epoch begins, or -1. See Config.Rewind for rewind.
func (p Position) overshot(start, end, epochStart int64, rewind bool) Position {
	switch {
	case p.configured() && rewind:
		return At(start)
	case p.since == sinceAssumed && p.Records > 0 && epochStart >= 0:
		// A release without epochs has stored it. The leader's epoch began after the truncation, so
		// none of its records has been read.
		return At(max(min(epochStart, end), start))
	}
	return At(end)
}

// configured reports whether the position was set, and not reached by reading.
func (p Position) configured() bool {
	return p.Records == 0 && (p.since == sinceAssumed || p.Epoch < 0)
}

// restored returns the position in a log that a restore has filled up to an end, and how many offsets
// the original connector may have delivered after the backup.
func (p Position) restored(start, end int64) (to Position, repeated int64) {
	switch {
	case p.Offset == Latest:
		return p, 0
	case p.Offset > end:
		return At(end), 0
	}
	return Stored(p.Offset, -1, p.Records), max(end-max(p.Offset, start), 0)
}

// head is the offset and the timestamp of a log's first record. It stands in for the topic ID, which
// Kafka has only since 2.8. The zero value means that it is unknown.
type head struct{ offset, timestamp int64 }

// replaces reports whether h is from another log than old. Retention and compaction only move the head
// forward, and a new leader can only have older records in addition.
func (h head) replaces(old head) bool {
	return h != head{} && old != head{} &&
		(h.offset == old.offset && h.timestamp != old.timestamp || h.offset < old.offset && h.timestamp > old.timestamp)
}
