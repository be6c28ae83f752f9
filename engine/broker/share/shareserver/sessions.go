package shareserver

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The share session epochs that open and close a session.
const (
	initialEpoch = 0
	finalEpoch   = -1
)

// Estimates of memory use. An entry is a partition of a session, with its part of a waiting fetch.
const (
	sessionBytes   = 1000
	entryBytes     = 200
	partitionBytes = 600
)

// sweepInterval is how often unused share-partitions are dropped from memory.
const sweepInterval = 10 * time.Second

// sessions holds the share sessions and share-partitions by group.
type sessions struct {
	s *Server
	// mu protects the fields below, the maps of each queue, and the epoch and entries of each
	// session. No partition.mu may be taken while it is held, because a partition may be waiting
	// for its disk.
	mu     sync.Mutex
	queues map[string]*queue
	count  int
	timer  *time.Timer // for sweep; nil while there are no queues
}

// queue is this node's part of a share group.
type queue struct {
	id         string
	sessions   map[string]*session
	partitions map[group.Partition]*partition
	cached     atomic.Pointer[cachedSettings]
}

type cachedSettings struct {
	of *catalog.Snapshot
	*settings.ShareGroup
}

func (q *queue) settings(snap *catalog.Snapshot) *settings.ShareGroup {
	c := q.cached.Load()
	if c == nil || c.of != snap {
		overrides, _ := snap.GroupOverrides(q.id)
		c = &cachedSettings{snap, snap.Settings.ShareGroup(overrides)}
		q.cached.Store(c)
	}
	return c.ShareGroup
}

// session is a member's share session. It ends with the connection that opened it.
type session struct {
	queue   *queue
	member  string
	epoch   int32    // of the next request
	entries []*entry // sorted; replaced and never modified
	closed  atomic.Bool
	fetches atomic.Uint32
	unwatch func() bool
}

// entry is a partition of a session.
type entry struct {
	group.Partition
	// used is set once the session has reached the share-partition. told is set if the last
	// response about it had no error, so that responses without records may omit it.
	used, reported atomic.Bool
	// failed is set once the partition has had an error.
	failed atomic.Bool
}

// open starts a session, in place of the member's previous one. Acquired records stay acquired.
func (t *sessions) open(connection context.Context, id, member string) (*session, failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q := t.queues[id]; q != nil && q.sessions[member] != nil {
		t.remove(q.sessions[member])
	}
	if int64(t.count) >= t.s.deps.Catalog().Settings.Int("group.share.max.share.sessions") {
		t.s.deps.Refused(t.s.now(), 1)
		return nil, fail(kerr.ShareSessionLimitReached, "The node has reached group.share.max.share.sessions.")
	}
	if !t.s.reserve(sessionBytes + int64(len(id))) {
		return nil, errMemory()
	}
	n := &session{queue: t.ensure(id), member: member, epoch: 1}
	n.queue.sessions[member] = n
	t.count++
	n.unwatch = context.AfterFunc(connection, func() { t.close(n) })
	return n, failure{}
}

// ensure returns a group's queue, to which the caller must add a session or a partition.
func (t *sessions) ensure(id string) *queue {
	if t.timer == nil {
		t.queues, t.timer = map[string]*queue{}, time.AfterFunc(sweepInterval, t.sweep)
	}
	if t.queues[id] == nil {
		t.queues[id] = &queue{id: id, sessions: map[string]*session{}, partitions: map[group.Partition]*partition{}}
	}
	return t.queues[id]
}

func errMemory() failure {
	return fail(kerr.ShareSessionLimitReached, "The node's memory for share sessions is full. Use fewer consumers, or raise --memory.")
}

// resume returns the session of a request that does not open one.
func (t *sessions) resume(id, member string, epoch int32) (*session, failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var n *session
	if q := t.queues[id]; q != nil {
		n = q.sessions[member]
	}
	switch {
	case n == nil && epoch != initialEpoch:
		return nil, fail(kerr.ShareSessionNotFound, "")
	case n == nil || epoch != finalEpoch && epoch != n.epoch:
		return nil, fail(kerr.InvalidShareSessionEpoch, "")
	}
	n.epoch = n.epoch%math.MaxInt32 + 1
	return n, failure{}
}

