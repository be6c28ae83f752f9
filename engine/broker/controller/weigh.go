package controller

import (
	"slices"
	"time"

	"cairn/engine/kafka/catalog"
)

// Brokers with the same number of replicas can hold very different amounts of data. So when the
// controller has no other reassignments to make, it periodically asks the brokers for their
// partition sizes. A broker with much more data for its capacity than another then swaps a large
// partition for a small one, which keeps the replica counts balanced.

const (
	// weighInterval is the interval between requests for the partition sizes.
	// weighIntervalUneven replaces it while one disk is much fuller than another.
	weighInterval       = 30 * time.Minute
	weighIntervalUneven = time.Minute
	// exchangeBytesMin is the minimum difference in stored bytes between two brokers that justifies
	// swapping partitions between them. The difference must also be at least a fifth of the fuller
	// broker's data. On a small disk, a fifth of its capacity is enough (spreadBroker.gapMin).
	exchangeBytesMin = 1 << 30
)

// weighing collects the brokers' partition sizes.
type weighing struct {
	missing int
	bytes   map[int32]map[replicaKey]int64
}

// weigh requests the partition sizes from all brokers, if weighInterval has passed.
func (o *owner) weigh(s *catalog.Snapshot) {
	early := time.Duration(0)
	if unevenlyFull(s) {
		early = weighInterval - weighIntervalUneven
	}
	if due := o.weighAt - early; o.now < due {
		o.healLater(due - o.now)
		return
	}
	o.weighAt = o.now + weighInterval
	o.healLater(weighInterval - early)
	o.weighing = weighing{s.BrokerCount(), map[int32]map[replicaKey]int64{}}
	for b := range s.Brokers() {
		id, generation, post := b.ID, o.generation, o.post
		o.brokers.HighestEpochs(id, func(logs []PartitionEpoch, err error) {
			post(message{kind: weighed, generation: generation, broker: id, logs: logs, err: err})
		})
	}
}

// unevenlyFull reports whether one broker is running out of space while another has plenty.
func unevenlyFull(s *catalog.Snapshot) bool {
	least, most := 10, 0
	for b := range s.Brokers() {
		least, most = min(least, b.UsedTenths), max(most, b.UsedTenths)
	}
	return most >= 7 && most-least >= 3
}

// weighed stores one broker's partition sizes. The sizes are used only if every broker responds;
// otherwise they are requested again after weighInterval.
func (o *owner) weighed(m *message) {
	w := &o.weighing
	if m.generation != o.generation || m.err != nil || w.bytes == nil {
		return
	}
	has := map[replicaKey]int64{}
	for _, l := range m.logs {
		has[replicaKey{l.Topic, l.Partition}] = l.Bytes
	}
	if w.bytes[m.broker] = has; len(w.bytes) == w.missing {
		o.facts.bytes, w.bytes = w.bytes, nil
		o.healLater(0)
	}
}

// exchange is a pair of replica moves that swaps a large and a small partition between two brokers.
type exchange struct {
	heavy, light     *spreadPartition
	heavyTo, lightTo []int32
}

// exchange returns the next swap of a large and a small partition between two brokers, or nil if
// none is worthwhile. A swap reduces the difference in stored bytes between the two brokers by at
// least a quarter.
func (v *spread) exchange() *exchange {
	total := map[int32]int64{}
	for _, at := range v.at {
		if v.bytes[at.id] == nil {
			return nil
		}
		for _, n := range v.bytes[at.id] {
			total[at.id] += n
		}
	}
	for _, a := range v.at {
		for _, b := range v.at {
			gap := bytesGap(a, b, total[a.id], total[b.id])
			if gap < a.gapMin(total[a.id]) || b.freeSpace < a.freeSpace {
				continue
			}
			if x := v.between(a, b, gap); x != nil {
				for _, one := range []struct {
					p        *spreadPartition
					from, to int32
				}{{x.heavy, a.id, b.id}, {x.light, b.id, a.id}} {
					key := replicaKey{one.p.topic.ID, one.p.index}
					v.bytes[one.to][key] = v.bytes[one.from][key]
					delete(v.bytes[one.from], key)
				}
				v.take(x.heavy, x.heavyTo)
				v.take(x.light, x.lightTo)
				return x
			}
		}
	}
	return nil
}

// between chooses two partitions to swap between brokers a and b. It takes the smallest movable
// partition on b, and the partition on a that best evens out the two brokers' data sizes.
func (v *spread) between(a, b *spreadBroker, gap int64) *exchange {
	size := func(p *spreadPartition, at *spreadBroker) int64 {
		return v.bytes[at.id][replicaKey{p.topic.ID, p.index}]
	}
	movable := func(p *spreadPartition, from, to *spreadBroker) bool {
		v.crowded(p.replicas)
		return slices.Contains(p.replicas, from.id) && !slices.Contains(p.replicas, to.id) && !v.crowds(from, to)
	}
	var heavy, light *spreadPartition
	for _, p := range v.partitions {
		if movable(p, b, a) && (light == nil || size(p, b) < size(light, b)) {
			light = p
		}
	}
	if light == nil {
		return nil
	}
	left := gap * 3 / 4
	for _, p := range v.partitions {
		if d := size(p, a) - size(light, b); movable(p, a, b) && max(gap-2*d, 2*d-gap) <= left {
			heavy, left = p, max(gap-2*d, 2*d-gap)
		}
	}
	if heavy == nil {
		return nil
	}
	return &exchange{
		heavy: heavy, heavyTo: with(heavy.replicas, slices.Index(heavy.replicas, a.id), b.id),
		light: light, lightTo: with(light.replicas, slices.Index(light.replicas, b.id), a.id),
	}
}
