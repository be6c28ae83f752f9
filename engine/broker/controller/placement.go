package controller

import (
	"cmp"
	"encoding/binary"
	"slices"

	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// load counts each broker's replicas and preferred leaderships in a metadata snapshot. The counts
// are updated incrementally: moving to another snapshot costs time proportional to the topics that
// changed.
type load struct {
	at      *catalog.Snapshot
	brokers map[int32]brokerLoad
}

type brokerLoad struct{ replicas, leaders int }

// follow updates the counts to snapshot s. During a reassignment, the target replicas are counted.
func (l *load) follow(s *catalog.Snapshot) {
	if l.at == s {
		return
	}
	if l.at == nil || l.brokers == nil {
		l.at, l.brokers = catalog.Empty(s.Base()), map[int32]brokerLoad{}
	}
	catalog.Diff(l.at, s, func(before, after *catalog.Topic) {
		l.topic(before, after, -1)
		l.topic(after, before, 1)
	})
	l.at = s
}

// topic adds the argument by (1 or -1) to the per-broker counts for each partition of t whose
// replicas differ from those in other, which is the same topic in another snapshot. Comparing the
// addresses of the replica slices is enough to detect a difference: a change of the topic's
// assignment reallocates all those slices, and a leader or ISR change keeps them.
func (l *load) topic(t, other *catalog.Topic, by int) {
	if t == nil {
		return
	}
	for i, p := range t.Partitions {
		if other == nil || i >= len(other.Partitions) || &other.Partitions[i].Replicas[0] != &p.Replicas[0] {
			l.add(p.Target(), by)
		}
	}
}

// add adds a delta (1 or -1) to the counts of the brokers that hold one partition's replicas.
func (l *load) add(replicas []int32, by int) {
	for i, id := range replicas {
		b := l.brokers[id]
		b.replicas += by
		if i == 0 {
			b.leaders += by
		}
		l.brokers[id] = b
	}
}

// site is a candidate broker for replica placement.
type site struct {
	id        int32
	rack      string
	rotation  int   // the broker's position in this topic's round-robin order, which breaks ties
	freeSpace int   // free space for logs, on a scale from 1 to 11
	capacity  int64 // catalog.Broker.Capacity
	weight    int64 // see assignWeights

	load                          brokerLoad
	topicReplicas, topicPreferred int // replicas and preferred leaderships of the topic being placed
}

// sites returns the brokers on which a topic's replicas can be placed. Each gets a position in a
// round-robin order that depends on the topic id. Brokers that are shutting down, draining or
// suspended, or have no working log directory, are omitted if enough others remain for the
// replication factor.
func sites(s *catalog.Snapshot, f *facts, topic catalog.UUID, factor int) []*site {
	f.load.follow(s)
	var good, all []*site
	for b := range s.Brokers() {
		at := &site{id: b.ID, rack: b.Rack, freeSpace: 11 - b.UsedTenths, capacity: b.Capacity, weight: weightMax, load: f.load.brokers[b.ID]}
		all = append(all, at)
		if !f.leaving.has(s, b.ID) && !s.Draining(b.ID) && !s.Suspended(b.ID) && (len(b.LogDirs) == 0 || slices.ContainsFunc(b.LogDirs, func(d catalog.LogDir) bool { return !d.Failed })) {
			good = append(good, at)
		}
	}
	if len(good) >= factor {
		all = good
	}
	if len(all) > factor { // otherwise every broker gets every partition, and only leaders are chosen
		assignWeights(all)
	}
	if n := len(all); n > 0 {
		start := int(binary.BigEndian.Uint32(topic[:4]) % uint32(n))
		for i, at := range all {
			at.rotation = (i - start + n) % n
		}
	}
	return all
}

// placeReplicas assigns replicas to new partitions:
//
//   - The preferred leader is the broker that leads the fewest partitions of this topic, and then
//     the fewest overall.
//   - Followers go to racks that have no replica of the partition yet. Within those racks, they go
//     to the broker with the fewest replicas of this topic, and then the fewest overall.
//   - All counts are weighted by the disks' capacities (capacity.go). The overall counts are also
//     weighted by free space, so a broker with a half-full disk gets half as many replicas as one
//     with an empty disk of the same size.
//   - Ties are broken round-robin, starting at a broker that the topic id determines. After each
//     pass through the brokers, the followers are shifted by one more position, so that a failed
//     broker's leaderships spread over many others.
//
// As in Kafka's StripedReplicaPlacer, brokers without a rack form one rack. Unlike Kafka, place
// also uses cluster-wide counts, because many small topics would not balance otherwise.
func placeReplicas(s *catalog.Snapshot, f *facts, topic catalog.UUID, first, partitions, factor int) ([][]int32, *Error) {
	all := sites(s, f, topic, factor)
	n := len(all)
	refused := func(reason string, args ...any) ([][]int32, *Error) {
		return nil, refuse(kerr.InvalidReplicationFactor, "Unable to replicate the partition %d time(s): "+reason, append([]any{factor}, args...)...)
	}
	if n == 0 {
		return refused("All brokers are currently fenced.")
	}
	if factor > n {
		return refused("The target replication factor of %d cannot be reached because only %d broker(s) are registered or some brokers have all their log directories cordoned.", factor, n)
	}
	if t := s.TopicByID(topic); t != nil {
		for _, at := range all {
			for _, p := range t.Partitions {
				if i := slices.Index(p.Target(), at.id); i >= 0 {
					at.took(i == 0, false)
				}
			}
		}
	}
	replicas := make([][]int32, partitions)
	for i := range replicas {
		rotation := first + i
		leader := slices.MinFunc(all, func(a, b *site) int {
			return cmp.Or(compareCounts(a, b, a.topicPreferred, b.topicPreferred), compareShares(a, b, a.load.leaders, b.load.leaders),
				compareShares(a, b, a.load.replicas, b.load.replicas), cmp.Compare(a.after(rotation, n), b.after(rotation, n)))
		})
		chosen := []*site{leader}
		leader.took(true, true)
		for len(chosen) < factor {
			next := nextSite(all, chosen, leader.rotation+1+rotation/n)
			next.took(false, true)
			chosen = append(chosen, next)
		}
		for _, at := range chosen {
			replicas[i] = append(replicas[i], at.id)
		}
	}
	return replicas, nil
}

// compareShares compares the loads of brokers a and b, relative to their weights and free space, if
// each took one more replica or leadership. hasA and hasB are their current counts.
func compareShares(a, b *site, hasA, hasB int) int {
	return compareCounts(a, b, (hasA+1)*b.freeSpace, (hasB+1)*a.freeSpace)
}

// after returns how many steps this broker comes after the given position in the round-robin order
// of n brokers.
func (at *site) after(rotation, n int) int { return ((at.rotation-rotation)%n + n) % n }

// took counts one replica of the topic being placed on this broker, and also a leadership if
// preferred is true. The argument fresh is true for a newly placed replica, which is also added to
// the broker's cluster-wide load. An existing replica is already part of that load.
func (at *site) took(preferred, fresh bool) {
	at.topicReplicas++
	if fresh {
		at.load.replicas++
	}
	if preferred {
		at.topicPreferred++
		if fresh {
			at.load.leaders++
		}
	}
}

// nextSite returns the best broker for a partition's next replica. The has argument lists the
// brokers that already hold a replica. It returns nil if no other broker is left.
func nextSite(all, has []*site, rotation int) (best *site) {
	inRack := func(rack string) (n int) {
		for _, at := range has {
			if at.rack == rack {
				n++
			}
		}
		return n
	}
	bestRack := 0
	for _, at := range all {
		if slices.Contains(has, at) {
			continue
		}
		rack := inRack(at.rack)
		if best == nil || cmp.Or(cmp.Compare(rack, bestRack), compareCounts(at, best, at.topicReplicas, best.topicReplicas),
			compareShares(at, best, at.load.replicas, best.load.replicas), cmp.Compare(at.after(rotation, len(all)), best.after(rotation, len(all)))) < 0 {
			best, bestRack = at, rack
		}
	}
	return best
}
