package controller

import (
	"cmp"
	"maps"
	"slices"

	"cairn/engine/kafka/catalog"
)

// spread balances replicas, and then preferred leaderships, across the brokers, for example after a
// broker has joined. It finds one move at a time, in this order of priority:
//
//  1. Move a replica out of a rack that has at least two more replicas of its partition than
//     another rack.
//  2. Move a replica from a broker with more replicas for its disk's capacity to one with fewer,
//     unless that worsens the partition's rack balance or the target has too little free space.
//  3. Move a partition's preferred leadership from a broker with more leaderships to one with
//     fewer.
//
// Once the counts are balanced, weigh.go balances the data by exchanging large and small
// partitions.
//
// No replica moves back and forth, even if disk usage changes meanwhile. To see why, take three
// sums of squares: of each partition's replicas per rack, of the replicas per broker (each square
// divided by the broker's weight, see capacity.go), and of the leaderships per broker. A move of kind
// 1, 2 or 3 reduces the sum with that number and never increases an earlier sum, so the process
// terminates.
type spread struct {
	at         []*spreadBroker
	partitions []*spreadPartition
	bytes      map[int32]map[replicaKey]int64
	in         []int // one partition's number of replicas in each rack; filled by spread.crowded
}

// spreadBroker is a broker with its load, including the planned moves.
type spreadBroker struct {
	id               int32
	rack             int   // index of the rack, in order of first appearance
	freeSpace        int   // free space for logs, on a scale from 1 to 11
	capacity, weight int64 // as in site
	brokerLoad
}

// spreadPartition is a partition that may be moved.
type spreadPartition struct {
	topic    *catalog.Topic
	index    int32
	replicas []int32
	skew     map[int32]int // the topic's number of replicas on each broker
}

// newSpread collects the movable partitions: those with a leader, a full ISR and no reassignment.
// Private logs and topics with a manual assignment are never moved.
func newSpread(s *catalog.Snapshot, f *facts) *spread {
	v := &spread{bytes: map[int32]map[replicaKey]int64{}}
	for id, has := range f.bytes {
		v.bytes[id] = maps.Clone(has)
	}
	var racks []string
	for _, at := range sites(s, f, catalog.ZeroUUID, 1) {
		rack := slices.Index(racks, at.rack)
		if rack < 0 {
			rack, racks = len(racks), append(racks, at.rack)
		}
		v.at = append(v.at, &spreadBroker{id: at.id, rack: rack, freeSpace: at.freeSpace, capacity: at.capacity, weight: at.weight, brokerLoad: at.load})
	}
	v.in = make([]int, len(racks))
	if f.bytes == nil && !v.uneven(s) {
		return v
	}
	for t := range s.Topics() {
		if t.Deleting || t.ManuallyAssigned || catalog.IsPrivate(t.Name) {
			continue
		}
		skew := map[int32]int{}
		for i, p := range t.Partitions {
			for _, id := range p.Target() {
				skew[id]++
			}
			if p.HasState && !p.Reassigning() && s.LeaderOf(p) != catalog.NoLeader && within(p.Replicas, p.ISR) {
				v.partitions = append(v.partitions, &spreadPartition{t, int32(i), p.Replicas, skew})
			}
		}
	}
	return v
}

// uneven reports whether the replicas or leaderships might be unbalanced across brokers or racks.
// It runs after every change of the cluster metadata, so it must be cheap for a balanced cluster.
func (v *spread) uneven(s *catalog.Snapshot) bool {
	for _, a := range v.at {
		for _, b := range v.at {
			if outweighs(a.replicas, b.replicas) || outweighs(a.leaders, b.leaders) || b.relieves(a) {
				return true
			}
		}
	}
	for t := range s.Topics() {
		for _, p := range t.Partitions {
			if v.crowded(p.Replicas) {
				return true
			}
		}
	}
	return false
}

// crowded reports whether one rack has at least two more of a partition's replicas than another
// rack. It leaves the counts per rack in v.in.
func (v *spread) crowded(replicas []int32) bool {
	if len(v.in) < 2 {
		return false
	}
	clear(v.in)
	for _, id := range replicas {
		if at := v.broker(id); at != nil {
			v.in[at.rack]++
		}
	}
	return slices.Max(v.in)-slices.Min(v.in) > 1
}

// outweighs reports whether one broker's count a of replicas or leaderships exceeds another's count
// b by enough to justify a move: by at least two, and by more than a tenth of a.
func outweighs(a, b int) bool { return a-b > max(1, a/10) }

