package state

import (
	"slices"
	"sort"
)

// Window is the number of packet IDs of a session's queue. The higher IDs are for groups.
const Window = 32767

// Gone replaces the ID of an entry whose message was dropped after it may have been sent.
const Gone = -1

// Stage is the progress of one delivery.
type Stage byte

// The stages. Only Releasing has a record of its own, so a new hub may find the others Pending.
const (
	Pending   Stage = iota
	Releasing       // PUBREC has arrived
	Assigned        // sent to a member of a group
	Done
)

// Entry is one message in a queue.
type Entry struct {
	ID     int64
	Size   uint32
	QoS    byte
	Retain bool
	Stage  Stage
}

// NeedsMessage reports whether the entry's message may still have to be sent.
func (e *Entry) NeedsMessage() bool {
	return e.ID != Gone && (e.Stage == Pending || e.Stage == Assigned)
}

// Queue holds the messages for a session or a group. Entries have consecutive sequence numbers. A
// session's packet IDs follow from those, so that a new hub repeats them without a record.
type Queue struct {
	// Head is the sequence number of the first entry.
	Head    int64
	Entries []Entry
}

// PacketID returns the packet ID of a sequence number.
func PacketID(sequence int64) uint16 { return uint16(sequence%Window) + 1 }

// Sequence returns the first sequence number from Head on that has this packet ID.
func (q *Queue) Sequence(packetID uint16) int64 {
	return q.Head + (int64(packetID)-int64(PacketID(q.Head))+Window)%Window
}

// Tail returns the sequence number after the last entry.
func (q *Queue) Tail() int64 { return q.Head + int64(len(q.Entries)) }

// At returns an entry, which is valid until the queue changes, or nil.
func (q *Queue) At(sequence int64) *Entry {
	if sequence < q.Head || sequence >= q.Tail() {
		return nil
	}
	return &q.Entries[sequence-q.Head]
}

// Undelivered counts the entries below a sequence number that need their message.
func (q *Queue) Undelivered(below int64) (n int64) {
	for i := range q.index(below) {
		if q.Entries[i].NeedsMessage() {
			n++
		}
	}
	return n
}

// index returns the number of entries below a sequence number.
func (q *Queue) index(sequence int64) int { return int(min(max(sequence, q.Head), q.Tail()) - q.Head) }

func (s *State) push(q *Queue, e Entry) {
	q.Entries = append(q.Entries, e)
	s.Usage.Entries++
}

func (s *State) popBelow(q *Queue, sequence int64) {
	n := q.index(sequence)
	q.Head, q.Entries = q.Head+int64(n), q.Entries[n:]
	if s.Usage.Entries -= n; len(q.Entries) == 0 {
		q.Entries = nil
	}
}

// PopDone removes the entries at the head that are Done. The hub logs the new head later.
func (s *State) PopDone(q *Queue) {
	for len(q.Entries) > 0 && q.Entries[0].Stage == Done {
		s.popBelow(q, q.Head+1)
	}
}

// Received records the PUBREC for an entry.
type Received struct {
	ClientID string
	Sequence int64
}

func (r *Received) fields(c *codec) {
	c.kind(kindReceived)
	text(c, &r.ClientID)
	number(c, &r.Sequence)
}

func (r *Received) apply(s *State, _ int64) {
	if x := s.Session(r.ClientID); x != nil && x.At(r.Sequence) != nil {
		x.At(r.Sequence).Stage = Releasing
	}
}

// Completed removes a session's entries below Head.
type Completed struct {
	ClientID string
	Head     int64
}

func (r *Completed) fields(c *codec) {
	c.kind(kindCompleted)
	text(c, &r.ClientID)
	number(c, &r.Head)
}

func (r *Completed) apply(s *State, _ int64) {
	if x := s.Session(r.ClientID); x != nil {
		s.popBelow(&x.Queue, r.Head)
	}
}

// Cut drops the messages of a session's entries below a sequence number. The entries below Sent keep
// their packet IDs, because the client may know those. The others are removed, and their successors
// take their sequence numbers.
type Cut struct {
	ClientID    string
	Sent, Below int64
}

func (r *Cut) fields(c *codec) {
	c.kind(kindCut)
	text(c, &r.ClientID)
	number(c, &r.Sent)
	number(c, &r.Below)
}

func (r *Cut) apply(s *State, _ int64) {
	x := s.Session(r.ClientID)
	if x == nil {
		return
	}
	sent, below := x.index(min(r.Sent, r.Below)), x.index(r.Below)
	for i := range sent {
		e := &x.Entries[i]
		if e.ID = Gone; e.QoS == 1 && !x.Present {
			e.Stage = Done
		}
	}
	x.Entries = slices.Concat(x.Entries[:sent], x.Entries[below:])
	s.Usage.Entries -= below - sent
	if s.PopDone(&x.Queue); len(x.Entries) == 0 && !x.Present {
		for rank := range s.unexamined {
			s.unexamined[rank] = s.oldest
		}
	}
}

// GroupCompleted removes a group's entries whose message ID is below BelowID. A group's sequence
// numbers are not stored, because it may be older than its first persistent member.
type GroupCompleted struct {
	Filter  string
	BelowID int64
}

func (r *GroupCompleted) fields(c *codec) {
	c.kind(kindGroupCompleted)
	text(c, &r.Filter)
	number(c, &r.BelowID)
}

func (r *GroupCompleted) apply(s *State, _ int64) {
	if g, ok := s.Groups.Get(r.Filter); ok {
		n := sort.Search(len(g.Entries), func(i int) bool { return g.Entries[i].ID >= r.BelowID })
		s.popBelow(&g.Queue, g.Head+int64(n))
		s.PopDone(&g.Queue)
	}
}
