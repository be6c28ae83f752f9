package share

// Loss is a way in which a record leaves a queue without being accepted. The values are stored.
type Loss int

// The kinds of loss.
const (
	Exhausted    Loss = iota // reached the delivery limit, and got no dead letter
	Discarded                // rejected, and got no dead letter
	DeadLettered             // rejected or at the delivery limit, and got a dead letter
	Expired                  // deleted from the log before it was finished
	Compacted                // removed by compaction before it was finished
	Skipped                  // was in the log when a new group began at its end
	Missed                   // like Skipped, but the group was already running
	LossKinds
)

// Losses holds a number of offsets for each kind of loss.
type Losses [LossKinds]int64

// Plus returns the sums.
func (l Losses) Plus(more Losses) Losses {
	for kind := range l {
		l[kind] += more[kind]
	}
	return l
}

// Since returns by how much the numbers have grown.
func (l Losses) Since(earlier Losses) Losses {
	for kind := range l {
		l[kind] = max(l[kind]-earlier[kind], 0)
	}
	return l
}

// Losses returns the losses among the counts, except the skipped offsets.
func (c Counts) Losses() Losses {
	return Losses{
		Exhausted: c.Exhausted, Discarded: c.Discarded, DeadLettered: c.DeadLettered, Expired: c.Expired, Compacted: c.Missing,
	}
}