// fits reports whether moving one replica or leadership from broker a to broker b is worthwhile,
// and improves their balance relative to their free space. hasA and hasB are their current counts.
func (b *spreadBroker) fits(a *spreadBroker, hasB, hasA int) bool {
	return outweighs(hasA, hasB) && (2*hasB+1)*a.freeSpace < (2*hasA-1)*b.freeSpace
}

// next returns the best move, as a partition and its new replicas, or nil if the cluster is
// balanced.
func (v *spread) next() (*spreadPartition, []int32) {
	for _, kind := range []func(*spreadPartition, func(int, []int32)){v.apart, v.level, v.lead} {
		var found *spreadPartition
		var to []int32
		best := 0
		for _, p := range v.partitions {
			kind(p, func(gain int, replicas []int32) {
				if gain > best {
					found, to, best = p, replicas, gain
				}
			})
		}
		if found != nil {
			v.take(found, to)
			return found, to
		}
	}
	return nil, nil
}

// apart proposes, through the offer callback, moves of one of the partition's replicas to a rack
// that has fewer of them.
func (v *spread) apart(p *spreadPartition, offer func(int, []int32)) {
	if !v.crowded(p.replicas) {
		return
	}
	v.moves(p, func(i int, a, b *spreadBroker) {
		if fewer := v.in[a.rack] - v.in[b.rack]; fewer > 1 {
			offer(fewer<<20-b.replicas, with(p.replicas, i, b.id))
		}
	})
}

// level proposes, through the offer callback, moves of one of the partition's replicas to a broker
// with fewer replicas overall. The moves are scored by, in this order:
//
//  1. the difference between the two brokers' replica counts, relative to their weights;
//  2. the same difference for this topic alone;
//  3. moving the preferred leader if the source broker has more leaderships than the target, and a
//     follower otherwise.
func (v *spread) level(p *spreadPartition, offer func(int, []int32)) {
	v.crowded(p.replicas)
	v.moves(p, func(i int, a, b *spreadBroker) {
		if !b.relieves(a) || v.crowds(a, b) {
			return
		}
		gain := surplus(a, b)<<20 + (p.skew[a.id]-p.skew[b.id]+1<<10)<<2
		if (i == 0) == (a.leaders > b.leaders) {
			gain++
		}
		offer(gain, with(p.replicas, i, b.id))
	})
}

// lead proposes making another of the partition's replicas its preferred leader.
func (v *spread) lead(p *spreadPartition, offer func(int, []int32)) {
	a := v.broker(p.replicas[0])
	for i, id := range p.replicas[1:] {
		if b := v.broker(id); a != nil && b != nil && b.fits(a, b.leaders, a.leaders) {
			to := slices.Clone(p.replicas)
			to[0], to[i+1] = to[i+1], to[0]
			offer(a.leaders-b.leaders, to)
		}
	}
}

// moves yields every possible move of one of the partition's replicas: from its broker a to a
// broker b that has no replica of the partition.
func (v *spread) moves(p *spreadPartition, yield func(i int, a, b *spreadBroker)) {
	for i, id := range p.replicas {
		a := v.broker(id)
		if a == nil {
			continue
		}
		for _, b := range v.at {
			if !slices.Contains(p.replicas, b.id) {
				yield(i, a, b)
			}
		}
	}
}

// crowds reports whether moving a replica from broker a to broker b would worsen the partition's
// rack balance. It reads the partition's replica counts per rack from v.in, so spread.crowded must
// have been called for that partition first.
func (v *spread) crowds(a, b *spreadBroker) bool {
	return a.rack != b.rack && v.in[b.rack] >= v.in[a.rack]
}

func (v *spread) broker(id int32) *spreadBroker {
	i, ok := slices.BinarySearchFunc(v.at, id, func(at *spreadBroker, id int32) int { return cmp.Compare(at.id, id) })
	if !ok {
		return nil
	}
	return v.at[i]
}

// take applies a move to the counts, and excludes the partition from further moves.
func (v *spread) take(p *spreadPartition, to []int32) {
	count := func(replicas []int32, by int) {
		for i, id := range replicas {
			p.skew[id] += by
			if at := v.broker(id); at != nil {
				at.replicas += by
				if i == 0 {
					at.leaders += by
				}
			}
		}
	}
	count(p.replicas, -1)
	count(to, 1)
	v.partitions = slices.DeleteFunc(v.partitions, func(o *spreadPartition) bool { return o == p })
}

// with returns a copy of replicas with element i replaced by id.
func with(replicas []int32, i int, id int32) []int32 {
	to := slices.Clone(replicas)
	to[i] = id
	return to
}
