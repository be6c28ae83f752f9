package sharegroup

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kbin"
)

// The records of share groups in __consumer_offsets. The key types are far from Kafka's, and
// earlier releases of cairn skip them. Strings are compact strings, and varints are zigzag-encoded.
//
//	group key     int16 9320 | group
//	      value   int8 0 | epoch varint | hash int64 | time varint | used topic...
//	used topic    name | topic id 16
//	member key    int16 9321 | group | member id
//	       value  int8 0 | rack (nullable) | client id | client host | topic...
//	state key     int16 9322 | group | topic id 16 | partition varint
//	      value   int8 0 | owner int64 | sequence varint | leader epoch varint | version varint |
//	              share.State
//	ledger key    int16 9323 | group | topic id 16 | partition varint
//	       value  int8 0 | owner int64 | waiting since varint | loss...
//	loss          count varint | time varint | counted varint, in the order of share.Loss
//
// 4e93a59a reads the first three types, and skips ledgers. Releases without used topics ignore them.
//
// Each value is complete, so compaction may keep only the last of a key, and any prefix of the log
// is a valid state. A group's tombstone follows those of its members and states.
const (
	groupRecord int16 = 9320 + iota
	memberRecord
	stateRecord
	ledgerRecord
)

// nameBytesMax is the longest group id, as for consumer groups.
const nameBytesMax = 1<<15 - 65

func newKey(kind int16, id string) []byte {
	return kbin.AppendCompactString(kbin.AppendInt16(make([]byte, 0, len(id)+40), kind), id)
}

func groupKey(id string) []byte { return newKey(groupRecord, id) }

func memberKey(id, member string) []byte {
	return kbin.AppendCompactString(newKey(memberRecord, id), member)
}

func stateKey(id string, p group.Partition) []byte { return partitionKey(stateRecord, id, p) }

func ledgerKey(id string, p group.Partition) []byte { return partitionKey(ledgerRecord, id, p) }

func partitionKey(kind int16, id string, p group.Partition) []byte {
	return kbin.AppendVarint(kbin.AppendUuid(newKey(kind, id), p.Topic), p.Number)
}

func (g *shareGroup) marshal() []byte {
	b := kbin.AppendVarlong(kbin.AppendInt64(kbin.AppendVarint([]byte{0}, g.epoch), g.hash), g.changed)
	for _, name := range slices.Sorted(maps.Keys(g.topics)) {
		b = kbin.AppendUuid(kbin.AppendCompactString(b, name), g.topics[name].id)
	}
	return b
}

func readTopics(v *kbin.Reader) map[string]*usedTopic {
	topics := map[string]*usedTopic{}
	for len(v.Src) > 0 && v.Ok() {
		name := v.CompactString()
		topics[name] = &usedTopic{id: v.Uuid()}
	}
	return topics
}

func (m *member) marshal() []byte {
	b := kbin.AppendCompactNullableString([]byte{0}, m.Rack)
	b = kbin.AppendCompactString(kbin.AppendCompactString(b, m.ClientID), m.ClientHost)
	for _, topic := range m.Topics {
		b = kbin.AppendCompactString(b, topic)
	}
	return b
}

func (e *stored) marshal() []byte {
	if e == nil {
		return nil
	}
	b := kbin.AppendInt64(make([]byte, 1, 32+len(e.state)), int64(e.owner))
	b = kbin.AppendVarint(kbin.AppendVarlong(b, int64(e.sequence)), e.leaderEpoch)
	return append(kbin.AppendVarlong(b, e.version), e.state...)
}

func (l *ledger) marshal() []byte {
	b := kbin.AppendVarlong(kbin.AppendInt64([]byte{0}, int64(l.owner)), l.waitingSince)
	for kind, e := range l.losses {
		b = kbin.AppendVarlong(kbin.AppendVarlong(kbin.AppendVarlong(b, e.count), e.at), l.counted[kind])
	}
	return b
}

func readLedger(v *kbin.Reader) *ledger {
	l := &ledger{owner: uint64(v.Int64()), waitingSince: v.Varlong()}
	for kind := range l.losses {
		l.losses[kind] = loss{count: v.Varlong(), at: v.Varlong()}
		l.counted[kind] = v.Varlong()
	}
	return l
}

// Owns reports whether a key of __consumer_offsets belongs to a share group.
func Owns(key []byte) bool {
	kind := (&kbin.Reader{Src: key}).Int16()
	return groupRecord <= kind && kind <= ledgerRecord
}

// Replay applies a record for which Owns is true. It borrows key and value, and skips a malformed
// record with group.ErrRecord. Memory limits do not apply.
func (s *Groups) Replay(key, value []byte) error {
	k, v := &kbin.Reader{Src: key}, &kbin.Reader{Src: value}
	kind, id := k.Int16(), k.CompactString()
	valid := v.Int8() == 0
	var put, remove func(*shareGroup)
	switch kind {
	case groupRecord:
		epoch, hash, changed, topics := v.Varint(), v.Int64(), v.Varlong(), readTopics(v)
		put = func(g *shareGroup) {
			g.epoch, g.hash, g.changed = max(epoch, 1), hash, changed
			s.replaceTopics(g, topics)
		}
		remove = s.discard
	case memberRecord:
		m := &member{Member: Member{ID: k.CompactString(), Rack: v.CompactNullableString(), ClientID: v.CompactString(), ClientHost: v.CompactString()}}
		for len(v.Src) > 0 && valid {
			topic := v.CompactString()
			valid = len(m.Topics) == 0 || m.Topics[len(m.Topics)-1] < topic
			m.Topics = append(m.Topics, topic)
		}
		put = func(g *shareGroup) { s.setMember(g, m.ID, m) }
		remove = func(g *shareGroup) { s.setMember(g, m.ID, nil) }
	case ledgerRecord:
		p, l := group.Partition{Topic: k.Uuid(), Number: k.Varint()}, readLedger(v)
		put = func(g *shareGroup) { s.setLedger(g, p, l) }
		remove = func(g *shareGroup) { s.setLedger(g, p, nil) }
	default:
		p := group.Partition{Topic: k.Uuid(), Number: k.Varint()}
		e := &stored{owner: uint64(v.Int64()), sequence: uint64(v.Varlong()), leaderEpoch: v.Varint(), version: v.Varlong()}
		e.state = bytes.Clone(v.Src)
		_, err := e.state.Start()
		valid = valid && err == nil
		put = func(g *shareGroup) { s.setState(g, p, e) }
		remove = func(g *shareGroup) { s.setState(g, p, nil) }
	}
	switch {
	case !k.Ok() || value != nil && (!valid || !v.Ok()):
		return fmt.Errorf("%w: type %d of share group %.100q", group.ErrRecord, kind, id)
	case value != nil:
		put(s.ensure(id))
	case s.Has(id):
		remove(s.groups[id])
	}
	return nil
}

// discard applies a group's tombstone. The group has entries left only if corruption has destroyed
// their tombstones, or if a release without ledgers has deleted it.
func (s *Groups) discard(g *shareGroup) {
	for id := range g.members {
		s.setMember(g, id, nil)
	}
	for p := range g.states {
		s.setState(g, p, nil)
	}
	for p := range g.ledgers {
		s.setLedger(g, p, nil)
	}
	s.forget(g)
}

// Loaded ends the replay. Each member gets a full session timeout.
func (s *Groups) Loaded(env Env) {
	s.env = env
	for _, g := range s.sorted() {
		s.ledgersLoaded(g)
		session := env.Settings(g.id).Session
		for _, m := range g.members {
			s.keepAlive(m, session)
		}
	}
}
