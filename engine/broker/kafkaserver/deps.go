package kafkaserver

import (
	"context"
	"net"
	"net/netip"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/rounds"
	"cairn/engine/broker/txn"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/hold"
	"cairn/engine/storage/seglog"
	"cairn/platform/admission"
	"cairn/platform/clock"
	"cairn/platform/observe"
)

// Deps holds everything that the server needs from the rest of the node. All of it must be safe for
// concurrent use.
type Deps struct {
	Clock    clock.Clock
	Observer *observe.Observer
	// Logins is the node's CPU budget for handshakes and password checks; nil means no limit.
	Logins *admission.Budget
	// Listen opens a listener: net.Listen in production, an in-memory one in the simulation.
	Listen func(network, address string) (net.Listener, error)

	Catalog      Catalog
	Replicas     Replicas
	ProducerIDs  ProducerIDs
	AutoCreator  AutoCreator
	LogDirs      LogDirs
	Groups       Groups
	Transactions Transactions
	Controller   Controller
	Configs      Configs
	// Shares serves the APIs of share groups, and must not block. If it is nil, they are not offered.
	Shares func(*Call)
	// ACLs changes the ACLs. It may be nil only if there is no authorizer.
	ACLs ACLs
	// Users authenticates clients. It may be nil if no listener requires authentication.
	Users *auth.Users
	// Policy is the cluster's security policy; nil means none. PolicyTLS provides TLS for the
	// listeners that have none of their own, while there is a policy.
	Policy *policy.Live
	// IsOperator reports whether the client of a loopback connection may open the node's Unix socket.
	// If it is nil, every such client may.
	IsOperator func(client, server netip.AddrPort) bool
	PolicyTLS  TLS
	// TrackProducers returns the tracker of producer ids for a new connection. It may be nil.
	TrackProducers func() ConnectedProducers
	// PauseCompaction keeps log compaction from starting until resume is called. It may be nil.
	PauseCompaction func() (resume func())
	// Settings returns the broker's current settings, which can change at run time.
	Settings func() Settings
	// GoodClock reports whether the wall clock is trusted. While it is not, no record is rejected
	// for its timestamp. If GoodClock is nil, the clock is always trusted.
	GoodClock func(clock.Now) bool
	// Recent calls the done callback, on any goroutine, once this node's cluster metadata includes
	// every change committed before the call. That may never happen while the ensemble has no
	// leader. Recent is nil if the metadata is always up to date.
	Recent func(done func(error))
	// AwaitLeader is for a partition that the cluster metadata assigns to this node as leader, but
	// whose local replica has not taken over yet. It calls the done callback once the replica is
	// the leader, or once it is clear that the replica will not become leader. If ctx ends first,
	// the callback might never be called. AwaitLeader is nil if leadership takes effect
	// immediately.
	AwaitLeader func(ctx context.Context, topic string, partition int32, done func())
	// Quorum calls the done callback once, on any goroutine, with the state of the ensemble as its
	// leader sees it. Quorum is nil if there is no ensemble.
	Quorum func(done func(Quorum, error))
	// Serving reports whether this node can reach a majority of the ensemble. A node that cannot
	// may have been replaced as leader of its partitions without knowing it. If the function is
	// nil, the node counts as serving.
	Serving func() bool
	// AwaitsFuller reports whether readers must wait for a replica that still has the records of
	// this node's replica.Gap. It may be nil.
	AwaitsFuller func(*catalog.Partition) bool
	// Refuses reports whether a partition refuses records, because its replicas have reached their
	// disk budget. It may be nil.
	Refuses func(topic catalog.UUID, partition int32) bool
	// AwaitStarts waits until the given log start offsets are durable on the other replicas: those
	// that are online, and those that could become leader when they are online again. It calls the
	// done callback once, on any goroutine, when they are durable or when the wait duration or ctx
	// expires. In the callback, late[i] is true if starts[i] is not yet durable on all those
	// replicas. AwaitStarts is nil if there are no other nodes.
	AwaitStarts func(ctx context.Context, starts []LogStart, wait time.Duration, done func(late []bool))
	// AnchorHolds surrounds DeleteRecords, so that connectors can count what they lose. It calls the
	// done callback once, on any goroutine, with false if nothing may be deleted. It may be nil.
	AnchorHolds func(topic string, partition int32, done func(anchored bool))
	// Holds returns the retention holds of connectors. It may be nil.
	Holds func() *hold.Table
	// CheckHanging calls coordinator.Transactions.CheckHanging on the given broker. If it is nil,
	// WriteTxnMarkers trusts the client.
	CheckHanging func(broker int32, q txn.Hanging, done func(error))
	// Rounds times small appends and their replication on slow storage. It may be nil.
	Rounds *rounds.Rounds
	// SessionID generates the id of a new fetch session: any positive number that does not repeat
	// soon.
	SessionID func() int32
}

