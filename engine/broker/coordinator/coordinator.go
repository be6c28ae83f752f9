package coordinator

import (
	"context"
	"slices"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/internal/budget"
	"cairn/engine/limits"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Config is what does not change while the box runs.
type Config struct {
	Limits limits.Group
	// ExpireInterval is how often expired offsets are looked for
	// (offsets.retention.check.interval.ms). Default 10 minutes.
	ExpireInterval time.Duration
}

// Deps is the outside of the room. The functions may be called from any goroutine.
type Deps struct {
	Runtime  mailbox.Runtime
	Observer *observe.Observer
	// Settings are the broker's group settings as they are now.
	Settings func() group.Settings
	// PartitionFor is the partition of __consumer_offsets that a group belongs to, -1 while there
	// is no such topic.
	PartitionFor func(group string) int32
	// Leads reports whether the catalog shows this node as the leader of a partition of
	// __consumer_offsets in that epoch. It knows of an election before Resign is called. Committed
	// offsets are not read from a partition for which it is false. Default: always true.
	Leads func(partition, epoch int32) bool
	// GoodClock says whether the wall clock is known to be right; without it no offset expires.
	GoodClock func(clock.Now) bool
	// Unique draws a random UUID for a new member's id.
	Unique func() string
	// Budget counts the memory of the groups. Default: a budget of Limits.BytesMax for them alone.
	Budget *budget.Budget
}

// Coordinator is the handle of the owner. Its methods may be called from any goroutine.
type Coordinator struct {
	handle[group.Request, group.Answer]
	deps Deps
	kind *groupKind
}

type groupMessage = message[group.Request, group.Answer]

var groupMetrics = metricNames{
	"cairn_group_appends_total", "cairn_group_appends_failed_total", "cairn_group_records_total",
	"cairn_group_loads_total", "cairn_group_load_seconds", "cairn_group_requests_waiting",
}

// New makes a coordinator that leads nothing yet.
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

// Ask hands a request to its group. done is called exactly once with the answer, of the type that
// belongs to q, on the owner's goroutine or, when the request is refused, on the caller's; it must
// not block. q belongs to the coordinator from here on. Ask waits while the owner's queue is full
// and is meant for connection goroutines.
//
// Besides what the rules answer, a request may end with NOT_COORDINATOR (another box leads the
// group's partition), COORDINATOR_LOAD_IN_PROGRESS, or COORDINATOR_NOT_AVAILABLE (the append
// failed, too many wait, the box stops).
func (c *Coordinator) Ask(ctx context.Context, q group.Request, done func(group.Answer)) {
	if j, ok := q.(*group.Join); ok && j.MemberID == "" {
		j.Unique = c.deps.Unique()
	}
	if b, ok := q.(*group.Beat); ok && b.MemberID == "" && b.Epoch == 0 {
		b.MemberID = c.deps.Unique()
	}
	c.ask(ctx, c.deps.PartitionFor(q.GroupID()), q, done)
}

// List calls done once with the groups of all partitions that this box leads, in one of the states,
// or in any if there are none. While a partition is being loaded it fails with
// COORDINATOR_LOAD_IN_PROGRESS.
func (c *Coordinator) List(ctx context.Context, states []string, done func([]group.Listed, *kerr.Error)) {
	m := groupMessage{what: msgDo, do: func() { done(c.list(states)) }}
	if err := c.owner.box.Put(ctx, m); err != nil {
		done(nil, kerr.CoordinatorNotAvailable)
	}
}

// TopicsDeleted removes the offsets of topics that are no more.
func (c *Coordinator) TopicsDeleted(names []string) {
	names = slices.Clone(names)
	c.owner.box.Post(groupMessage{what: msgDo, do: func() { c.topicsDeleted(names) }})
}

// EndTransaction says that a partition of __consumer_offsets has a marker now. done is told once whether
// the groups have taken note.
func (c *Coordinator) EndTransaction(partition int32, producer int64, commit bool, done func(bool)) {
	err := c.owner.box.Send(groupMessage{what: msgDo, do: func() { done(c.endTransaction(partition, producer, commit)) }})
	if err != nil {
		done(false)
	}
}

// Drain readies the coordinator for the end of the box: joins and syncs that wait for other
// members, for minutes perhaps, are answered COORDINATOR_NOT_AVAILABLE, and so is everything that
// comes from now on. Commits under way are still answered as they end. It does not wait.
func (c *Coordinator) Drain() { c.owner.box.Post(groupMessage{what: msgDrain}) }
