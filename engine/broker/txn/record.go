package txn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kbin"
)

// Record is one record of __transaction_state; a nil Value is a tombstone.
type Record = batch.Pair

// Record layouts (Kafka's TransactionLogKey.json and TransactionLogValue.json). Integers are
// big-endian.
//
//	key       int16 0 | transactional id string (int16 length)
//	value 0   int16 0 | producer id int64 | epoch int16 | timeout ms int32 | state int8 | nullable array of topics |
//	          last update int64 | start int64
//	topic     name string | array of int32
//	value 1   like value 0, but with compact lengths, and tagged fields after each topic and at the end:
//	          0 previous producer id int64 | 1 next producer id int64 | 2 client's transaction version int16
//
// Version 1 is written once the feature transaction.version is at least 1. The topics are null in
// state Empty.
const (
	keyVersion  = 0
	idBytesMax  = 1<<15 - 1
	tagPrevious = 0
	tagNext     = 1
	tagVersion  = 2
)

// ErrRecord is returned for a record that does not match the layout of its version.
var ErrRecord = errors.New("malformed transaction record")

func (s *Transactions) record(id string, m *metadata) Record {
	r := Record{Key: append(binary.BigEndian.AppendUint16([]byte{0, keyVersion}, uint16(len(id))), id...)}
	if m.state != Dead {
		r.Value = m.marshal(s.settings.Version >= 1)
	}
	return r
}

func (m *metadata) marshal(flexible bool) []byte {
	be := binary.BigEndian
	b := []byte{0, 0}
	if flexible {
		b[1] = 1
	}
	b = be.AppendUint64(b, uint64(m.producer))
	b = be.AppendUint16(b, uint16(m.epoch))
	b = be.AppendUint32(b, uint32(m.timeout.Milliseconds()))
	b = append(b, byte(m.state))
	b = m.appendTopics(b, flexible)
	b = be.AppendUint64(b, uint64(m.updated))
	b = be.AppendUint64(b, uint64(m.started))
	if !flexible {
		return b
	}
	type field struct {
		tag   uint64
		value []byte
	}
	var fields []field
	for tag, id := range []int64{tagPrevious: m.previous, tagNext: m.next} {
		if id != noProducer {
			fields = append(fields, field{uint64(tag), be.AppendUint64(nil, uint64(id))})
		}
	}
	if m.version != 0 {
		fields = append(fields, field{tagVersion, be.AppendUint16(nil, uint16(m.version))})
	}
	b = binary.AppendUvarint(b, uint64(len(fields)))
	for _, f := range fields {
		b = append(binary.AppendUvarint(binary.AppendUvarint(b, f.tag), uint64(len(f.value))), f.value...)
	}
	return b
}

func (m *metadata) appendTopics(b []byte, flexible bool) []byte {
	size := func(n int) { // appends the length of an array or a string
		if flexible {
			b = binary.AppendUvarint(b, uint64(n+1))
		} else {
			b = binary.BigEndian.AppendUint32(b, uint32(n))
		}
	}
	if m.state == Empty {
		size(-1)
		return b
	}
	topics := 0
	for i, p := range m.partitions {
		if i == 0 || p.Topic != m.partitions[i-1].Topic {
			topics++
		}
	}
	size(topics)
	for rest := m.partitions; len(rest) > 0; {
		n := slices.IndexFunc(rest, func(p Partition) bool { return p.Topic != rest[0].Topic })
		if n < 0 {
			n = len(rest)
		}
		if flexible {
			size(len(rest[0].Topic))
		} else {
			b = binary.BigEndian.AppendUint16(b, uint16(len(rest[0].Topic)))
		}
		b = append(b, rest[0].Topic...)
		size(n)
		for _, p := range rest[:n] {
			b = binary.BigEndian.AppendUint32(b, uint32(p.Partition))
		}
		if flexible {
			b = append(b, 0) // no tagged fields
		}
		rest = rest[n:]
	}
	return b
}

