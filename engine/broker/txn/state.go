package txn

import (
	"cmp"
	"slices"
	"time"
)

// State is the state of a transactional id. The values are those stored in the log
// (TransactionState).
type State int8

// Transaction states. Dead is never written; the id gets a tombstone instead.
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

// String returns Kafka's name for the state.
func (s State) String() string { return stateNames[s] }

// IsState reports whether name is one of Kafka's transaction states. That includes
// PrepareEpochFence, which cairn never uses.
func IsState(name string) bool { return slices.Contains(stateNames[:], name) }

// preparing reports whether the outcome is decided but the markers are not all written.
func (s State) preparing() bool { return s == PrepareCommit || s == PrepareAbort }

// open reports whether a transaction is in progress.
func (s State) open() bool { return s == Ongoing || s.preparing() }

const (
	noProducer = int64(-1)
	noEpoch    = int16(-1)
	noTime     = int64(-1)
	// epochLast is the highest producer epoch that a client may have. The next higher epoch is
	// reserved for fencing that client (Kafka's TransactionMetadata.isEpochExhausted).
	epochLast = int16(1<<15 - 2)
)

// Version is a version of the transaction protocol, that is, a level of the feature
// transaction.version.
type Version int8

// BumpsEpoch is the first version in which every transaction bumps the producer epoch (KIP-890).
const BumpsEpoch Version = 2

// Partition identifies a partition in a transaction.
type Partition struct {
	Topic     string `json:"Topic"`
	Partition int32  `json:"Partition"`
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// metadata is the part of a transactional id's state that is stored in its log record. Once a
// metadata value has been queued for writing (Transactions.decide), neither the value nor its
// slices may be modified.
type metadata struct {
	producer int64
	epoch    int16
	// last is the producer's previous epoch, by which retried requests are recognized. As in Kafka,
	// it is not stored in the log.
	last int16
	// previous is the producer id from before the last state change. next is set if the producer
	// epoch is exhausted: it is the new producer id, which takes over when the transaction
	// completes.
	previous, next   int64
	timeout          time.Duration
	state            State
	partitions       []Partition // sorted, without duplicates
	started, updated int64       // Unix milliseconds, or noTime
	version          Version     // the protocol version that the client used
}

// with returns the sorted union of two sets of partitions.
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

// transaction is the in-memory state of one transactional id.
type transaction struct {
	id string
	metadata
	// pending is the state change whose record is not committed yet, or nil.
	pending *change
	// left lists the partitions that still need their marker. It is used only in the Prepare
	// states.
	left []Partition
	// delayed holds the requests that wait for a pending change to finish, in arrival order.
	delayed []delayed
	// since is the monotonic time at which the transaction began, or at which this node loaded it.
	since time.Duration
	// early is the last EndTxn commit request that arrived before the transaction's first records.
	// That request was told to retry, and is remembered so that a second such commit is rejected.
	early *End

	used      time.Duration // monotonic time of the last request or change
	bytes     int32         // this id's share of Transactions.bytes
	changedIn uint32        // value of cold.scans at the id's last change; see Transactions.evictable
	reused    bool          // the id has had more than one transaction
	deferred  bool          // the id is in Transactions.deferrals
}

// busy reports whether a state change is in progress, so that other requests must wait. A
// transaction is also busy in PrepareCommit and PrepareAbort, while its markers are being written.
func (t *transaction) busy() bool { return t.pending != nil || t.state.preparing() }

// change is a state change whose record is not committed yet. It includes the response to send
// after the commit.
type change struct {
	metadata
	after   uint64 // sequence number of the record batch that holds the change's record
	to      Ticket // the request to respond to, or 0
	respond func(*transaction) Response
}
