package keyindex

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
)

// The headers of a record in a topic with conditional appends.
const (
	headerID    = "cairn-id"
	headerAfter = "cairn-after"
)

// ErrRejected means that a topic with conditional appends does not accept a batch. If one record
// is at fault, the error is a *batch.RecordError that wraps ErrRejected.
var ErrRejected = errors.New("conditional append rejected")

func rejected(index int, format string, args ...any) error {
	return &batch.RecordError{Index: index, Err: fmt.Errorf("%w: %s", ErrRejected, fmt.Sprintf(format, args...))}
}

// Conditions holds what a leader needs to know about the records of a produced batch.
type Conditions struct {
	records table     // the offsets are indexes in the batch
	after   []eventID // by record
	// invalid rejects the batch whatever the log holds. It is not reported at once, because the
	// batch may be the retry of one that was appended before the topic became conditional.
	invalid error
}

// released holds *Conditions for reuse.
var released sync.Pool

// Release lets c's memory be reused. c may be nil.
func (c *Conditions) Release() {
	if c != nil {
		c.invalid = nil
		released.Put(c)
	}
}

// ReadConditions reads the conditions from the uncompressed records of a produced batch. The result
// does not refer to them. The error wraps batch.ErrInvalid or batch.ErrTooLarge.
func ReadConditions(h *batch.Header, records []byte) (*Conditions, error) {
	n := int(h.Count)
	if n > limits.ConditionalRecordsMax {
		return nil, fmt.Errorf("%w: it has %d records, and a topic with cairn.append=conditional accepts at most %d in a batch",
			batch.ErrTooLarge, n, limits.ConditionalRecordsMax)
	}
	c, _ := released.Get().(*Conditions)
	if c == nil {
		c = &Conditions{}
	}
	if h.Attributes.Transactional() {
		c.invalid = fmt.Errorf("%w: a topic with cairn.append=conditional does not accept transactions", ErrRejected)
	}
	capacity := max(min(n, len(records)), 0) // the count is not validated yet
	c.records.reset(capacity)
	c.after = slices.Grow(c.after[:0], capacity)
	i := 0
	err := batch.Walk(h, records, func(r *batch.Record) error {
		if int(r.OffsetDelta) != i {
			return &batch.RecordError{Index: i, Err: fmt.Errorf("%w: offset delta %d is not consecutive", batch.ErrInvalid, r.OffsetDelta)}
		}
		if c.invalid == nil {
			c.invalid = c.add(i, r, r.Timestamp(h))
		}
		i++
		return nil
	})
	return c, err
}

func (c *Conditions) add(i int, r *batch.Record, timeMs int64) error {
	id, after, hasAfter := idsOf(r)
	switch {
	case r.Key == nil:
		return rejected(i, "the record has no key")
	case id == noID:
		return rejected(i, "the record needs the header %s, with a unique value", headerID)
	case !hasAfter:
		return rejected(i, "the record needs the header %s: the %s of its key's last record, or empty if there is none", headerAfter, headerID)
	case id == after:
		return rejected(i, "%s must differ from %s", headerID, headerAfter)
	}
	c.records.add(entry{key: KeyOf(r.Key), id: id, offset: int64(i), timeMs: timeMs})
	c.after = append(c.after, after)
	if prev := c.records.entries[i].prev; prev >= 0 && c.records.entries[prev].id != after {
		return rejected(i, "%s is not the %s of record %d of the batch, which has the same key", headerAfter, headerID, prev)
	}
	return nil
}

// idsOf returns a record's two headers. If a header is repeated, the last one counts, as with
// Kafka's Headers.lastHeader.
func idsOf(r *batch.Record) (id, after eventID, hasAfter bool) {
	r.EachHeader(func(key, value []byte) {
		switch string(key) {
		case headerID:
			id = idOf(value)
		case headerAfter:
			after, hasAfter = idOf(value), true
		}
	})
	return id, after, hasAfter
}

// conflict explains why record i does not follow its key's last record. It names no id, because
// the producer may not be allowed to read the topic.
func conflict(i int, after eventID, last head) error {
	switch {
	case last.offset < 0:
		return rejected(i, "%s is not empty, but the key has no record in this partition", headerAfter)
	case last.id == noID:
		return rejected(i, "%s must be empty, because the key's last record, at offset %d, has no %s", headerAfter, last.offset, headerID)
	case after == noID:
		return rejected(i, "%s is empty, but the key has a record at offset %d; read the key and retry", headerAfter, last.offset)
	}
	return rejected(i, "%s is not the %s of the key's last record, at offset %d; read the key again and retry", headerAfter, headerID, last.offset)
}
