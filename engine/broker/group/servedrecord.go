package group

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"cairn/engine/broker/group/assign"

	"github.com/twmb/franz-go/pkg/kbin"
)

// Records of consumer-protocol groups. A key is an int16 kind, the group id and, for some kinds,
// the member id or regular expression. A value starts with the int16 version 0, and uses compact
// lengths and tagged fields (Kafka's ConsumerGroup*Value.json):
//
//	epochRecord     epoch int32 | tag 0: hash of the topics int64
//	consumerRecord  instance nullable string | rack nullable string | client id string | client host string | topics array of string |
//	                pattern nullable string | rebalance timeout ms int32 | assignor nullable string | tag 0: classic member
//	                classic member: int8 1 | session timeout ms int32 | array of (name string | metadata bytes)
//	assignedRecord  epoch int32 | tag 0: time int64
//	targetRecord    array of (topic uuid | partitions array of int32)
//	currentRecord   epoch int32 | previous epoch int32 | progress int8 | assigned partitions | partitions pending revocation
//	                each: array of (topic uuid | partitions array of int32 | tag 0: epochs nullable array of int32)
//	patternRecord   topics array of string | version int64 | time int64
const (
	epochRecord      int16 = 3
	topicsRecord     int16 = 4 // since Kafka 4.1, written only as a tombstone
	consumerRecord   int16 = 5
	assignedRecord   int16 = 6
	targetRecord     int16 = 7
	currentRecord    int16 = 8
	patternRecord    int16 = 16
	servedValueFirst       = 0
)

func memberKey(kind int16, names ...string) []byte {
	b := kbin.AppendInt16(nil, kind)
	for _, name := range names {
		b = kbin.AppendString(b, name)
	}
	return b
}

var noTags = []byte{0}

// tagged appends a tagged-fields section to b that holds only the given field, under tag 0.
func tagged(b, field []byte) []byte {
	b = append(b, 1, 0)
	return append(kbin.AppendUvarint(b, uint32(len(field))), field...)
}

func marshalEpoch(epoch int32, hash int64) []byte {
	b := kbin.AppendInt32([]byte{0, servedValueFirst}, epoch)
	if hash == 0 {
		return append(b, noTags...)
	}
	return tagged(b, kbin.AppendInt64(nil, hash))
}

func marshalAssigned(epoch int32, wall int64) []byte {
	return tagged(kbin.AppendInt32([]byte{0, servedValueFirst}, epoch), kbin.AppendInt64(nil, wall))
}

func (m *consumer) marshal() []byte {
	b := kbin.AppendCompactNullableString([]byte{0, servedValueFirst}, m.instance)
	b = kbin.AppendCompactNullableString(b, m.rack)
	b = kbin.AppendCompactString(kbin.AppendCompactString(b, m.clientID), m.clientHost)
	b = appendStrings(b, m.topics)
	b = kbin.AppendCompactNullableString(b, orNil(m.pattern))
	b = kbin.AppendInt32(b, int32(milliseconds(m.rebalance)))
	b = kbin.AppendCompactNullableString(b, orNil(m.assignor))
	if m.classic == nil {
		return append(b, noTags...)
	}
	c := kbin.AppendInt32([]byte{1}, int32(milliseconds(m.classic.session)))
	c = kbin.AppendCompactArrayLen(c, len(m.classic.protocols))
	for _, p := range m.classic.protocols {
		c = append(kbin.AppendCompactBytes(kbin.AppendCompactString(c, p.Name), p.Metadata), noTags...)
	}
	return tagged(b, append(c, noTags...))
}

func orNil(v string) *string {
	if v == "" {
		return nil
	}
	return &v
}

func appendStrings(b []byte, all []string) []byte {
	b = kbin.AppendCompactArrayLen(b, len(all))
	for _, v := range all {
		b = kbin.AppendCompactString(b, v)
	}
	return b
}

func marshalPattern(p *pattern, wall int64) []byte {
	b := appendStrings([]byte{0, servedValueFirst}, inOrder(p.topics))
	return append(kbin.AppendInt64(kbin.AppendInt64(b, p.version), wall), noTags...)
}

func marshalTarget(target []assign.Partition) []byte {
	b := appendPartitions([]byte{0, servedValueFirst}, target, nil)
	return append(b, noTags...)
}

