package kafkaserver

import (
	"context"
	"strings"
	"sync"
	"weak"

	"cairn/engine/auth/policy"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
)

// changeList lets a Fetch request read only those partitions of its session that have changed. A
// session may have thousands of partitions and most are idle, so the cost of a request must not depend
// on the idle ones.
//
// Each partition of the session is in one of three states:
//
//   - noted: it has changed, and is queued to be read again;
//   - held: the in-flight Fetch request is reading it;
//   - idle: a watcher on its replica queues it when the replica changes.
//
// A held partition is also marked as noted if it has changed since the request last read it.
type changeList struct {
	// mu protects the fields below and the last fields of sessionPartition. No other lock is
	// taken while it is held.
	mu sync.Mutex
	// partitions queued to be read, except those that the in-flight Fetch is reading
	noted  []*sessionPartition
	urgent bool   // since the last read, a partition has had a change that must wake a waiting Fetch
	wake   func() // wakes the waiting Fetch request; nil if no request is waiting
	over   bool   // the session has ended

	basis fetchBasis // on which the idle partitions were read
	// requestID identifies the in-flight request. A client that has reconnected may send the next
	// request while the previous one still waits, or after it was abandoned.
	requestID uint64
	inFlight  bool // the request of that turn has not given its partitions back
	orphaned  bool // an earlier request never will
}

// fetchBasis is everything outside a replica that decides the result of reading it. If it changes,
// all partitions count as changed.
type fetchBasis struct {
	// metadata has the topics, leaders and ACLs. An unused session must not keep it in memory.
	metadata  weak.Pointer[catalog.Snapshot]
	client    *principal
	acls      policy.Mode
	withdrawn *withdrawal
	unleased  bool
	rack      string
	committed bool
}

// basis returns the basis of the current read. A follower has none: it has full access, and learns of
// changed metadata by itself.
func (f *fetch) basis() fetchBasis {
	if f.r.conn.isPeer() {
		return fetchBasis{}
	}
	return fetchBasis{
		metadata: weak.Make(f.snap), client: f.r.conn.principal(), acls: f.r.conn.rule().ACLs,
		withdrawn: f.s.withdrawn.Load(), unleased: f.s.unleased.Load(), rack: strings.Clone(f.rack), committed: f.committed,
	}
}

// upToDate reports whether the client has all that it may read of a partition.
func (f *fetch) upToDate(p *fetchPart) bool {
	switch {
	case p.code != codeNone || p.diverging != nil || p.preferred >= 0 || p.view == nil:
		return false
	case p.follows:
		return p.offset == p.view.End
	case f.committed:
		return p.view.LastStable <= p.offset && p.offset <= p.view.HighWatermark
	}
	return p.offset == p.view.HighWatermark
}

// claim makes a new request the session's in-flight one, and returns its turn. Calls with an earlier
// turn then have no effect.
func (f *changeList) claim() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requestID++
	f.orphaned, f.inFlight = f.orphaned || f.inFlight, true
	return f.requestID
}

// note queues a partition of the session to be read again. If urgent is set, it also wakes
// the waiting Fetch request.
func (f *changeList) note(c *sessionPartition, urgent bool) {
	f.mu.Lock()
	if f.over || c.gone {
		f.mu.Unlock()
		return
	}
	f.queue(c)
	var wake func()
	if urgent {
		f.urgent = true
		wake, f.wake = f.wake, nil
	}
	f.mu.Unlock()
	if wake != nil {
		wake()
	}
}

// queue marks a partition as changed. The caller holds mu.
func (f *changeList) queue(c *sessionPartition) {
	if !c.noted && !c.held {
		f.noted = append(f.noted, c)
	}
	c.noted = true
}

// take hands the queued partitions, which have changed, to the in-flight Fetch request, by calling
// the callback for each. The argument held lists the partitions that the request took earlier. The
// request then reads both sets. take returns false if the turn is over.
func (f *changeList) take(requestID uint64, basis fetchBasis, all map[partitionKey]*sessionPartition,
	held []fetchPart, each func(*sessionPartition)) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if requestID != f.requestID {
		return false
	}
	if f.orphaned || basis != f.basis {
		for _, c := range all {
			if f.orphaned && c.held {
				c.held, c.noted = false, false
			}
			f.queue(c)
		}
		f.orphaned, f.basis = false, basis
	}
	f.urgent, f.wake = false, nil
	for i := range held {
		held[i].cached.noted = false
	}
	for i, c := range f.noted {
		f.noted[i] = nil
		if c.noted = false; c.gone {
			continue
		}
		c.held = true
		each(c)
	}
	if f.noted = f.noted[:0]; cap(f.noted) > fetchKeepMax {
		// Do not keep a large slice. It usually comes from the session's first request, which
		// queues every partition.
		f.noted = nil
	}
	return true
}

// park registers the function that wakes a waiting Fetch request. The function is called when a
// partition has a change that must be sent at once. If such a change has happened
// since the last read, park calls the function immediately.
func (f *changeList) park(requestID uint64, wake func()) {
	f.mu.Lock()
	now := f.urgent || requestID != f.requestID
	if !now {
		f.wake = wake
	}
	f.mu.Unlock()
	if now {
		wake()
	}
}

// unpark removes the wake function that park registered.
func (f *changeList) unpark(requestID uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if requestID == f.requestID {
		f.wake = nil
	}
}

// watch arranges for a partition to be queued when its replica changes from the view that was read.
func (f *changeList) watch(ctx context.Context, p *fetchPart) {
	c := p.cached
	f.mu.Lock()
	if c.watcher != nil || c.gone || f.over {
		f.mu.Unlock()
		return
	}
	var w *replica.Waiter
	changed := func() {
		f.mu.Lock()
		if c.watcher == w {
			c.watcher = nil
		}
		f.mu.Unlock()
		f.note(c, true)
	}
	if p.follows {
		w = replica.NewFollowerWatcher(changed, func() { f.note(c, false) })
	} else {
		w = replica.NewWaiter(changed)
	}
	c.watcher = w
	f.mu.Unlock()
	p.replica.Await(ctx, p.view, w)
}

// giveBack returns to the session the partitions that a finished Fetch request was
// reading. A partition that is unchanged and fully read is not read again until its replica
// changes. The other partitions are queued for the next request.
func (f *changeList) giveBack(requestID uint64, parts []fetchPart, upToDate func(*fetchPart) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if requestID != f.requestID {
		return
	}
	f.inFlight = false
	for i := range parts {
		p := &parts[i]
		c := p.cached
		c.held = false
		if !c.gone && !f.over && (c.noted || c.watcher == nil || !upToDate(p)) {
			c.noted = true
			f.noted = append(f.noted, c)
		}
	}
}

// forget stops watching a partition that was removed from the session.
func (f *changeList) forget(c *sessionPartition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c.gone = true
	f.unwatch(c)
}

// end stops watching all partitions of a session.
func (f *changeList) end(s *fetchSession) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.over, f.noted, f.wake = true, nil, nil
	for _, c := range s.partitions {
		f.unwatch(c)
	}
}

func (f *changeList) unwatch(c *sessionPartition) {
	if c.watcher != nil {
		c.watcher.Cancel()
		c.watcher = nil
	}
}
