package txn

import (
	"cmp"
	"slices"
	"time"
)

// State is where a transactional id stands. The numbers are those of the log (TransactionState).
type State int8

// The states. Dead is never written: the id has a tombstone.
const (
	Empty State = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
	Dead
)

var stateNames = [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence"}

// String is the state's name for Kafka's tools.
func (s State) String() string { return stateNames[s] }

// IsState reports whether Kafka has a state of that name. The last one is never seen.
func IsState(name string) bool { return slices.Contains(stateNames[:], name) }

// preparing means that the outcome is decided, and partitions wait for their markers.
func (s State) preparing() bool { return s == PrepareCommit || s == PrepareAbort }

// open means that a transaction is under way.
func (s State) open() bool { return s == Ongoing || s.preparing() }

const (
	noProducer = int64(-1)
	noEpoch    = int16(-1)
	noTime     = int64(-1)
	// epochLast is the last epoch that a client may have: one more is for fencing it
	// (TransactionMetadata.isEpochExhausted).
	epochLast = int16(1<<15 - 2)
)

// Version is the level of the feature transaction.version that a client speaks.
type Version int8

// BumpsEpoch is the version from which on the epoch rises with each transaction (KIP-890).
const BumpsEpoch Version = 2

// Partition is one that takes part in a transaction.
type Partition struct {
	Topic     string
	Partition int32
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// metadata is what a record says of a transactional id. A value is not changed once it is decided,
// its slices included.
type metadata struct {
	producer int64
	epoch    int16
	// last is the epoch before, by which a retry is known; it is not in the log, as in Kafka.
	last int16
	// previous is the producer id before, and next the one that follows when the transaction is
	// complete: the epoch is exhausted.
	previous, next   int64
	timeout          time.Duration
	state            State
	partitions       []Partition // sorted, each once
	started, updated int64       // wall clock, milliseconds; noTime: never
	version          Version     // that the client spoke
}

// with returns both sets of partitions together.
func with(old, more []Partition) []Partition {
	all := append(slices.Clone(old), more...)
	slices.SortFunc(all, comparePartitions)
	return slices.Compact(all)
}

func (m *metadata) has(all []Partition) bool {
	return !slices.ContainsFunc(all, func(p Partition) bool {
		_, ok := slices.BinarySearchFunc(m.partitions, p, comparePartitions)
		return !ok
	})
}

func (m *metadata) exhausted() bool { return m.epoch >= epochLast }

// transaction is one transactional id.
type transaction struct {
	id string
	metadata
	// pending is the change that is decided and not committed, or nil.
	pending *change
	// left are the partitions whose marker is not written yet; only while the state is preparing.
	left []Partition
	// delayed are requests that wait for a change, in their order.
	delayed []delayed
	// since is when the transaction began here, by the monotonic clock: since it was loaded, at most.
	since time.Duration
	// early is the last commit that was told to come once more, behind the transaction's records.
	early *End

	used      time.Duration // the last request or change, by the monotonic clock
	bytes     int32         // counted in Transactions.bytes
	changedIn uint32        // cold.scans at the last change
	reused    bool          // it has had more than one transaction
}

// busy means that a change is on its way, which everybody else waits for. The one to complete begins
// as soon as the outcome is committed.
func (t *transaction) busy() bool { return t.pending != nil || t.state.preparing() }

// change is a record that is not committed yet, and what follows from it.
type change struct {
	metadata
	after  uint64 // the batch that holds it
	to     Ticket // who asked; 0: nobody
	answer func(*transaction) Answer
}
