package batch

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Layout of a record; varint and varlong are zigzag, as in encoding/binary
// (org.apache.kafka.common.record.DefaultRecord):
//
//	length varint (bytes after it) | attributes int8 | timestamp delta varlong | offset delta varint |
//	key length varint (-1 null) | key | value length varint (-1 null) | value |
//	header count varint | { key length varint | key | value length varint (-1 null) | value }
//
// recordSizeMin is a record with null key, null value and no headers.
const recordSizeMin = 7

// Record is one parsed record. Key, Value and the headers point into the parsed bytes. A nil slice
// is null, which is distinct from an empty slice.
type Record struct {
	TimestampDelta int64
	OffsetDelta    int32
	Key, Value     []byte

	headers     []byte
	headerCount int
}

// HeaderField is one header of a record. A nil Value is null.
type HeaderField struct {
	Key   string
	Value []byte
}

// HeaderCount is the number of headers.
func (r *Record) HeaderCount() int { return r.headerCount }

// Headers returns the record's headers; it allocates the slice and the keys.
func (r *Record) Headers() []HeaderField {
	if r.headerCount == 0 {
		return nil
	}
	fields := make([]HeaderField, 0, r.headerCount)
	p := parser{b: r.headers}
	for range r.headerCount {
		key, _ := p.bytes()
		value, _ := p.bytes()
		fields = append(fields, HeaderField{Key: string(key), Value: value})
	}
	return fields
}

// EachHeader calls f for each header in order, without allocating. A nil value is null.
func (r *Record) EachHeader(f func(key, value []byte)) {
	p := parser{b: r.headers}
	for range r.headerCount {
		key, _ := p.bytes()
		value, _ := p.bytes()
		f(key, value)
	}
}

// Timestamp returns the record's timestamp in Unix milliseconds, given the header of its batch.
func (r *Record) Timestamp(h *Header) int64 {
	if h.Attributes.LogAppendTime() {
		return h.MaxTimestamp
	}
	return h.BaseTimestamp + r.TimestampDelta
}

// parser reads the fields of a record and remembers the first error.
type parser struct {
	b   []byte
	at  int // an index is faster than reslicing b, which needs a write barrier
	bad string
}

func (p *parser) left() int { return len(p.b) - p.at }

func (p *parser) fail(what string) {
	if p.bad == "" {
		p.bad = what
	}
	p.at = len(p.b)
}

func (p *parser) varlong() int64 {
	b := p.b[p.at:]
	switch { // most varints have one or two bytes
	case len(b) > 0 && b[0] < 0x80:
		p.at++
		return unzigzag(int64(b[0]))
	case len(b) > 1 && b[1] < 0x80:
		p.at += 2
		return unzigzag(int64(b[0]&0x7f) | int64(b[1])<<7)
	}
	v, n := binary.Varint(b)
	if n <= 0 {
		p.fail("bad varint")
		return 0
	}
	p.at += n
	return v
}

func unzigzag(u int64) int64 { return u>>1 ^ -(u & 1) }

func (p *parser) varint() int32 {
	v := p.varlong()
	if v < math.MinInt32 || v > math.MaxInt32 {
		p.fail("varint out of range")
		return 0
	}
	return int32(v)
}

// bytes reads a length-prefixed byte string. ok is false if it is null.
func (p *parser) bytes() (b []byte, ok bool) {
	var n int
	if p.at < len(p.b) && p.b[p.at]&0x81 == 0 { // a length below 64
		n = int(p.b[p.at] >> 1)
		p.at++
	} else if n = int(p.varint()); n == -1 {
		return nil, false
	}
	if n < 0 || n > p.left() {
		p.fail("a field length is negative or exceeds the record")
		return nil, false
	}
	p.at += n
	return p.b[p.at-n : p.at : p.at], true
}

// ReadRecord reads the record at the beginning of b, which holds uncompressed records, and returns
// its length in bytes. It returns ErrInvalid if the record does not fill exactly the length that it
// states.
func ReadRecord(b []byte, r *Record) (int, error) {
	p := parser{b: b}
	length := p.varint()
	if p.bad != "" || length < recordSizeMin-1 || int(length) > p.left() {
		return 0, fmt.Errorf("%w: invalid record length %d (remaining size %d)", ErrInvalid, length, p.left())
	}
	size := p.at + int(length)
	p.b, p.at = b[:size], p.at+1 // skips the attributes byte, which is unused
	r.TimestampDelta = p.varlong()
	r.OffsetDelta = p.varint()
	r.Key, _ = p.bytes()
	r.Value, _ = p.bytes()
	count := p.varint()
	if count < 0 || int64(count)*2 > int64(p.left()) {
		p.fail("invalid header count")
		count = 0
	}
	r.headers, r.headerCount = p.b[p.at:], int(count)
	for range count {
		if _, ok := p.bytes(); !ok {
			p.fail("null header key")
			break
		}
		p.bytes()
	}
	if p.bad != "" {
		return 0, fmt.Errorf("%w: %s", ErrInvalid, p.bad)
	}
	if p.left() != 0 {
		return 0, fmt.Errorf("%w: trailing data of size %d in a record of length %d", ErrInvalid, p.left(), length)
	}
	return size, nil
}

