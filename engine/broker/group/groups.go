package group

import (
	"container/heap"
	"fmt"
	"time"

	"cairn/engine/base/limits"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Groups holds the groups of one partition of __consumer_offsets.
type Groups struct {
	settings Settings
	limits   limits.Group
	now      Time // the time passed to the current call of Step, Tick or another entry point

	groups map[string]*group
	wakes  wakes
	txns   map[int64]*txn // offsets of open transactions, by producer id

	replies []Reply
	events  []Event
	records []Record
	// New records are collected in numbered batches, which the coordinator appends to the log.
	//
	//   - batch is the number of the batch that is collecting records.
	//   - committed is the number of the last batch known to be committed.
	//   - removed is the number of the batch with the most recent group removal. A response saying
	//     that a group does not exist waits until that batch is committed.
	batch, committed, removed uint64
	// position is a counter that increases with every record, in log order. It stands in for the
	// log offset, which is not known when a record is created. If a partition has both a plain and
	// a transactional offset commit, their positions show which is newer.
	position int64
	// bytes estimates the memory use of all groups. spare is how much more they may use.
	bytes, spare int64
	refused      bool // the last Step rejected something for lack of memory
	// offsets counts the committed offsets of all groups.
	offsets int
	// unknownSince is when offset expiry first ran with a trusted clock, in Unix milliseconds. A
	// commit made while a node's clock was not set has a meaningless timestamp, so its retention
	// counts from this time instead.
	unknownSince int64
}

// New returns the Groups of an empty partition.
func New(settings Settings, l limits.Group) *Groups {
	return &Groups{
		settings: settings, limits: l, groups: map[string]*group{}, txns: map[int64]*txn{},
		batch: 1, spare: l.BytesMax,
	}
}

// Configure replaces the settings. It also sets how many more bytes of memory the groups may use,
// which applies until Configure is called again.
func (s *Groups) Configure(settings Settings, spare int64) { s.settings, s.spare = settings, spare }

// Step handles one request. The response is returned by TakeReplies. It may appear there only after
// later calls of Step or Tick, for example when a JoinGroup waits for other members.
func (s *Groups) Step(now Time, q Request) {
	s.now, s.refused = now, false
	if err := checkGroupID(q); err != nil {
		s.reply(q.target().Ticket, 0, Refuse(q, err))
		return
	}
	switch q := q.(type) {
	case *Join:
		s.join(q)
	case *Sync:
		s.sync(q)
	case *Heartbeat:
		s.heartbeat(q)
	case *Leave:
		s.leave(q)
	case *Commit:
		s.commit(q)
	case *FetchOffsets:
		s.fetchOffsets(q)
	case *DeleteOffsets:
		s.deleteOffsets(q)
	case *Delete:
		s.delete(q)
	case *Describe:
		s.describe(q)
	case *Beat:
		serving{s}.beat(q)
	case *DescribeServed:
		serving{s}.describeServed(q)
	}
}

// checkGroupID rejects ids that are empty or too long for a record. Like Kafka's coordinator, it
// allows the empty id in requests that need no membership, for the sake of old clients.
func checkGroupID(q Request) *kerr.Error {
	id := q.GroupID()
	if len(id) > nameBytesMax {
		return kerr.InvalidGroupID
	}
	if id != "" {
		return nil
	}
	switch q.(type) {
	case *Commit, *FetchOffsets, *Delete, *Describe, *DescribeServed:
		return nil
	}
	return kerr.InvalidGroupID
}

// Tick handles expired sessions and rebalance timeouts. It returns the next deadline on the
// monotonic clock, or 0 if there is none.
func (s *Groups) Tick(now Time) time.Duration {
	s.now = now
	for len(s.wakes) > 0 && s.wakes[0].wake <= now.Mono {
		g := s.wakes[0]
		s.fire(g)
		s.schedule(g)
	}
	if len(s.wakes) == 0 {
		return 0
	}
	return s.wakes[0].wake
}

// Seal ends the current batch of new records, and returns the records and the batch's sequence
// number. The caller appends them to the log, and then passes the number to Committed. If there are
// no new records, ok is false and the batch stays open.
func (s *Groups) Seal() (records []Record, number uint64, ok bool) {
	if len(s.records) == 0 {
		return nil, 0, false
	}
	records, number = s.records, s.batch
	s.records = nil
	s.batch++
	return records, number, true
}

// Committed is called when the log has committed all record batches up to the given sequence number
// (see Seal). The coordinator then sends the replies that were waiting for those batches.
func (s *Groups) Committed(number uint64) { s.committed = number }

// TakeReplies returns the replies produced since the last call, in order.
func (s *Groups) TakeReplies() []Reply {
	r := s.replies
	s.replies = nil
	return r
}

// TakeEvents returns the group events since the last call, for logging.
func (s *Groups) TakeEvents() []Event {
	e := s.events
	s.events = nil
	return e
}

// Bytes returns the estimated memory use of the groups.
func (s *Groups) Bytes() int64 { return s.bytes }

// Len returns the number of groups.
func (s *Groups) Len() int { return len(s.groups) }

// Has reports whether a group exists.
func (s *Groups) Has(id string) bool { return s.groups[id] != nil }

// Offsets returns the number of committed offsets of all groups.
func (s *Groups) Offsets() int { return s.offsets }

// Count adds the number of groups in each state to counts.
func (s *Groups) Count(counts *[int(Dead) + 1]int) {
	for _, g := range s.groups {
		counts[g.state]++
	}
}

func (s *Groups) reply(to Ticket, after uint64, a Response) {
	if to != 0 {
		s.replies = append(s.replies, Reply{To: to, After: after, Response: a})
	}
}

// after returns the sequence number of the record batch that must be committed to the log before a
// response may reveal the state of group g. It returns 0 if the response need not wait. A nil g
// stands for a group that does not exist. The response then waits for the most recent group
// removal, which could be the removal of that group.
func (s *Groups) after(g *group) uint64 {
	w := s.removed
	if g != nil {
		w = g.written
	}
	if w <= s.committed {
		return 0
	}
	return w
}

// write queues a record about group g for the next append to the log.
func (s *Groups) write(g *group, r Record) {
	s.records = append(s.records, r)
	g.written = s.batch
	s.position++
}

// create adds a new group. It fails if the limit on groups or on their memory is reached.
func (s *Groups) create(id string) (*group, *kerr.Error) {
	if len(s.groups) >= s.limits.GroupsMax {
		return nil, kerr.GroupMaxSizeReached
	}
	if !MemoryOf(s).admits(newcomer, int64(groupBytes+len(id))) {
		return nil, kerr.GroupMaxSizeReached
	}
	return s.add(id), nil
}

func (s *Groups) add(id string) *group {
	g := &group{
		id: id, since: s.now.Wall, member: map[string]*member{}, static: map[string]*member{},
		supported: map[string]int{}, at: -1,
	}
	s.groups[id] = g
	s.grow(g, groupBytes+len(id))
	return g
}

// forget drops a group from memory. The caller has written its tombstones.
func (s *Groups) forget(g *group) {
	delete(s.groups, g.id)
	s.offsets -= g.offsetCount
	s.bytes -= g.bytes
	s.spare += g.bytes
	if g.at >= 0 {
		heap.Remove(&s.wakes, g.at)
	}
}

// dropUnused forgets a group that has no members, offsets or log record, such as one created for a
// client that never completed its join.
func (s *Groups) dropUnused(g *group) {
	if g.state == Empty && !g.persisted && len(g.members) == 0 && len(g.pendingJoin) == 0 && g.offsetCount == 0 &&
		g.txnOffsets == 0 && s.groups[g.id] == g {
		s.forget(g)
	}
}

func (s *Groups) grow(g *group, n int) {
	g.bytes += int64(n)
	s.bytes += int64(n)
	s.spare -= int64(n)
}

// wakes is a min-heap of the groups that have a deadline.
type wakes []*group

func (w wakes) Len() int { return len(w) }
func (w wakes) Less(i, j int) bool {
	if w[i].wake == w[j].wake {
		return w[i].id < w[j].id
	}
	return w[i].wake < w[j].wake
}
func (w wakes) Swap(i, j int) {
	w[i], w[j] = w[j], w[i]
	w[i].at, w[j].at = i, j
}

// Push implements heap.Interface.
func (w *wakes) Push(x any) {
	g := x.(*group)
	g.at = len(*w)
	*w = append(*w, g)
}

// Pop implements heap.Interface.
func (w *wakes) Pop() any {
	old := *w
	g := old[len(old)-1]
	old[len(old)-1] = nil
	*w = old[:len(old)-1]
	g.at = -1
	return g
}

// wakeAt ensures that Tick visits g no later than t. If a deadline moves later, the heap entry
// stays as it is. That costs one spurious visit, which is cheaper than updating the heap on every
// heartbeat.
func (s *Groups) wakeAt(g *group, t time.Duration) {
	switch {
	case s.groups[g.id] != g:
	case g.at < 0:
		g.wake = t
		heap.Push(&s.wakes, g)
	case t < g.wake:
		g.wake = t
		heap.Fix(&s.wakes, g.at)
	}
}

// schedule repositions g in the heap according to its next deadline.
func (s *Groups) schedule(g *group) {
	if g.at >= 0 {
		heap.Remove(&s.wakes, g.at)
	}
	if next := g.nextDeadline(); next != 0 {
		s.wakeAt(g, next)
	}
}

// EventKind says what happened to a group.
type EventKind uint8

// Event kinds.
const (
	Rebalancing   EventKind = iota // a rebalance began
	Stabilized                     // the join phase of a generation has completed
	Assigned                       // a generation has received its assignment
	Emptied                        // the last member has left
	MemberExpired                  // a member has timed out
	Removed                        // the group was deleted or expired
	OffsetsGone                    // offsets expired or their topic was deleted
)

// Event is a change in a group that is logged for the operator.
type Event struct {
	Kind       EventKind
	Group      string
	Generation int32
	// Count is the number of members, or of offsets for OffsetsGone.
	Count  int
	Reason string
}

func (s *Groups) event(kind EventKind, g *group, count int, format string, args ...any) {
	s.events = append(s.events, Event{Kind: kind, Group: g.id, Generation: g.generation, Count: count, Reason: fmt.Sprintf(format, args...)})
}
