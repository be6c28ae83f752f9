package transform

import (
	"cmp"
	"math"
	"slices"

	"cairn/engine/servicekit/kafkaclient"
)

// growth orders the reading of an input to which partitions were added, so that a key's records in
// its old partition come before those in its new one. The backlog is read in phases:
//
//  1. The old partitions, up to the time of the first record in a new one. Keys also move between
//     old partitions, and only timestamps tell when.
//  2. The rest of the old partitions.
//  3. The new partitions. Until they are read, no key counts as idle.
//
// A session that starts in between plans the phases again.
type growth struct {
	// ordered is the number of partitions whose backlog needs no order.
	ordered int
	// phases has, by partition, the offsets at which the remaining phases end.
	phases [][]int64
	// keysMove means that partitions were added at some time.
	keysMove bool
}

func (in *input) growing() bool { return in.growth.ordered < len(in.partitions) }

// limit returns the offset before which a partition may be read now.
func (in *input) limit(p *partition) int64 {
	switch phases := in.growth.phases; {
	case !in.growing():
		return math.MaxInt64
	case len(phases) == 0 || int(p.index) >= len(phases[0]):
		return 0
	default:
		return min(phases[0][p.index], p.Latest) // the log may have been truncated
	}
}

// due ends the phases that are complete, and returns the partitions to read.
func (s *session) due() []*partition {
	in, g := s.input, &s.input.growth
	for in.growing() {
		list := slices.DeleteFunc(slices.Clone(in.partitions), func(p *partition) bool { return p.At.Offset >= in.limit(p) })
		if len(list) > 0 || len(g.phases) == 0 {
			return list
		}
		if len(g.phases) == 1 {
			g.ordered, s.dirty, s.nextRefresh = len(g.phases[0]), true, 0 // it may have grown again
		}
		g.phases = g.phases[1:]
	}
	return in.partitions
}

// noticeGrowth refreshes the input if it has new partitions. A record whose key has moved between
// old partitions must not be processed before that.
func (s *session) noticeGrowth() error {
	if catalog := s.node.deps.Catalog; catalog != nil {
		if t := catalog().Topic(s.spec.From); t != nil && len(t.Partitions) > len(s.input.partitions) {
			return s.refresh()
		}
	}
	return nil
}

// planGrowth plans the phases if partitions were added. After a failed lookup, the next refresh does.
func (s *session) planGrowth(t *kafkaclient.Topic) error {
	in, g := s.input, &s.input.growth
	if !in.growing() || len(g.phases) > 0 {
		return nil
	}
	old, added := in.partitions[:g.ordered], in.partitions[g.ordered:]
	err := in.Measure(s.ctx, in.partitions)
	search := func(partitions []*partition, timestamp int64) (found []*kafkaclient.Lookup) {
		for _, p := range partitions {
			found = append(found, &kafkaclient.Lookup{Partition: p.Name, Broker: t.LeaderOf(p.index).Broker, Timestamp: timestamp})
		}
		s.identity.kafka.ListOffsets(s.ctx, found, true)
		return slices.DeleteFunc(found, func(l *kafkaclient.Lookup) bool {
			err = cmp.Or(err, l.Err)
			return l.Err != nil || l.Offset < 0
		})
	}
	var ends []int64
	for _, p := range in.partitions {
		ends = append(ends, p.Latest)
	}
	before, since := slices.Clone(ends[:len(old)]), int64(math.MaxInt64)
	for _, first := range search(added, 0) {
		since = min(since, max(first.Found, 0))
	}
	for _, l := range search(old, since) {
		before[l.Index] = l.Offset
	}
	if err != nil {
		s.readFailed(added[0], err)
	} else {
		g.phases = [][]int64{before, ends[:len(old)], ends}
	}
	g.keysMove = true
	return s.child.MoveKeys()
}