// update changes the partitions of a session, and returns them all.
func (t *sessions) update(n *session, add []*target, forget map[group.Partition]bool) ([]*entry, failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n.closed.Load() {
		return nil, fail(kerr.ShareSessionNotFound, "")
	}
	var added []*entry
	for _, p := range add {
		if _, ok := slices.BinarySearchFunc(n.entries, p.Partition, (*entry).Compare); !ok {
			added = append(added, &entry{Partition: p.Partition})
		}
	}
	if len(added)+len(forget) == 0 {
		return n.entries, failure{}
	}
	next := slices.DeleteFunc(append(added, n.entries...), func(e *entry) bool { return forget[e.Partition] })
	if growth := int64(len(next)-len(n.entries)) * entryBytes; growth <= 0 {
		t.s.bytes.Add(growth)
	} else if len(next) > itemsMax || !t.s.reserve(growth) {
		t.remove(n)
		return nil, errMemory()
	}
	slices.SortFunc(next, func(x, y *entry) int { return x.Compare(y.Partition) })
	n.entries = next
	return next, failure{}
}

// close ends a session, and releases the records that its member holds in its partitions.
func (t *sessions) close(n *session) {
	var held []*partition
	t.mu.Lock()
	if !n.closed.Load() {
		t.remove(n)
		for _, e := range n.entries {
			if p := n.queue.partitions[e.Partition]; p != nil {
				held = append(held, p)
			}
		}
	}
	t.mu.Unlock()
	for _, p := range held {
		p.release(n.member)
	}
}

func (t *sessions) remove(n *session) {
	n.closed.Store(true)
	n.unwatch()
	delete(n.queue.sessions, n.member)
	t.count--
	t.s.bytes.Add(-sessionBytes - int64(len(n.queue.id)+len(n.entries)*entryBytes))
	t.dropIfEmpty(n.queue)
}

func (t *sessions) dropIfEmpty(q *queue) {
	if len(q.sessions)+len(q.partitions) == 0 {
		delete(t.queues, q.id)
	}
}

// partition returns the share-partition on a leader replica, and creates it if necessary. The
// result is nil if there is no memory.
func (t *sessions) partition(groupID string, id group.Partition, r kafkaserver.Replica) (p *partition) {
	t.mu.Lock()
	epoch := r.View().LeaderEpoch
	if q := t.queues[groupID]; q != nil {
		p = q.partitions[id]
	}
	if p == nil && t.s.reserve(partitionBytes+int64(len(groupID))) {
		p = &partition{s: t.s, queue: t.ensure(groupID), id: id, replica: r}
		p.leaderEpoch.Store(epoch)
		p.queue.partitions[id] = p
	}
	t.mu.Unlock()
	if p != nil && (p.replica != r || p.leaderEpoch.Load() != epoch) {
		p.dropIf(func() bool { return p.replica != r || !p.followEpoch() })
		return t.partition(groupID, id, r)
	}
	return p
}

// forget removes a share-partition that has been dropped. If ifUnused is set, it does so only if
// the group has no sessions, and reports whether it did.
func (t *sessions) forget(p *partition, ifUnused bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := p.queue
	if ifUnused && len(q.sessions) > 0 {
		return false
	}
	if q.partitions[p.id] == p {
		delete(q.partitions, p.id)
		t.s.bytes.Add(-partitionBytes - int64(len(q.id)))
		t.dropIfEmpty(q)
	}
	return true
}

// partitions returns all share-partitions, sorted.
func (t *sessions) partitions() (all []*partition) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(t.queues)) {
		all = append(all, slices.SortedFunc(maps.Values(t.queues[id].partitions), func(x, y *partition) int { return x.id.Compare(y.id) })...)
	}
	return all
}

// sweep drops the share-partitions that this node no longer leads or that nothing uses, and all of
// them after Close.
func (t *sessions) sweep() {
	stopped := t.s.ctx.Err() != nil
	t.s.excerpts.release()
	for _, p := range t.partitions() {
		p.dropIf(func() bool { return stopped || !p.followEpoch() || p.idle() && t.forget(p, true) })
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.timer == nil:
	case stopped || len(t.queues) == 0:
		t.timer.Stop()
		t.timer = nil
	default:
		t.timer.Reset(sweepInterval)
	}
}