// Settings holds the dynamic broker settings that the data path reads.
type Settings struct {
	AutoCreateTopics bool          // auto.create.topics.enable
	ConnectionsIdle  time.Duration // connections.max.idle.ms; 0 means never
	FetchMaxBytes    int           // fetch.max.bytes: the maximum size of a Fetch response
	RackAware        bool          // replica.selector.class: redirect consumers to replicas in their rack
}

// Catalog provides this node's copy of the cluster metadata. *catalog.Catalog implements it.
type Catalog interface {
	// Current returns an immutable snapshot, never nil. A handler builds its whole response from
	// one snapshot.
	Current() *catalog.Snapshot
}

// Replicas looks up this node's replicas.
type Replicas interface {
	// Lookup returns the local replica of a partition. It fails if this node has no such replica,
	// the replica is still opening, or its log directory has failed. The error is, or wraps, an
	// entry of errorCodes.
	Lookup(topic string, partition int32) (Replica, error)
}

// Replica is a partition's replica on this node. *replica.Replica implements it and documents the
// methods.
type Replica interface {
	TopicID() seglog.ID
	View() *replica.View
	Append(ctx context.Context, a *replica.AppendRequest)
	Await(ctx context.Context, seen *replica.View, w *replica.Waiter)
	Sent(bytes int)
	DeleteRecords(ctx context.Context, offset int64, done func(logStart int64, err error))
	Producers(ctx context.Context, f func(*partition.Producers, error))
}

// LogStart is the log start offset of a partition.
type LogStart struct {
	Topic     string
	Partition int32
	Offset    int64
}

// LocalReplicas adapts the Lookup method of package topics to the Replicas interface.
func LocalReplicas(t interface {
	Lookup(topic string, partition int32) (*replica.Replica, error)
}) Replicas {
	return localReplicas(t.Lookup)
}

type localReplicas func(topic string, partition int32) (*replica.Replica, error)

// Lookup avoids wrapping a nil *replica.Replica in a non-nil Replica.
func (f localReplicas) Lookup(topic string, partition int32) (Replica, error) {
	r, err := f(topic, partition)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// ProducerIDs allocates cluster-wide unique producer ids, from blocks that the controller assigns
// to this node.
type ProducerIDs interface {
	// Next calls the done callback once with a new producer id. If the current block of ids is used
	// up, it first obtains a new block, which requires a write to the ensemble.
	Next(done func(id int64, err error))
}

// AutoCreator creates the missing topics that clients name in Metadata requests.
type AutoCreator interface {
	// AutoCreate starts the creation of a topic with the broker's defaults, and returns a channel
	// that is closed when that has ended. The channel is nil if the topic exists or is being
	// created. It returns an error if the topic cannot be created, for example because its name is
	// invalid or collides with another.
	AutoCreate(topic string) (ended <-chan struct{}, _ error)
}

// LogDirs describes this node's log directories.
type LogDirs interface {
	Describe() []LogDir
}

// LogDir is one log directory.
type LogDir struct {
	Path       string
	Err        error // why the directory failed; nil if it is healthy
	Replicas   []LogDirReplica
	TotalBytes int64 // for the whole device; -1 if unknown
	FreeBytes  int64 // for the whole device; -1 if unknown
	Room       Room
}

// LogDirReplica is the size of one partition's log.
type LogDirReplica struct {
	Topic     string
	Partition int32
	Bytes     int64
	Lag       int64 // how far its log end offset is behind the high watermark
}
