package coordinator

import (
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/group"
	"cairn/engine/internal/budget"
	"cairn/platform/clock"
	"cairn/platform/observe"

	"github.com/twmb/franz-go/pkg/kerr"
)

// groupKind is what the owner has to know of consumer groups.
type groupKind struct {
	cfg      Config
	deps     Deps
	budget   *budget.Budget
	now      clock.Now
	settings group.Settings
	// loading is set during a step in which a partition is being loaded; see spare for both.
	loading     bool
	reserveFrom int64
	// deletions are by partition. They outlast a load.
	deletions map[int32]*deletions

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

// deletions are topics whose offsets are to go: while the partition is being loaded, and until the
// batch that removes them is committed. Commits for a new topic of the same name come after.
type deletions struct {
	topics []string
	in     uint64 // that batch; 0: it is still being gathered
}

func (k *groupKind) open(partition, _ int32, now clock.Now) ledger[group.Request, group.Answer] {
	if k.deletions[partition] == nil {
		k.deletions[partition] = &deletions{}
	}
	return &groups{
		Groups: group.New(k.settings, k.cfg.Limits), kind: k, gone: k.deletions[partition], at: groupTime(now), holder: k.budget.Groups.NewHolder(),
	}
}

func (k *groupKind) forget(partition int32) { delete(k.deletions, partition) }

// begin hands the settings, and what is left of the memory for groups, to every partition.
func (k *groupKind) begin(now clock.Now, o *owner[group.Request, group.Answer]) {
	k.now, k.settings = now, k.deps.Settings()
	k.loading = slices.ContainsFunc(o.parts, func(p *part[group.Request, group.Answer]) bool { return p.load != nil })
	for l := range o.active {
		l.(*groups).Configure(k.settings, k.spare())
	}
}

func (k *groupKind) end(all iter.Seq[ledger[group.Request, group.Answer]]) {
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

// refuse has two of Kafka's exceptions: a heartbeat while groups are being loaded succeeds, because
// members must not take it for the loss of their group; and OffsetFetch says NOT_COORDINATOR where
// clients before 3.9 do not know COORDINATOR_NOT_AVAILABLE.
func (k *groupKind) refuse(q group.Request, err *kerr.Error) group.Answer {
	switch q.(type) {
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

// stale fences reads of committed offsets. Writes are fenced by their appends.
func (k *groupKind) stale(q group.Request, partition, epoch int32) bool {
	_, reads := q.(*group.FetchOffsets)
	return reads && !k.deps.Leads(partition, epoch)
}

func (k *groupKind) patient(q group.Request) bool {
	switch q.(type) {
	case *group.Join, *group.Sync:
		return true
	}
	return false
}

// groupTime is now as the rules take it.
func groupTime(now clock.Now) group.Time { return group.Time{Mono: now.Mono, Wall: now.UnixMilli()} }

// groups are those of one partition, as a ledger.
type groups struct {
	*group.Groups
	kind  *groupKind
	gone  *deletions
	at    group.Time // of the load
	sweep sweep

	holder     *budget.Holder
	evictAfter time.Duration
}

func (g *groups) replay(offset, producer int64, r *batch.Record) error {
	err := g.Replay(g.at, offset, producer, r.Key, r.Value)
	g.holder.Set(g.Bytes())
	return err
}

func (g *groups) release() { g.holder.Release() }

func (g *groups) endTransaction(producer int64, commit bool) { g.EndTransaction(producer, commit) }

func (g *groups) loaded(now clock.Now) []any {
	g.Configure(g.kind.settings, g.kind.spare())
	g.Loaded(groupTime(now))
	g.gone.in = 0
	g.delete(g.gone.topics)
	return []any{"groups", g.Len(), "offsets", g.Offsets()}
}

func (g *groups) ask(now clock.Now, to ticket, q group.Request) {
	group.SetTicket(q, group.Ticket(to))
	g.Configure(g.kind.settings, g.kind.spare())
	g.Step(groupTime(now), q)
	g.holder.Set(g.Bytes())
	if group.MemoryOf(g.Groups).Refused() {
		g.kind.budget.Groups.Refused(now.Mono, 1)
	}
}

func (g *groups) answers() (all []outgoing[group.Answer]) {
	for _, r := range g.TakeReplies() {
		all = append(all, outgoing[group.Answer]{ticket(r.To), r.After, r.Answer})
	}
	return all
}

func (g *groups) tick(now clock.Now) time.Duration {
	wake := g.Tick(groupTime(now))
	if g.sweep.due(now.Mono, g.kind.cfg.ExpireInterval, g.Len()) && g.kind.deps.GoodClock(now) {
		g.Expire(groupTime(now))
	}
	g.holder.Set(g.Bytes())
	g.kind.evict(g)
	return sooner(wake, g.sweep.at)
}

func (g *groups) seal() ([]batch.Pair, uint64, bool) {
	records, number, ok := g.Seal()
	if ok && g.gone.in == 0 {
		g.gone.in = number
	}
	return records, number, ok
}

func (g *groups) committed(_ clock.Now, number uint64) {
	g.Committed(number)
	if g.gone.in == number {
		*g.gone = deletions{}
	}
}

// delete removes the offsets of deleted topics.
func (g *groups) delete(names []string) {
	switch {
	case g.TopicsDeleted(groupTime(g.kind.now), names):
		g.gone.in = 0
	case g.gone.in == 0 && len(g.gone.topics) == len(names):
		g.gone.topics = nil // nothing to remove, and nothing older on its way
	}
}

// settled logs and counts what happened to groups.
func (g *groups) settled() {
	log := g.kind.deps.Observer.Log
	for _, e := range g.TakeEvents() {
		level, text := log.Info, ""
		switch e.Kind {
		case group.Rebalancing:
			g.kind.rebalances.Inc()
			text = "group rebalances"
		case group.Stabilized:
			text, level = "group generation is fixed", log.Debug
		case group.Assigned:
			text = "group has its assignment"
		case group.Emptied:
			text = "group is empty"
		case group.MemberExpired:
			text = "group member was silent for too long"
		case group.Removed:
			text = "group removed"
		case group.OffsetsGone:
			g.kind.expired.Add(e.Count)
			text = "group offsets removed"
		}
		level(text, "group", e.Group, "generation", e.Generation, "count", e.Count, "reason", e.Reason)
	}
}

// list is the answer to Coordinator.List.
func (c *Coordinator) list(states []string) (all []group.Listed, err *kerr.Error) {
	for _, p := range c.owner.parts {
		if p.phase != active {
			return nil, kerr.CoordinatorLoadInProgress
		}
		all = group.MemoryOf(p.ledger.(*groups).Groups).List(groupTime(c.kind.now), all, states)
	}
	return all, nil
}

// endTransaction has the offsets of a transaction count, or be forgotten. It reports false where the
// groups are not there: the log tells them then, and whoever asks comes again.
func (c *Coordinator) endTransaction(partition int32, producer int64, commit bool) bool {
	p, _ := c.owner.find(partition)
	if p == nil || p.phase != active {
		return false
	}
	p.ledger.endTransaction(producer, commit)
	return true
}

func (c *Coordinator) topicsDeleted(names []string) {
	for _, p := range c.owner.parts {
		gone := c.kind.deletions[p.id]
		gone.topics = append(gone.topics, names...)
		if p.phase == active {
			p.ledger.(*groups).delete(names)
		}
	}
}