// Replay applies one record of the log. Records must be replayed in log order. key and value are
// borrowed until Replay returns. A malformed record is skipped with ErrRecord, and a record of an
// unknown version is skipped silently.
func (s *Transactions) Replay(key, value []byte) error {
	name, err := parseKey(key)
	if name == nil {
		return err
	}
	id := string(name)
	if value == nil {
		s.forget(id)
		return nil
	}
	m, known, err := parse(value)
	if err != nil || !known {
		return err
	}
	s.store(s.replayed(id, m))
	return nil
}

// parseKey returns the transactional id as a subslice of key. The id is nil if the key is malformed
// or has an unknown version.
func parseKey(key []byte) ([]byte, error) {
	r := kbin.Reader{Src: key}
	if version := r.Int16(); r.Ok() && version != keyVersion {
		return nil, nil
	}
	id := r.Span(int(r.Int16()))
	if !r.Ok() || len(id) == 0 {
		return nil, fmt.Errorf("%w: cannot decode a key of %d bytes", ErrRecord, len(key))
	}
	return id, nil
}

// Loaded ends the replay. It resends the markers of prepared transactions, and restarts the
// timeouts of ongoing transactions.
func (s *Transactions) Loaded(now Time) {
	s.now = now
	for _, id := range s.sorted() {
		t := s.ids[id]
		t.since = now.Mono
		s.count(t, false)
		if t.state.preparing() {
			s.mark(t)
		}
	}
}

func (s *Transactions) sorted() []string {
	ids := make([]string, 0, len(s.ids))
	for id := range s.ids {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

func parse(value []byte) (m metadata, known bool, err error) {
	r := kbin.Reader{Src: value}
	version := r.Int16()
	if r.Ok() && version > 1 {
		return m, false, nil
	}
	m = metadata{last: noEpoch, previous: noProducer, next: noProducer}
	m.producer, m.epoch = r.Int64(), r.Int16()
	m.timeout = time.Duration(r.Int32()) * time.Millisecond
	m.state = State(r.Int8())
	m.partitions = topics(&r, version == 1)
	m.updated, m.started = r.Int64(), r.Int64()
	if version == 1 {
		tags(&r, func(tag uint32, v *kbin.Reader) {
			switch tag {
			case tagPrevious:
				m.previous = v.Int64()
			case tagNext:
				m.next = v.Int64()
			case tagVersion:
				m.version = Version(v.Int16())
			}
		})
	}
	if !r.Ok() || version < 0 || m.state < Empty || m.state >= Dead || m.producer < 0 || m.epoch < 0 {
		return m, false, fmt.Errorf("%w: cannot decode a value (version %d, state %d, %d bytes)", ErrRecord, version, m.state, len(value))
	}
	return m, true, nil
}

func topics(r *kbin.Reader, flexible bool) (all []Partition) {
	text, size := r.String, r.ArrayLen
	if flexible {
		text, size = r.CompactString, r.CompactArrayLen
	}
	count := func() int32 {
		n := size()
		if n < -1 { // -1 means null; anything lower is invalid
			r.Span(-1)
		}
		return max(n, 0)
	}
	for range count() {
		name := text()
		for range count() {
			if all = append(all, Partition{name, r.Int32()}); !r.Ok() {
				return nil
			}
		}
		if flexible {
			tags(r, func(uint32, *kbin.Reader) {})
		}
		if !r.Ok() {
			return nil
		}
	}
	slices.SortFunc(all, comparePartitions)
	return slices.Compact(all)
}

// tags calls the take function for each tagged field. A truncated field invalidates the whole
// record.
func tags(r *kbin.Reader, take func(tag uint32, value *kbin.Reader)) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		v := kbin.Reader{Src: r.Span(int(r.Uvarint()))}
		if take(tag, &v); !v.Ok() {
			r.Span(-1)
		}
	}
}