// writeCurrent writes a member's current assignment and reconciliation state.
func (s serving) writeCurrent(g *group, m *consumer) {
	b := kbin.AppendInt32(kbin.AppendInt32([]byte{0, servedValueFirst}, m.epoch), m.previous)
	b = kbin.AppendInt8(b, int8(m.state))
	for _, part := range []map[assign.Partition]int32{m.has, m.gives} {
		b = appendPartitions(b, slices.SortedFunc(maps.Keys(part), assign.Partition.Compare), part)
	}
	s.write(g, Record{Key: memberKey(currentRecord, g.id, m.id), Value: append(b, noTags...)})
}

// appendPartitions encodes sorted partitions grouped by topic, with their assignment epochs unless
// epochs is nil.
func appendPartitions(b []byte, all []assign.Partition, epochs map[assign.Partition]int32) []byte {
	byTopic := slices.Collect(assign.ByTopic(all))
	b = kbin.AppendCompactArrayLen(b, len(byTopic))
	for _, parts := range byTopic {
		b = kbin.AppendCompactArrayLen(kbin.AppendUuid(b, parts[0].Topic), len(parts))
		field := kbin.AppendCompactArrayLen(nil, len(parts))
		for _, p := range parts {
			b = kbin.AppendInt32(b, p.Number)
			field = kbin.AppendInt32(field, epochs[p])
		}
		if epochs == nil {
			b = append(b, noTags...)
		} else {
			b = tagged(b, field)
		}
	}
	return b
}

// servedReader decodes the record values of consumer-protocol groups. Its first error is sticky.
type servedReader struct{ kbin.Reader }

func (r *servedReader) fail() { r.Span(-1) }

// count reads an array length. Every element takes at least one byte, so a length greater than the
// number of remaining bytes is an error.
func (r *servedReader) count() int {
	n := r.CompactArrayLen()
	if int(n) > len(r.Src) {
		r.fail()
		return 0
	}
	return int(max(n, 0))
}

// tags reads the tagged fields. It passes the field with tag 0 to the callback, unless the callback
// is nil, and skips all other fields.
func (r *servedReader) tags(first func(*servedReader)) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		v := servedReader{kbin.Reader{Src: r.Span(int(r.Uvarint()))}}
		if tag == 0 && first != nil {
			if first(&v); !v.Ok() {
				r.fail()
			}
		}
	}
}

func (r *servedReader) strings() (all []string) {
	for range r.count() {
		if all = append(all, r.CompactString()); !r.Ok() {
			return nil
		}
	}
	return all
}

func (r *servedReader) partitions() map[assign.Partition]int32 {
	all := map[assign.Partition]int32{}
	for range r.count() {
		topic := r.Uuid()
		var numbers []int32
		for range r.count() {
			if numbers = append(numbers, r.Int32()); !r.Ok() {
				return nil
			}
		}
		epochs := make([]int32, len(numbers))
		r.tags(func(v *servedReader) {
			for i := range v.count() {
				if e := v.Int32(); i < len(epochs) {
					epochs[i] = e
				}
			}
		})
		for i, n := range numbers {
			all[assign.Partition{Topic: topic, Number: n}] = epochs[i]
		}
		if !r.Ok() {
			return nil
		}
	}
	return all
}

func (r *servedReader) consumer(id string) *consumer {
	m := &consumer{id: id}
	m.instance, m.rack = r.CompactNullableString(), r.CompactNullableString()
	m.clientID, m.clientHost = r.CompactString(), r.CompactString()
	m.topics = r.strings()
	slices.Sort(m.topics)
	if p := r.CompactNullableString(); p != nil {
		m.pattern = *p
	}
	m.rebalance = time.Duration(max(r.Int32(), 0)) * time.Millisecond
	if a := r.CompactNullableString(); a != nil {
		m.assignor = *a
	}
	r.tags(func(v *servedReader) {
		if v.Int8() < 0 {
			return
		}
		m.classic = &classic{session: time.Duration(max(v.Int32(), 0)) * time.Millisecond}
		for range v.count() {
			m.classic.protocols = append(m.classic.protocols, Protocol{Name: v.CompactString(), Metadata: slices.Clone(v.CompactBytes())})
			if v.tags(nil); !v.Ok() {
				return
			}
		}
		if v.tags(nil); len(m.classic.protocols) == 0 {
			v.fail()
		}
	})
	return m
}

