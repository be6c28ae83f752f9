package sharegroup

import (
	"bytes"
	"slices"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share"

	"github.com/twmb/franz-go/pkg/kerr"
)

// stored is the coordinator's entry for a share-partition. See Store for most fields.
type stored struct {
	state           share.State
	owner, sequence uint64
	leaderEpoch     int32
	version         int64 // a Topics.Version in which the topic existed
}

func (e *stored) size() int64 {
	if e == nil {
		return 0
	}
	return storedBytes + int64(len(e.state))
}

func (q *Store) run(s *Groups, g *shareGroup) *Response {
	if g == nil {
		return notFound()
	}
	if q.Owner == 0 {
		return &Response{}
	}
	if _, err := q.State.Start(); err != nil {
		return Refuse(kerr.InvalidRequest, "")
	}
	old := g.states[q.Partition]
	switch {
	case q.Sequence == 0:
		return q.load(s, g, old)
	case old == nil || old.owner != q.Owner || q.Sequence < old.sequence:
		return Refuse(kerr.FencedStateEpoch, "")
	}
	// The losses precede the state that archives them, so no prefix of the log hides one.
	lost := s.countLosses(g, q)
	if q.State.Finished()-old.state.Finished() > lost[share.Expired] { // retention is no progress
		s.restartWatch(g, q.Partition)
	}
	if old.leaderEpoch != q.LeaderEpoch || !bytes.Equal(old.state, q.State) {
		// Progress is never refused for lack of memory. The leaders limit the records in flight.
		s.put(g, q.Partition, &stored{q.State, q.Owner, q.Sequence, q.LeaderEpoch, old.version})
	}
	return &Response{Counted: true, Lost: lost != share.Losses{}}
}

func (q *Store) load(s *Groups, g *shareGroup, old *stored) *Response {
	e := &stored{state: q.State, owner: q.Owner, leaderEpoch: q.LeaderEpoch, version: s.env.Topics.Version()}
	if q.Number >= s.env.Topics.Partitions(q.Topic) {
		return Refuse(kerr.UnknownTopicOrPartition, "")
	}
	if q.Background && (old == nil || q.LeaderEpoch < old.leaderEpoch) {
		return Refuse(kerr.FencedStateEpoch, "")
	}
	if old != nil { // only a new state has the sequence 0, so a repeated load reports Created too
		e.state, e.leaderEpoch, e.sequence = old.state, old.leaderEpoch, 1
	} else if refusal := s.admit(g, e.size()); refusal != nil {
		return refusal
	}
	var lost bool
	if old == nil {
		lost = s.countSkipped(g, q)
		s.rememberTopic(g, q.Topic)
		s.storeTopics(g)
	}
	if old == nil || old.owner != q.Owner { // a repeated load must not reset the sequence
		s.put(g, q.Partition, e)
	}
	return &Response{
		Offsets: []Offset{{q.Partition, e.state, e.leaderEpoch}}, Created: g.states[q.Partition].sequence == 0, Counted: true, Lost: lost,
	}
}

func (*ReadOffsets) run(s *Groups, g *shareGroup) *Response {
	a := &Response{}
	if g == nil {
		return a
	}
	a.Recreated = s.recreated(g)
	for p, e := range g.states {
		a.Offsets = append(a.Offsets, Offset{p, e.state, e.leaderEpoch})
	}
	for name := range g.subscribed() {
		id, _ := s.env.Topics.ID(name)
		for n := range s.env.Topics.Partitions(id) {
			if p := (group.Partition{Topic: id, Number: n}); g.states[p] == nil {
				a.Offsets = append(a.Offsets, Offset{Partition: p})
			}
		}
	}
	slices.SortFunc(a.Offsets, func(x, y Offset) int { return x.Compare(y.Partition) })
	return a
}

func (q *AlterOffsets) run(s *Groups, g *shareGroup) *Response {
	if g != nil && len(g.members) > 0 {
		return Refuse(kerr.NonEmptyGroup, "")
	}
	var growth int64
	for _, o := range q.Offsets {
		if s.env.Topics.Name(o.Topic) == "" { // the caller's metadata is a moment newer or older
			return Refuse(kerr.CoordinatorLoadInProgress, "")
		}
		if growth += storedBytes + int64(len(o.State)); g != nil {
			growth -= g.states[o.Partition].size()
		}
	}
	if refusal := s.admit(g, growth); refusal != nil {
		return refusal
	}
	if len(q.Offsets) == 0 {
		return &Response{}
	}
	g = s.ensure(q.Group)
	s.advance(g, true)
	for _, o := range q.Offsets {
		var e *stored
		if o.State != nil {
			e = &stored{state: o.State, leaderEpoch: o.LeaderEpoch, version: s.env.Topics.Version()}
			s.restartWatch(g, o.Partition)
			s.setTopic(g, s.env.Topics.Name(o.Topic), nil) // it no longer counts as recreated
			s.rememberTopic(g, o.Topic)
		}
		s.put(g, o.Partition, e)
	}
	s.storeTopics(g)
	return &Response{}
}

func (q *DeleteOffsets) run(s *Groups, g *shareGroup) *Response {
	switch {
	case g == nil:
		return notFound()
	case len(g.members) > 0:
		return Refuse(kerr.NonEmptyGroup, "")
	}
	var gone []Offset
	for _, id := range s.recreated(g) {
		if q.Topics[id] {
			gone = append(gone, Offset{Partition: group.Partition{Topic: id}})
		}
	}
	for id := range q.Topics {
		s.setTopic(g, s.env.Topics.Name(id), nil)
	}
	s.storeTopics(g)
	return &Response{Offsets: append(gone, s.dropStates(g, func(p group.Partition) bool { return q.Topics[p.Topic] })...)}
}

func (s *Groups) dropStates(g *shareGroup, chosen func(group.Partition) bool) (gone []Offset) {
	for p := range g.states {
		if chosen(p) {
			gone = append(gone, Offset{Partition: p})
		}
	}
	slices.SortFunc(gone, func(x, y Offset) int { return x.Compare(y.Partition) })
	for _, o := range gone {
		s.put(g, o.Partition, nil)
	}
	return gone
}

// put is like setState, but also writes the record.
func (s *Groups) put(g *shareGroup, p group.Partition, e *stored) {
	s.setState(g, p, e)
	s.write(stateKey(g.id, p), e.marshal())
	if e == nil {
		s.dropLedger(g, p)
		delete(g.watches, p)
	}
}

// setState adds or replaces a share-partition, or removes it if e is nil.
func (s *Groups) setState(g *shareGroup, p group.Partition, e *stored) {
	s.bytes += e.size() - g.states[p].size()
	if g.states[p] = e; e == nil {
		delete(g.states, p)
	}
}
