package coordinator

import (
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"cairn/engine/broker/budget"
	"cairn/engine/broker/group"
	"cairn/engine/broker/share/sharegroup"
	"cairn/engine/kafka/batch"
	"cairn/platform/clock"
	"cairn/platform/observe"

	"github.com/twmb/franz-go/pkg/kerr"
)

// groupKind is the group-specific part of a coordinator's event loop (see the kind interface). It
// holds the state shared by all partitions of __consumer_offsets that this node leads.
type groupKind struct {
	cfg      Config
	deps     Deps
	budget   *budget.Budget
	now      clock.Now
	settings group.Settings
	// loading is true while any partition is being loaded. reserveFrom is the lowest memory use of
	// the groups since the last load. If a load has exceeded the memory limit for groups,
	// groupKind.spare treats reserveFrom as the limit instead.
	loading     bool
	reserveFrom int64
	// deletions holds, for each partition, the deleted topics whose offsets must still be removed.
	// The entries survive a reload of the partition.
	deletions     map[int32]*deletions
	onShareGroups func() // may be nil

	expired, rebalances    *observe.Counter
	groups, offsets, bytes atomic.Int64
}

func newGroupKind(cfg Config, deps Deps) *groupKind {
	m := deps.Observer.Metrics
	k := &groupKind{
		cfg: cfg, deps: deps, budget: deps.Budget, deletions: map[int32]*deletions{},
		expired: m.Counter("cairn_group_offsets_expired_total"), rebalances: m.Counter("cairn_group_rebalances_total"),
	}
	for name, v := range map[string]*atomic.Int64{"cairn_groups": &k.groups, "cairn_group_offsets": &k.offsets, "cairn_group_memory_bytes": &k.bytes} {
		m.Gauge(name, func() float64 { return float64(v.Load()) })
	}
	return k
}

// deletions lists the deleted topics whose committed offsets must still be removed from a partition
// of __consumer_offsets. A topic stays listed while the partition is loading, and until the
// tombstones for its offsets are committed to the log. Offsets of a new topic with the same name
// are not affected, because their records follow the tombstones.
type deletions struct {
	topics []string
	in     uint64 // number of the record batch with the tombstones; 0 until it is being appended
}

func (k *groupKind) open(partition, _ int32, now clock.Now) shard[group.Request, group.Response] {
	if k.deletions[partition] == nil {
		k.deletions[partition] = &deletions{}
	}
	return &groups{
		Groups: group.New(k.settings, k.cfg.Limits), kind: k, gone: k.deletions[partition], at: groupTime(now), holder: k.budget.Groups.NewHolder(),
		shares: sharegroup.New(k.cfg.Limits),
	}
}

func (k *groupKind) forget(partition int32) { delete(k.deletions, partition) }

// begin passes the current settings and the remaining memory budget to the groups of every loaded
// partition.
func (k *groupKind) begin(now clock.Now, o *owner[group.Request, group.Response]) {
	k.now, k.settings = now, k.deps.Settings()
	k.loading = slices.ContainsFunc(o.parts, func(p *part[group.Request, group.Response]) bool { return p.load != nil })
	for l := range o.active {
		l.(*groups).Configure(k.settings, k.spare())
	}
}

func (k *groupKind) end(all iter.Seq[shard[group.Request, group.Response]]) {
	var bytes, offsets, count int64
	for l := range all {
		g := l.(*groups)
		bytes += g.Bytes()
		offsets += int64(g.Offsets())
		count += int64(g.Len())
	}
	k.bytes.Store(bytes)
	k.offsets.Store(offsets)
	k.groups.Store(count)
}

// refuse builds the error response for a request. There are two special cases, as in Kafka:
//
//   - A heartbeat succeeds while its group is being loaded, so that the member does not think it
//     has lost the group.
//   - OffsetFetch gets NOT_COORDINATOR instead of COORDINATOR_NOT_AVAILABLE, because clients before
//     Kafka 3.9 do not handle the latter.
func (k *groupKind) refuse(q group.Request, err *kerr.Error) group.Response {
	err = redirectIfCutOff(err, k.deps.Serving)
	switch q.(type) {
	case sharegroup.Request:
		return sharegroup.Refuse(err, "")
	case *group.Heartbeat:
		if err == kerr.CoordinatorLoadInProgress {
			err = nil
		}
	case *group.FetchOffsets:
		if err == kerr.CoordinatorNotAvailable {
			err = kerr.NotCoordinator
		}
	}
	return group.Refuse(q, err)
}

// stale reports whether q is a read that must be rejected because another node has become
// the coordinator. Writes need no such check, because their appends are fenced by the leader epoch.
func (k *groupKind) stale(q group.Request, partition, epoch int32) bool {
	_, reads := q.(*group.FetchOffsets)
	_, shares := q.(sharegroup.Request) // many of these write nothing
	return (reads || shares) && !k.deps.Leads(partition, epoch)
}

func (k *groupKind) waitsForMembers(q group.Request) bool {
	switch q.(type) {
	case *group.Join, *group.Sync:
		return true
	}
	return false
}

// groupTime converts a clock reading for package group.
func groupTime(now clock.Now) group.Time { return group.Time{Mono: now.Mono, Wall: now.UnixMilli()} }

