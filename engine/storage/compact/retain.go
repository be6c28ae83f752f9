package compact

import (
	"time"

	"cairn/engine/kafka/batch"
)

// Last holds an active producer's epoch and the offset of its last record. The offset is -1 if the
// producer is known only from a marker.
type Last struct {
	Offset int64
	Epoch  int16
}

// rules decides which batches and records are retained (Cleaner.cleanInto, MemoryRecords.filterTo).
type rules struct {
	latest    *OffsetMap
	end       int64 // the offset map covers the records below this offset
	producers map[int64]Last
	txns      *transactions
	now       Time
	graceMs   int64 // see Work.GraceMs
	horizon   int64 // delete horizon for tombstones first retained in this pass, in Unix milliseconds
	// age is Work.Age.
	age func(int64) time.Duration
	// unseen is set once a batch was kept unchanged because it is too large to decompress. All
	// later tombstones are then kept too: that batch may hold a record of a deleted key, which
	// would reappear if its tombstone were removed.
	unseen bool
	keep   bool       // keep expired tombstones and markers; see Work.KeepPurgeable
	purged int64      // offset after the last tombstone or marker removed; see Pass.Purged
	spare  [][2]int64 // see Work.Spare
}

// fate says what compaction does with a batch as a whole.
type fate struct {
	// drop is true if none of the batch's records is retained. empty is true if a batch without
	// retained records must still be written as an empty batch, to preserve its producer's state.
	drop, empty bool
	// marker is true if the batch is a transaction marker whose transaction has no records left.
	// Such a batch gets a delete horizon if it has none.
	marker bool
}

// batch decides what compaction does with a batch, given its header and all its bytes.
func (r *rules) batch(h *batch.Header, whole []byte) fate {
	var f fate
	if h.Attributes.Control() {
		f.marker = r.txns.control(h, whole)
		f.drop = h.Count == 0 || f.marker && r.purge(h, h.LastOffset())
	} else {
		f.drop = r.txns.data(h) || h.Count == 0
	}
	f.empty = r.lastOfProducer(h)
	return f
}

// purge reports whether the tombstone or marker at offset should be removed because the batch's
// delete horizon has passed. If so, it updates r.purged.
func (r *rules) purge(h *batch.Header, offset int64) bool {
	if r.keep || !h.Attributes.DeleteHorizon() || !r.now.Good || !r.passed(h.BaseTimestamp) {
		return false
	}
	r.purged = offset + 1
	return true
}

// lastOfProducer reports whether the batch is needed to rebuild an active producer's state: it is
// the producer's last data batch or, if there is none, the marker with its epoch.
func (r *rules) lastOfProducer(h *batch.Header) bool {
	if !h.HasProducerID() {
		return false
	}
	last, active := r.producers[h.ProducerID]
	switch {
	case !active:
		return false
	case last.Offset >= 0:
		return last.Offset == h.LastOffset()
	}
	return h.Attributes.Control() && h.ProducerEpoch == last.Epoch
}

// record reports whether a record of a data batch is retained.
func (r *rules) record(h *batch.Header, rec *batch.Record) bool {
	offset := h.BaseOffset + int64(rec.OffsetDelta)
	switch {
	case offset >= r.end, r.spared(offset):
		return true
	case rec.Key == nil:
		return false
	case offset < r.latest.Get(rec.Key):
		return false
	}
	return rec.Value != nil || r.unseen || !r.purge(h, offset)
}

func (r *rules) spared(offset int64) bool {
	for _, s := range r.spare {
		if s[0] <= offset && offset < s[1] {
			return true
		}
	}
	return false
}

// passed reports whether a delete horizon has passed.
func (r *rules) passed(horizon int64) bool {
	if r.now.Ms-r.graceMs >= horizon {
		return true
	}
	keepMs := r.horizon - r.now.Ms
	return r.age != nil && horizon > r.horizon && r.age(horizon-keepMs).Milliseconds() > keepMs
}

// needsHorizon reports whether a batch should get its delete horizon now. It is called for batches
// with a retained tombstone, and for markers whose transaction has no records left.
func (r *rules) needsHorizon(h *batch.Header) bool {
	return r.now.Good && !h.Attributes.DeleteHorizon()
}