// replayServed applies a record of a consumer-protocol group.
func (s serving) replayServed(k key, value []byte) error {
	g := s.groups[k.group]
	if value == nil {
		if g != nil && g.served != nil {
			s.replayTombstone(g, k)
		}
		return nil
	}
	r := servedReader{kbin.Reader{Src: value}}
	if version := r.Int16(); !r.Ok() || version != servedValueFirst {
		return fmt.Errorf("%w: record type %d has unsupported version %d", ErrRecord, k.kind, version)
	}
	var apply func(v *served)
	switch int16(k.kind) {
	case epochRecord:
		epoch, hash := r.Int32(), int64(0)
		r.tags(func(v *servedReader) { hash = v.Int64() })
		apply = func(v *served) { v.epoch, v.hash, g.persisted = epoch, hash, true }
	case consumerRecord:
		m := r.consumer(k.topic)
		apply = func(v *served) {
			if old := v.members[m.id]; old != nil {
				m.epoch, m.previous, m.state, m.bytes = old.epoch, old.previous, old.state, old.bytes
				m.has, m.gives = old.has, old.gives
			}
			s.addConsumer(g, m)
			s.setPartitions(g, m, m.has, m.gives)
		}
	case assignedRecord:
		epoch, at := r.Int32(), int64(-1)
		r.tags(func(v *servedReader) { at = v.Int64() })
		// Restore g.since from the time of the last assignment. If the group is empty, that is when
		// its last member left, and offset retention counts from then.
		apply = func(v *served) { v.assigned, g.since = epoch, at }
	case targetRecord:
		target := slices.SortedFunc(maps.Keys(r.partitions()), assign.Partition.Compare)
		r.tags(nil)
		apply = func(v *served) { v.target[k.topic] = append([]assign.Partition{}, target...) }
	case currentRecord:
		epoch, previous, state := r.Int32(), r.Int32(), progress(r.Int8())
		has, gives := r.partitions(), r.partitions()
		r.tags(nil)
		apply = func(v *served) {
			m := v.members[k.topic]
			if m == nil { // compaction removed the member's earlier consumerRecord; a newer one follows
				m = s.addConsumer(g, &consumer{id: k.topic})
			}
			m.epoch, m.previous, m.state = epoch, previous, state
			s.setPartitions(g, m, has, gives)
		}
	case patternRecord:
		p := &pattern{topics: map[string]struct{}{}}
		for _, t := range r.strings() {
			p.topics[t] = struct{}{}
		}
		p.version, _ = r.Int64(), r.Int64()
		r.tags(nil)
		apply = func(*served) { s.setPattern(g, k.topic, p) }
	default:
		return nil
	}
	if !r.Ok() {
		return fmt.Errorf("%w: cannot decode a value of record type %d (%d bytes)", ErrRecord, k.kind, len(value))
	}
	if g == nil {
		g = s.add(k.group)
	}
	if g.served == nil {
		s.clearMembers(g)
		g.served, g.protocolType, g.protocol, g.topicsKnown = newServed(), "consumer", nil, true
	}
	apply(g.served)
	return nil
}

// replayTombstone applies a tombstone of a consumer-protocol group.
func (s serving) replayTombstone(g *group, k key) {
	v := g.served
	switch int16(k.kind) {
	case epochRecord:
		s.grow(g, -v.bytes())
		g.served, g.persisted, g.protocolType, g.topicsKnown, g.topics, g.state = nil, false, "", false, nil, Empty
		s.dropUnused(g)
	case consumerRecord:
		if m := v.members[k.topic]; m != nil {
			s.setPartitions(g, m, nil, nil)
			delete(v.members, m.id)
			if m.instance != nil && v.static[*m.instance] == m {
				delete(v.static, *m.instance)
			}
			s.grow(g, -m.bytes)
		}
		if len(v.members) == 0 {
			g.state = Empty
		}
	case targetRecord:
		delete(v.target, k.topic)
	case currentRecord:
		if m := v.members[k.topic]; m != nil {
			s.setPartitions(g, m, nil, nil)
		}
	case patternRecord:
		s.setPattern(g, k.topic, nil)
	}
}

// bytes returns the memory that is counted for the group's members and patterns.
func (v *served) bytes() (n int) {
	for _, m := range v.members {
		n += m.bytes
	}
	for _, p := range v.patterns {
		n += p.bytes
	}
	return n
}
