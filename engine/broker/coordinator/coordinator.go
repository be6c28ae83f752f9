package coordinator

import (
	"context"
	"slices"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/budget"
	"cairn/engine/broker/group"
	"cairn/engine/kafka/settings"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Config holds the settings that are fixed while the node runs.
type Config struct {
	Limits limits.Group
	// ExpireInterval is the interval between checks for expired offsets
	// (offsets.retention.check.interval.ms). The default is 10 minutes.
	ExpireInterval time.Duration
}

// Deps holds the group coordinator's dependencies. The functions may be called from any goroutine.
type Deps struct {
	Runtime  mailbox.Runtime
	Observer *observe.Observer
	// Settings returns the broker's current group settings.
	Settings func() group.Settings
	// ShareSettings returns the settings of a share group. Share groups need it, and Settings().Topics.
	ShareSettings func(group string) *settings.ShareGroup
	// PartitionFor returns a group's partition of __consumer_offsets, or -1 if that topic does not
	// exist yet.
	PartitionFor func(group string) int32
	// Leads reports whether the cluster metadata shows this node as the leader of a partition of
	// __consumer_offsets in the given epoch. While it returns false, OffsetFetch requests for that
	// partition are rejected. The check prevents stale reads in the interval between a leader
	// change in the metadata and the call to Resign. If Leads is nil, the node always counts as the
	// leader.
	Leads func(partition, epoch int32) bool
	// GoodClock reports whether the wall clock is trusted. While it is not, no offsets expire.
	GoodClock func(clock.Now) bool
	// Serving reports whether the node reaches a majority of the ensemble. If it is nil, it always does.
	Serving func() bool
	// Unique generates a random UUID for a new member's id.
	Unique func() string
	// Budget is the node's memory budget, to which the groups' memory is charged. If it is nil, the
	// groups get a budget of their own, of Limits.BytesMax bytes.
	Budget *budget.Budget
}

// Coordinator is the group coordinator of a node. Its methods may be called from any goroutine.
type Coordinator struct {
	handle[group.Request, group.Response]
	deps Deps
	kind *groupKind
}

type groupMessage = message[group.Request, group.Response]

var groupMetrics = metricNames{
	"cairn_group_appends_total", "cairn_group_appends_failed_total", "cairn_group_records_total",
	"cairn_group_loads_total", "cairn_group_load_seconds", "cairn_group_requests_waiting",
}

// New returns a coordinator that leads no partitions yet.
func New(cfg Config, deps Deps) *Coordinator {
	if cfg.ExpireInterval <= 0 {
		cfg.ExpireInterval = 10 * time.Minute
	}
	if deps.Observer == nil {
		deps.Observer = observe.Discard()
	}
	if deps.Settings == nil {
		deps.Settings = group.DefaultSettings
	}
	if deps.GoodClock == nil {
		deps.GoodClock = func(clock.Now) bool { return true }
	}
	if deps.Leads == nil {
		deps.Leads = func(int32, int32) bool { return true }
	}
	if deps.Budget == nil {
		deps.Budget = budget.New(budget.Config{Groups: cfg.Limits.BytesMax, RetryWindow: func() time.Duration { return time.Minute }, Log: deps.Observer.Log})
	}
	c := &Coordinator{deps: deps, kind: newGroupKind(cfg, deps)}
	c.owner = newOwner("group", groupMetrics, cfg.Limits, deps.Runtime, deps.Observer, c.kind)
	return c
}

// Submit submits a request to its group, and takes ownership of q. It blocks while the
// coordinator's message queue is full, so it should be called only from the goroutine of a client
// connection.
//
// The done callback is called exactly once, with the Response type that matches q, and must not
// block. It runs on the coordinator's goroutine, or on the caller's if the request cannot be
// queued.
//
// In addition to the errors of package group, a request may fail with:
//
//   - NOT_COORDINATOR if another node leads the group's partition;
//   - COORDINATOR_LOAD_IN_PROGRESS while that partition is being loaded;
//   - COORDINATOR_NOT_AVAILABLE if the append failed, too many requests are waiting, or the node is
//     stopping.
func (c *Coordinator) Submit(ctx context.Context, q group.Request, done func(group.Response)) {
	if j, ok := q.(*group.Join); ok && j.MemberID == "" {
		j.Unique = c.deps.Unique()
	}
	if b, ok := q.(*group.Beat); ok && b.MemberID == "" && b.Epoch == 0 {
		b.MemberID = c.deps.Unique()
	}
	c.submit(ctx, c.deps.PartitionFor(q.GroupID()), q, done)
}

// List calls done once with the groups that this node coordinates, filtered by state unless states
// is empty. It fails with COORDINATOR_LOAD_IN_PROGRESS while any partition is being loaded.
func (c *Coordinator) List(ctx context.Context, states []string, done func([]group.Listed, *kerr.Error)) {
	m := groupMessage{what: msgDo, do: func() { done(c.list(states)) }}
	if err := c.owner.inbox.Put(ctx, m); err != nil {
		done(nil, kerr.CoordinatorNotAvailable)
	}
}

// TopicsDeleted removes the committed offsets of deleted topics.
func (c *Coordinator) TopicsDeleted(names []string) {
	names = slices.Clone(names)
	c.owner.inbox.Post(groupMessage{what: msgDo, do: func() { c.topicsDeleted(names) }})
}

// EndTransaction applies a commit or abort marker that was written to a partition of
// __consumer_offsets. The done callback is called once, and receives true if the marker was applied
// to the groups in memory.
func (c *Coordinator) EndTransaction(partition int32, producer int64, commit bool, done func(bool)) {
	err := c.owner.inbox.Send(groupMessage{what: msgDo, do: func() { done(c.endTransaction(partition, producer, commit)) }})
	if err != nil {
		done(false)
	}
}

// Drain prepares the coordinator for shutdown, without blocking. Waiting JoinGroup and SyncGroup
// requests, which could otherwise wait for minutes, get COORDINATOR_NOT_AVAILABLE, as do all new
// requests. Offset commits that are in flight complete normally.
func (c *Coordinator) Drain() { c.owner.inbox.Post(groupMessage{what: msgDrain}) }
