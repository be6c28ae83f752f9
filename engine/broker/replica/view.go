package replica

import (
	"sync/atomic"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/storage/keyindex"
	"cairn/engine/storage/seglog"
)

// Config holds the settings of one partition, derived from its topic's settings. It must not be
// modified after it is passed to a replica.
type Config struct {
	Log seglog.Config
	// Durability says when a record counts as acknowledged (cairn.durability).
	Durability partition.Durability
	// InSyncMin lets a program demand a larger ISR for acks=all than partition.Membership.InSyncMin.
	// A node leaves it at 0.
	InSyncMin int
	// BatchBytesMax is max.message.bytes: the maximum size of a batch, after compression.
	BatchBytesMax int
	// Compact is true if cleanup.policy includes compact. Records without a key are then rejected.
	Compact bool
	// LogAppendTime is true if the leader sets the timestamps, rather than the producer.
	LogAppendTime bool
	// TimestampBefore and TimestampAfter bound how far a producer's timestamps may lie from the
	// leader's clock (message.timestamp.before.max.ms, message.timestamp.after.max.ms); negative
	// means no bound.
	TimestampBefore, TimestampAfter time.Duration
	// ProducerExpiration is how long an inactive producer id is remembered
	// (producer.id.expiration.ms).
	ProducerExpiration time.Duration
	// ProducersMax is the number of producer ids above which the partition evicts idle producers,
	// even if the node's memory budget is not used up.
	ProducersMax int
	// Internal marks a topic that only coordinators write.
	Internal bool
	// KeyIndex is cairn.key.index. Conditional is cairn.append=conditional, and implies KeyIndex.
	KeyIndex, Conditional bool
}

// View is an immutable snapshot of a partition's state. A new View is published after each change.
type View struct {
	// Err, when set, says why the partition cannot be used: its log directory has failed, or it was
	// closed.
	Err error
	// Leader is true if this node leads. LeaderEpoch is the current epoch, or -1 before the first.
	Leader      bool
	LeaderEpoch int32
	// PartitionEpoch is the partition epoch of the latest replica and ISR lists that this leader
	// received.
	PartitionEpoch int32
	// InSync is the number of replicas in sync, this one included.
	InSync int
	// DurableOffset is the offset that this follower reports to its leader as durable: it has
	// replicated and flushed all of the current leader's records below that offset. It is -1 on a
	// leader, and on a follower whose log is not yet known to match the leader's.
	DurableOffset int64
	// LeadStart is the leader's log start offset, as this follower last received it in LeaderEpoch,
	// or -1 if unknown.
	LeadStart int64
	// Start <= LastStable <= HighWatermark <= End.
	Start, LastStable, HighWatermark, End int64
	// Log gives read access to the records.
	Log    seglog.View
	Config *Config
	// Keys is the partition's key index, or nil if it has none.
	Keys *keyindex.Index

	purges *purges
	// See Gap.
	lacks            int64
	lastTrimmedEpoch int32
}

// moved reports whether v differs from old in a way that is visible to consumers.
func (v *View) moved(old *View) bool {
	return v.HighWatermark != old.HighWatermark || v.LastStable != old.LastStable || v.LeaderEpoch != old.LeaderEpoch ||
		v.Leader != old.Leader || v.Err != old.Err || v.Start != old.Start
}

// CheckEpoch compares a request's leader epoch (-1 for any) with the current epoch (KIP-320). It
// returns partition.ErrFenced for an older epoch, and partition.ErrUnknownEpoch for a newer one.
func (v *View) CheckEpoch(known int32) error {
	switch {
	case known < 0 || known == v.LeaderEpoch:
		return nil
	case known < v.LeaderEpoch:
		return partition.ErrFenced
	}
	return partition.ErrUnknownEpoch
}

// Diverging compares this log with another replica's log, given the leader epoch of that log's last
// record and its end offset. It returns the point at which the logs diverge, or nil if the other
// log is a prefix of this log (KIP-595). It returns partition.ErrNoCommonEpoch if this log cannot
// resolve the epoch.
func (v *View) Diverging(last int32, offset int64) (*partition.EpochEnd, error) {
	epoch, end := v.Log.EpochEnd(last)
	switch {
	case epoch < 0 || end < 0:
		return nil, partition.ErrNoCommonEpoch
	case epoch < last || end < offset:
		return &partition.EpochEnd{Epoch: epoch, End: end}, nil
	}
	return nil, nil
}

// shouldWake reports whether the partition's change from state old to state v should wake the
// waiting fetch.
func (w *Waiter) shouldWake(v, old *View) bool {
	if !w.follower {
		return v.moved(old)
	}
	if v.End != old.End || v.SharedStart() != old.SharedStart() || v.LeaderEpoch != old.LeaderEpoch || v.Leader != old.Leader || v.Err != old.Err {
		return true
	}
	if w.onHighWatermark != nil && !w.over.Load() && v.moved(old) {
		w.onHighWatermark()
	}
	return false
}

// Waiter is a long-polling fetch that waits on one or more partitions. It is woken once, by the
// first partition that changes.
type Waiter struct {
	over            atomic.Bool
	follower        bool // waits for the log end offset instead of the high watermark
	wake            func()
	onHighWatermark func() // called when the high watermark moves; see NewFollowerWatcher
}

// NewWaiter returns a waiter for a consumer's fetch. The wake callback is called at most once, from
// any goroutine, and must not block.
func NewWaiter(wake func()) *Waiter { return &Waiter{wake: wake} }

// NewFollowerWaiter returns a waiter for a follower's fetch. It is woken by any append,
// acknowledged or not. It is also woken when the log start offset moves, because a DeleteRecords
// request waits for the followers.
func NewFollowerWaiter(wake func()) *Waiter { return &Waiter{wake: wake, follower: true} }

// NewFollowerWatcher is like NewFollowerWaiter, but also calls onHighWatermark each time the
// high watermark moves, without waking the waiter. Neither callback may block.
func NewFollowerWatcher(wake, onHighWatermark func()) *Waiter {
	return &Waiter{wake: wake, onHighWatermark: onHighWatermark, follower: true}
}

// Cancel cancels the wait. It returns false if the waiter has already been woken or is being woken.
func (w *Waiter) Cancel() bool { return w.over.CompareAndSwap(false, true) }

func (w *Waiter) fire() {
	if w.over.CompareAndSwap(false, true) {
		w.wake()
	}
}