// groups holds the in-memory groups of one partition of __consumer_offsets. It adapts them to the
// shard interface, through which the coordinator's event loop drives them.
type groups struct {
	*group.Groups
	kind  *groupKind
	gone  *deletions
	at    group.Time // when loading of the partition began
	sweep sweep

	shares         *sharegroup.Groups
	shareResponses []outgoing[group.Response]
	appends        appends

	holder     *budget.Holder
	evictAfter time.Duration
}

func (g *groups) replay(offset, producer int64, r *batch.Record) (err error) {
	if sharegroup.Owns(r.Key) {
		err = g.shares.Replay(r.Key, r.Value)
	} else {
		err = g.Replay(g.at, offset, producer, r.Key, r.Value)
	}
	g.holder.Set(g.Bytes())
	return err
}

func (g *groups) release() { g.holder.Release() }

func (g *groups) endTransaction(producer int64, commit bool) { g.EndTransaction(producer, commit) }

func (g *groups) loaded(now clock.Now) []any {
	g.Configure(g.kind.settings, g.kind.spare())
	g.Loaded(groupTime(now))
	g.shares.Loaded(g.kind.shareEnv())
	g.logHiddenShares()
	g.gone.in = 0
	g.delete(g.gone.topics)
	return []any{"groups", g.Len(), "offsets", g.Offsets()}
}

func (g *groups) submit(now clock.Now, to ticket, q group.Request) {
	if g.submitShares(to, q) {
		return
	}
	group.SetTicket(q, group.Ticket(to))
	g.Configure(g.kind.settings, g.kind.spare())
	g.Step(groupTime(now), q)
	g.holder.Set(g.Bytes())
	if group.MemoryOf(g.Groups).Refused() {
		g.kind.budget.Groups.Refused(now.Mono, 1)
	}
}

func (g *groups) responses() (all []outgoing[group.Response]) {
	all, g.shareResponses = g.shareResponses, nil
	for _, r := range g.TakeReplies() {
		all = append(all, outgoing[group.Response]{ticket(r.To), g.appends.ofConsumers(r.After), r.Response})
	}
	return all
}

func (g *groups) tick(now clock.Now) time.Duration {
	wake := g.Tick(groupTime(now))
	if g.shares.Len() > 0 {
		wake = sooner(wake, g.shares.Tick(g.kind.shareEnv()))
		if notify := g.kind.onShareGroups; notify != nil {
			notify()
		}
	}
	if g.sweep.due(now.Mono, g.kind.cfg.ExpireInterval, g.Len()) && g.kind.deps.GoodClock(now) {
		at := groupTime(now)
		at.Basis = now.Basis
		g.Expire(at)
		g.shares.Expire(g.kind.shareEnv())
	}
	g.holder.Set(g.Bytes())
	g.kind.evict(g)
	return sooner(wake, g.sweep.at)
}

func (g *groups) committed(_ clock.Now, number uint64) {
	g.appends.committed = number
	g.Committed(g.appends.consumers)
	if g.gone.in != 0 && g.gone.in == g.appends.consumers {
		*g.gone = deletions{}
	}
}

// delete removes the offsets of deleted topics.
func (g *groups) delete(names []string) {
	switch {
	case g.TopicsDeleted(groupTime(g.kind.now), names):
		g.gone.in = 0
	case g.gone.in == 0 && len(g.gone.topics) == len(names):
		g.gone.topics = nil // no offsets to remove, and no earlier deletion is pending
	}
}

// settled logs the group events of this event loop iteration, and counts them in the metrics.
func (g *groups) settled() {
	log := g.kind.deps.Observer.Log
	for _, e := range g.TakeEvents() {
		level, text := log.Info, ""
		switch e.Kind {
		case group.Rebalancing:
			g.kind.rebalances.Inc()
			text = "group is rebalancing"
		case group.Stabilized:
			text, level = "group completed its join phase", log.Debug
		case group.Assigned:
			text = "group received its assignment"
		case group.Emptied:
			text = "group is empty"
		case group.MemberExpired:
			text = "group member timed out"
		case group.Removed:
			text = "group removed"
		case group.OffsetsGone:
			g.kind.expired.Add(e.Count)
			text = "group offsets removed"
		}
		level(text, "group", e.Group, "generation", e.Generation, "count", e.Count, "reason", e.Reason)
	}
}

// list implements Coordinator.List. It runs on the coordinator's goroutine.
func (c *Coordinator) list(states []string) (all []group.Listed, err *kerr.Error) {
	for _, p := range c.owner.parts {
		if p.phase != active {
			return nil, kerr.CoordinatorLoadInProgress
		}
		all = group.MemoryOf(p.shard.(*groups).Groups).List(groupTime(c.kind.now), all, states)
		all = append(all, p.shard.(*groups).listShares(states)...)
	}
	return all, nil
}

// endTransaction commits or discards a transaction's pending offsets in memory. It does nothing and
// returns false if the partition is not loaded yet. That loses nothing, because loading replays the
// transaction's marker from the log, and the caller retries.
func (c *Coordinator) endTransaction(partition int32, producer int64, commit bool) bool {
	p, _ := c.owner.find(partition)
	if p == nil || p.phase != active {
		return false
	}
	p.shard.endTransaction(producer, commit)
	return true
}

func (c *Coordinator) topicsDeleted(names []string) {
	for _, p := range c.owner.parts {
		gone := c.kind.deletions[p.id]
		gone.topics = append(gone.topics, names...)
		if p.phase == active {
			p.shard.(*groups).delete(names)
		}
	}
}
