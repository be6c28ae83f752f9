package controller

import (
	"cmp"
	"slices"
)

// weightMax is the weight of the brokers with the largest disks.
const weightMax = 1000

// assignWeights gives each broker a weight in proportion to its catalog.Broker.Capacity. Brokers get
// replicas in proportion to their weights.
//
// A capacity within 30 % of the next larger class gets that class's weight, so that similar disks hold
// equal numbers of replicas. All weights are equal if a broker does not report its capacity.
func assignWeights(all []*site) {
	known := !slices.ContainsFunc(all, func(at *site) bool { return at.capacity <= 0 })
	var largest, class float64
	for _, at := range slices.SortedFunc(slices.Values(all), func(a, b *site) int { return cmp.Compare(b.capacity, a.capacity) }) {
		if !known {
			at.weight = weightMax
			continue
		}
		capacity := float64(at.capacity)
		largest = max(largest, capacity)
		if class == 0 || capacity < 0.7*class {
			class = capacity
		}
		at.weight = max(int64(weightMax*class/largest), 1)
	}
}

// compareCounts compares two brokers' counts relative to their weights.
func compareCounts(a, b *site, hasA, hasB int) int {
	return cmp.Compare(int64(hasA)*b.weight, int64(hasB)*a.weight)
}

// relieves reports whether moving one replica from broker a to broker b is worthwhile. Between
// unequal weights, the move must reduce the sum of the squared counts per weight by a margin, and
// also do so relative to the free space.
func (b *spreadBroker) relieves(a *spreadBroker) bool {
	if a.weight == b.weight {
		return b.fits(a, b.replicas, a.replicas)
	}
	added, removed := int64(2*b.replicas+1)*a.weight, int64(2*a.replicas-1)*b.weight
	return 11*added < 10*removed && added*int64(a.freeSpace) < removed*int64(b.freeSpace)
}

// surplus ranks the moves that relieve broker a. Between the largest brokers, it is the difference
// of their replica counts.
func surplus(a, b *spreadBroker) int {
	n := (int64(2*a.replicas-1)*weightMax/a.weight-int64(2*b.replicas+1)*weightMax/b.weight)/2 + 1
	return int(min(max(n, 1), 2000)) // the score must fit in 32 bits
}

// bytesGap returns twice the number of bytes that must move from broker a to broker b to make their
// disks equally full. Between equal weights, that is the difference of their stored bytes.
func bytesGap(a, b *spreadBroker, hasA, hasB int64) int64 {
	return int64(2 * (float64(hasA)*float64(b.weight) - float64(hasB)*float64(a.weight)) / float64(a.weight+b.weight))
}

// gapMin returns the smallest bytesGap that justifies swapping partitions away from a broker that
// stores the given number of bytes.
func (a *spreadBroker) gapMin(has int64) int64 {
	least := int64(exchangeBytesMin)
	if a.capacity > 0 {
		least = min(least, a.capacity/5)
	}
	return max(least, has/5)
}
