package fetcher

import (
	"cmp"
	"slices"
	"time"

	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/storage/seglog"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

// NoLeader, passed to Follow, stops replicating a partition.
const NoLeader int32 = -1

// Config configures a Fetcher.
type Config struct {
	// BrokerID is this node's broker id.
	BrokerID int32
	// BytesMax limits the record bytes in one fetch response (replica.fetch.response.max.bytes).
	// Default 1 MiB.
	BytesMax int
	// WaitMax is how long a leader with no new records may hold a fetch; default 5 s. WaitPending
	// replaces WaitMax while a local log has records above its high watermark, so that the follower
	// learns the new high watermark soon; default 500 ms (replica.fetch.wait.max.ms).
	WaitMax, WaitPending time.Duration
	// Backoff is the delay after an error (replica.fetch.backoff.ms); default 200 ms.
	//
	// ReportInterval is the delay before a follower reports its flushed offset to the leader again,
	// if the last report may have had no effect; default 1 s.
	Backoff, ReportInterval time.Duration
}

// Deps holds the dependencies of a Fetcher.
type Deps struct {
	Runtime  mailbox.Runtime
	Observer *observe.Observer
	Leaders  Leaders
	// Throttled returns the maximum replication rate of a partition, in bytes per second, while
	// this node is outside its ISR. ok is false if the partition is not throttled
	// (follower.replication.throttled.replicas). Throttled may be nil.
	Throttled func(topic string, partition int32) (rate int64, ok bool)
}

// throttledBytesMin is the lowest size limit for a fetch that includes throttled partitions, so
// that the unthrottled partitions in the same fetch do not starve.
const throttledBytesMin = 64 << 10

// Leaders is the fetcher's transport to partition leaders. It sends fetch requests, and reports of
// how far this follower has flushed each log.
type Leaders interface {
	// Fetch sends a fetch request to a broker. The done callback is called exactly once, from any
	// goroutine, and must not block. The bytes in the response belong to the caller.
	//
	// The response may omit partitions that have nothing new. A partition that the broker rejects
	// is included, with Err set. An incremental request fails if the previous request was not
	// delivered.
	//
	// At most two requests are in flight, and they complete in order. Sending the second makes the
	// broker respond to the first immediately. Requests for replicas outside the ISR
	// (Request.Behind) form a separate stream: these rules apply to each stream on its own, and
	// neither stream waits for the other.
	Fetch(broker int32, q Request, done func([]Response, error))
	// ReportDurable tells a leader up to which offsets this follower has flushed its logs. It does
	// not block, and the report may be lost.
	ReportDurable(broker int32, offsets []DurableOffset)
}

// Request is an incremental fetch request to one leader, for the partitions that are ready for
// more records. Each leader gets two independent streams of requests: one for the partitions that
// have this node in their ISR (Behind is false), and one for the others (Behind is true). A request
// lists only the changes since the previous request of its stream, so that idle partitions add no
// cost.
type Request struct {
	// Whole marks a full request, which lists every partition and replaces all earlier session
	// state. The first request is full, and so is the first after an error.
	Whole bool
	// Gone lists the partitions to stop fetching. Parts lists the partitions to add, or to fetch
	// from a new position. A partition that is in both lists is fetched.
	Gone     []Key
	Parts    []Part
	Behind   bool
	Wait     time.Duration // how long the broker may hold the request if it has no new records
	BytesMax int
}

// Key names a partition.
type Key struct {
	Topic     seglog.ID
	Partition int32
}

// Compare orders keys by topic id, then partition.
func (k Key) Compare(o Key) int {
	return cmp.Or(slices.Compare(k.Topic[:], o.Topic[:]), cmp.Compare(k.Partition, o.Partition))
}

// Part is one partition in a fetch request, with the position at which the local log ends.
type Part struct {
	Topic     seglog.ID
	Partition int32
	replica.Position
	// LeadStart is the leader's log start offset as this node last received it in this epoch, or
	// -1. If the actual start offset differs, the leader responds immediately.
	LeadStart int64
}

// Response is the leader's response for one partition of a fetch request.
type Response struct {
	Part
	// Err is the broker's error for this partition, or nil.
	Err error
	replica.FetchResponse
	Batches []byte
	// Release, if not nil, lets the transport reuse the memory of Batches. Call it at most once,
	// after the last use of Batches. If it is never called, the memory is garbage collected.
	Release func()
}

// DurableOffset is a follower's report of its durable offset: in the given leader epoch, the
// follower has flushed all of the leader's records below Offset.
type DurableOffset struct {
	Topic     seglog.ID
	Partition int32
	Member    partition.Member
	Epoch     int32
	Offset    int64
}

// Fetcher replicates the partitions that this node follows.
type Fetcher struct {
	inbox *mailbox.Mailbox[message]
}

// New starts a Fetcher that follows no partitions yet.
func New(cfg Config, deps Deps) *Fetcher {
	set := func(d *time.Duration, to time.Duration) {
		if *d <= 0 {
			*d = to
		}
	}
	set(&cfg.WaitMax, 5*time.Second)
	set(&cfg.WaitPending, 500*time.Millisecond)
	set(&cfg.Backoff, 200*time.Millisecond)
	set(&cfg.ReportInterval, time.Second)
	if cfg.BytesMax <= 0 {
		cfg.BytesMax = 1 << 20
	}
	if deps.Observer == nil {
		deps.Observer = observe.Discard()
	}
	f := &Fetcher{}
	o := newOwner(cfg, deps)
	f.inbox = mailbox.New[message](deps.Runtime, "fetcher", 1<<16, o)
	o.post = f.inbox.Post
	return f
}

// Registered sets this node's current broker epoch, or 0 while the broker is not registered with
// the cluster. The fetcher includes the epoch when it reports flushed offsets to leaders.
func (f *Fetcher) Registered(brokerEpoch int64) {
	f.inbox.Post(message{kind: msgRegistered, brokerEpoch: brokerEpoch})
}

// Follow makes a replica follow a leader, or stop following if leader is NoLeader. inSync is true
// if the cluster metadata lists the replica in the ISR. The caller must have called Resign on the
// replica first.
func (f *Fetcher) Follow(r *replica.Replica, leader int32, inSync bool) {
	f.inbox.Post(message{kind: msgFollow, replica: r, leader: leader, inSync: inSync})
}

// DurableChanged is called when the offset up to which a follower has flushed its log has changed.
// The fetcher then reports the offset to the leader. It implements replica.Deps.DurableChanged.
func (f *Fetcher) DurableChanged(r *replica.Replica) {
	f.inbox.Post(message{kind: msgDurableOffset, replica: r})
}

// Close stops the Fetcher without waiting for requests in flight.
func (f *Fetcher) Close() { f.inbox.Close() }
