package steps

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"
)

// An entry of the state, with all integers and floats in 8 bytes, little-endian:
//
//	key:   prefix of the step (8) | nothing for the null key, or "k" and the key
//	value: version (1) | sequence number of the last use | the step's own fields
const stateVersion = 1

// entryBytes estimates the memory of an entry, with a key of usual length and without its state.
const entryBytes = 200

var errState = errors.New("an entry of the state is damaged, or was written by a later release")

// state is what a step keeps for a key.
type state[S any] interface {
	*S
	// fields visits every stored field, to encode or to decode it.
	fields(c *codec)
}

type entry[S any] struct {
	state        S
	id           string
	sequence     uint64 // stored, so that a restored store evicts in the same order
	older, newer *entry[S]
	dirty        bool
	stored       bool // Changes has returned it, so its eviction must be returned too
}

// store keeps the state of the most recently used keys.
type store[S any, P state[S]] struct {
	keysMax int
	width   int // passed to the state's codec
	entries map[string]*entry[S]
	changed map[string]*entry[S] // nil for a deletion
	// ring links the entries by use: ring.newer is the oldest and ring.older the newest. It is built on
	// first use, because entries are restored in any order.
	ring     entry[S]
	sequence uint64
	id       []byte
}

func newStore[S any, P state[S]](keysMax, width int) *store[S, P] {
	return &store[S, P]{keysMax: keysMax, width: width, entries: map[string]*entry[S]{}, changed: map[string]*entry[S]{}}
}

func (e *entry[S]) key() []byte {
	if e.id == "" {
		return nil
	}
	return append([]byte{}, e.id[1:]...)
}

// find returns a key's entry, or nil.
func (s *store[S, P]) find(key []byte) *entry[S] {
	if s.id = s.id[:0]; key != nil {
		s.id = append(append(s.id, 'k'), key...)
	}
	return s.entries[string(s.id)]
}

// use returns a key's entry, which it creates if necessary, as the newest and as changed. It passes
// each entry that has to make room to evict.
func (s *store[S, P]) use(key []byte, evict func(*entry[S])) *entry[S] {
	s.link()
	e := s.find(key)
	if e != nil {
		e.unlink()
	} else {
		for len(s.entries) >= s.keysMax {
			s.evictOldest(evict)
		}
		e = &entry[S]{id: string(s.id)}
		_, e.stored = s.changed[e.id] // a deletion that is still to be returned
		s.entries[e.id] = e
	}
	s.sequence++
	e.sequence = s.sequence
	s.append(e)
	s.change(e)
	return e
}

// overfull reports whether more keys were restored than the store may keep.
func (s *store[S, P]) overfull() bool { return len(s.entries) > s.keysMax }

// evictOldest passes the least recently used entry to evict, and removes it.
func (s *store[S, P]) evictOldest(evict func(*entry[S])) {
	s.link()
	oldest := s.ring.newer
	evict(oldest)
	s.remove(oldest)
}

func (s *store[S, P]) change(e *entry[S]) {
	if !e.dirty {
		e.dirty, s.changed[e.id] = true, e
	}
}

func (s *store[S, P]) remove(e *entry[S]) {
	e.unlink()
	delete(s.entries, e.id)
	if delete(s.changed, e.id); e.stored {
		s.changed[e.id] = nil
	}
}

func (e *entry[S]) unlink() { e.older.newer, e.newer.older = e.newer, e.older }

func (s *store[S, P]) append(e *entry[S]) {
	e.older, e.newer = s.ring.older, &s.ring
	e.older.newer, e.newer.older = e, e
}

func (s *store[S, P]) link() {
	if s.ring.newer != nil {
		return
	}
	s.ring.newer, s.ring.older = &s.ring, &s.ring
	for _, e := range slices.SortedFunc(maps.Values(s.entries), func(a, b *entry[S]) int {
		return cmp.Or(cmp.Compare(a.sequence, b.sequence), cmp.Compare(a.id, b.id))
	}) {
		s.append(e)
		s.sequence = e.sequence
	}
}

// all visits the entries from the oldest to the newest.
func (s *store[S, P]) all(yield func(*entry[S]) bool) {
	s.link()
	for e := s.ring.newer; e != &s.ring && yield(e); {
		e = e.newer
	}
}

func (s *store[S, P]) restore(id string, value []byte) error {
	s.ring = entry[S]{}
	if value == nil {
		delete(s.entries, id)
		return nil
	}
	if len(value) == 0 || value[0] != stateVersion {
		return errState
	}
	e, c := &entry[S]{id: id, stored: true}, &codec{decoding: true, bytes: value[1:], width: s.width}
	c.bits(&e.sequence)
	if P(&e.state).fields(c); c.failed || len(c.bytes) > 0 {
		return errState
	}
	s.entries[id] = e
	return nil
}

func (s *store[S, P]) changes(prefix string, list []Entry) []Entry {
	c := &codec{width: s.width}
	for id, e := range s.changed {
		change := Entry{Key: []byte(prefix + id)}
		if e != nil {
			c.bytes = append(c.bytes[:0], stateVersion)
			c.bits(&e.sequence)
			P(&e.state).fields(c)
			change.Value, e.dirty, e.stored = slices.Clone(c.bytes), false, true
		}
		list = append(list, change)
	}
	clear(s.changed)
	return list
}

// codec appends fields to bytes or, when decoding, takes them from bytes.
type codec struct {
	bytes            []byte
	width            int // the number of fields that the step aggregates
	decoding, failed bool
}

func (c *codec) bits(v *uint64) {
	switch {
	case !c.decoding:
		c.bytes = binary.LittleEndian.AppendUint64(c.bytes, *v)
	case len(c.bytes) < 8:
		c.failed = true
	default:
		*v, c.bytes = binary.LittleEndian.Uint64(c.bytes), c.bytes[8:]
	}
}

func (c *codec) integers(list ...*int64) {
	for _, v := range list {
		bits := uint64(*v)
		c.bits(&bits)
		*v = int64(bits)
	}
}

func (c *codec) floats(list ...*float64) {
	for _, v := range list {
		bits := math.Float64bits(*v)
		c.bits(&bits)
		*v = math.Float64frombits(bits)
	}
}