// Summary holds statistics about the records of a batch.
type Summary struct {
	// MaxTimestamp is the greatest timestamp and MaxTimestampOffset the offset of the first record
	// that has it.
	MaxTimestamp, MaxTimestampOffset int64
	// MinTimestamp is the smallest timestamp.
	MinTimestamp int64
	// NullKeys counts the records without a key, which a compacted topic rejects. FirstNullKey is
	// the index of the first such record.
	NullKeys, FirstNullKey int
}

// RecordError identifies the invalid record of a batch. It wraps ErrInvalid.
type RecordError struct {
	Index int // zero-based index in the batch
	Err   error
}

// Error returns the record's index and the cause.
func (e *RecordError) Error() string { return fmt.Sprintf("record %d: %v", e.Index, e.Err) }

// Unwrap returns what is wrong with the record.
func (e *RecordError) Unwrap() error { return e.Err }

// CheckRecords validates the records of a produced batch: their number must match the header, the
// offset deltas must be 0, 1, 2, …, all lengths must be exact, and no data may follow. records
// holds the bytes after the header, decompressed if necessary.
//
// It allocates only on errors. The error wraps ErrInvalid, and is a *RecordError if a single record
// is at fault.
func CheckRecords(h *Header, records []byte) (Summary, error) {
	return CheckRecordsWithTimes(h, records, new(Times))
}

// CheckRecordsWithTimes is like CheckRecords, and adds the records' timestamps to times.
func CheckRecordsWithTimes(h *Header, records []byte, times *Times) (Summary, error) {
	s := Summary{MaxTimestamp: math.MinInt64, MinTimestamp: math.MaxInt64, FirstNullKey: -1}
	if int64(h.Count)*recordSizeMin > int64(len(records)) {
		return s, fmt.Errorf("%w: record count %d is too high for data of size %d", ErrInvalid, h.Count, len(records))
	}
	var r Record
	var previous int64
	for i := range int(h.Count) {
		n, err := ReadRecord(records, &r)
		if err != nil {
			return s, &RecordError{i, err}
		}
		if int(r.OffsetDelta) != i {
			return s, &RecordError{i, fmt.Errorf("%w: offset delta %d is not consecutive", ErrInvalid, r.OffsetDelta)}
		}
		s.add(i, &r, h)
		if i == 0 || r.TimestampDelta != previous { // most records share their predecessor's millisecond
			at := r.Timestamp(h)
			times.Add(TimeSpan{at, at})
		}
		records, previous = records[n:], r.TimestampDelta
	}
	if len(records) != 0 {
		return s, fmt.Errorf("%w: trailing data of size %d after the last record", ErrInvalid, len(records))
	}
	return s, nil
}

func (s *Summary) add(i int, r *Record, h *Header) {
	if r.Key == nil {
		if s.NullKeys == 0 {
			s.FirstNullKey = i
		}
		s.NullKeys++
	}
	ts := r.Timestamp(h)
	if ts > s.MaxTimestamp {
		s.MaxTimestamp, s.MaxTimestampOffset = ts, h.BaseOffset+int64(r.OffsetDelta)
	}
	s.MinTimestamp = min(s.MinTimestamp, ts)
}

// Walk calls f for each record of a stored batch, whose offset deltas may have gaps. The Record is
// valid only during the call, but its key and value stay valid as long as the input slice does. An
// error from f ends the walk and is returned.
func Walk(h *Header, records []byte, f func(r *Record) error) error {
	var r Record
	for i := range int(h.Count) {
		n, err := ReadRecord(records, &r)
		if err != nil {
			return &RecordError{i, err}
		}
		if r.OffsetDelta < 0 || r.OffsetDelta > h.LastOffsetDelta {
			return &RecordError{i, fmt.Errorf("%w: offset delta %d is not between 0 and %d", ErrInvalid, r.OffsetDelta, h.LastOffsetDelta)}
		}
		if err := f(&r); err != nil {
			return err
		}
		records = records[n:]
	}
	return nil
}

// Pair is the key and the value of a record. A nil Value deletes the key in a compacted log.
type Pair struct {
	Key, Value []byte
	// Txn is the record's transaction. The zero value means none.
	Txn Txn
}

// Txn identifies a producer's transaction. It stores the producer epoch plus one, so that the zero
// value means no transaction.
type Txn struct {
	Producer int64
	next     int32
	// Verified is the token that partition.Producers.Verify returned when the partition's
	// membership in the transaction was checked with the transaction coordinator (KIP-890).
	Verified uint64
}

// InTxn returns the Txn for a producer id, producer epoch and verification token.
func InTxn(producer int64, epoch int16, verified uint64) Txn {
	return Txn{producer, int32(epoch) + 1, verified}
}

// Options returns the options for a batch with records of the transaction. As in Kafka, batches
// written by coordinators always have sequence 0 (CoordinatorRuntime).
func (t Txn) Options() Options {
	o := NewOptions()
	if t.next > 0 {
		o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = t.Producer, int16(t.next-1), 0, true
	}
	return o
}
