package txn

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"

	"cairn/engine/broker/budget"
)

// evict evicts at least that many bytes, if it may.
func (c *coordinator) evict(bytes int64) int {
	selector := budget.Unlimited().NewSelector()
	c.Survey(c.now, selector)
	selector.Choose(bytes)
	return c.EvictChosen(c.now, selector)
}

// read begins the scan that is due and shows it the log.
func (c *coordinator) read() *Scan {
	scan := c.BeginScan()
	for offset := 0; scan != nil && offset < len(c.log); offset++ {
		scan.Replay(int64(offset), c.log[offset].Key, c.log[offset].Value)
	}
	return scan
}

// submit hands in a request without waiting for its response.
func (c *coordinator) submit(q Request) Ticket {
	c.ticket++
	SetTicket(q, c.ticket)
	c.Step(c.now, q)
	c.settle()
	return c.ticket
}

// complete runs a request to its end, with all scans and markers that it needs.
func (c *coordinator) complete(q Request) Response {
	ticket := c.submit(q)
	for scan := c.read(); scan != nil; scan = c.read() {
		c.EndScan(c.now, scan)
		c.settle()
	}
	c.mark()
	c.now.Mono += delayMax
	c.Tick(c.now)
	c.settle()
	a, ok := c.reported[ticket]
	if !ok {
		panic("no response")
	}
	return a
}

// To a producer, present or fenced, a coordinator that evicts is no different from one that has
// only restarted.
func TestEvictionIsInvisibleToProducers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		evicting, keeping := newCoordinator(usual), newCoordinator(usual)
		type producer struct {
			id      string
			version Version
			Response
		}
		var producers []*producer
		both := func(q func() Request) Response {
			got, want := evicting.complete(q()), keeping.complete(q())
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("%+v: got %+v, want %+v", q(), got, want)
			}
			return got
		}
		for _, id := range []string{"a", "a", "b", "c"} { // the first one is fenced
			a := both(func() Request { return &Init{Target: target(id), Timeout: 10 * time.Minute, Producer: -1, Epoch: -1} })
			producers = append(producers, &producer{id, rapid.SampledFrom([]Version{0, BumpsEpoch}).Draw(t, "version"), a})
		}
		for range 40 {
			p, commit := rapid.SampledFrom(producers).Draw(t, "producer"), rapid.Bool().Draw(t, "commit")
			var a Response
			switch rapid.IntRange(0, 4).Draw(t, "op") {
			case 0:
				evicting.restart()
				keeping.restart()
				evicting.evict(rapid.Int64Range(1, 1000).Draw(t, "bytes"))
				if evicting.Open() != keeping.Open() {
					t.Fatal("an open transaction was evicted")
				}
				continue
			case 1:
				a = both(func() Request {
					return &Init{Target: target(p.id), Timeout: 10 * time.Minute, Producer: p.Producer, Epoch: p.Epoch}
				})
			case 2:
				a = both(func() Request {
					return &End{Target: target(p.id), Producer: p.Producer, Epoch: p.Epoch, Version: p.version, Commit: commit}
				})
			default:
				a = both(func() Request {
					return &Add{Target: target(p.id), Producer: p.Producer, Epoch: p.Epoch, Version: p.version, Partitions: []Partition{{"t", 0}}}
				})
			}
			if a.Err == nil && a.Producer != noProducer {
				p.Response = a
			}
		}
	})
}

func TestANewProducerOfAnEvictedIDFencesTheOldOne(t *testing.T) {
	c := newCoordinator(usual)
	old := c.start("a")
	c.evict(1)
	zombie := func() Request {
		return &Add{Target: target("a"), Producer: old.Producer, Epoch: old.Epoch, Partitions: []Partition{{"t", 0}}}
	}
	// The new producer starts after the scan for the old one has read the log.
	waiting := c.submit(zombie())
	scan := c.read()
	if next := c.start("a"); next.Err != nil || next.Producer == old.Producer {
		t.Fatalf("the new producer: %+v", next)
	}
	c.evict(1)
	c.EndScan(c.now, scan)
	if c.settle(); c.reported[waiting].Err != kerr.InvalidProducerIDMapping {
		t.Errorf("the old producer, during the scan: %+v", c.reported[waiting])
	}
	if c.evict(1) != 1 || c.Bytes() != 0 {
		t.Fatalf("%d bytes after the eviction", c.Bytes())
	}
	if a := c.complete(zombie()); a.Err != kerr.InvalidProducerIDMapping {
		t.Errorf("the old producer, after both were evicted: %+v", a)
	}
	if a := c.complete(&End{Target: target("never used"), Producer: old.Producer}); a.Err != kerr.InvalidProducerIDMapping {
		t.Errorf("an id that is not in the log: %+v", a)
	}
}

func TestSingleUseIDsAreEvictedFirst(t *testing.T) {
	c := newCoordinator(usual)
	for _, id := range []string{"twice", "twice", "once"} {
		p := c.start(id)
		c.join(id, p, 0, 0)
		c.finish(id, p, 0, true)
		if c.mark(); id == "twice" {
			c.join(id, p, 0, 0)
			c.finish(id, p, 0, true)
			c.mark()
		}
		c.now.Mono += time.Hour
	}
	if c.evict(1); c.Transactions.ids["once"] != nil || c.Transactions.ids["twice"] == nil {
		t.Errorf("in memory: %v", c.sorted())
	}
}

// Evicted ids leave the log when they expire, in as many scans as that takes.
func TestEvictedIDsExpire(t *testing.T) {
	c := newCoordinator(usual)
	long := strings.Repeat("x", 30_000)
	for i := range 90 {
		c.start(fmt.Sprint(long, i))
	}
	c.start("used again")
	c.evict(1 << 30)
	c.now.Wall += usual.Expiration.Milliseconds()
	c.start("used again")
	c.evict(1 << 30)
	expire := func() (scans int) {
		c.Expire(c.now)
		for scan := c.read(); scan != nil; scan = c.read() {
			c.EndScan(c.now, scan)
			c.settle()
			scans++
		}
		return scans
	}
	c.now.Wall += usual.Expiration.Milliseconds() / 2
	if first, second := expire(), expire(); first != 3 || second != 0 {
		t.Errorf("%d scans, and %d when nothing was due", first, second)
	}
	if c.restart(); c.Len() != 1 || c.Transactions.ids["used again"] == nil {
		t.Errorf("%d ids are left in the log", c.Len())
	}
}

func TestAFullAccountRefusesOnlyNewIDs(t *testing.T) {
	c := newCoordinator(usual)
	p := c.start("old")
	c.SetAdmission(func(level budget.Level) bool { return level > budget.Newcomers })
	if a := c.start("new"); a.Err == nil || !a.Err.Retriable {
		t.Errorf("a new id: %+v", a)
	}
	if joined, again := c.join("old", p, 0, 0), c.finish("old", p, 0, true); joined.Err != nil || again.Err != nil {
		t.Errorf("a transaction of a known id: %v, %v", joined.Err, again.Err)
	}
}

func TestOnlyAnIdleIDExpiresOrIsEvicted(t *testing.T) {
	for state, ended := range map[State]bool{Empty: true, CompleteCommit: true, CompleteAbort: true, Ongoing: false, PrepareCommit: false, PrepareAbort: false} {
		for _, pending := range []*change{nil, {}} {
			c, x := newCoordinator(usual), &transaction{metadata: metadata{state: state}, pending: pending}
			c.Transactions.ids[""], c.cold.scan, c.cold.scans = x, &Scan{}, 1
			idle := ended && pending == nil
			if c.evictable(x) != idle || x.timesOut() != (state == Ongoing && pending == nil) {
				t.Errorf("%v, changing %t: evictable %t, times out %t", state, pending != nil, c.evictable(x), x.timesOut())
			}
			for _, early := range []int64{1, 0} {
				c.Expire(Time{Wall: usual.Expiration.Milliseconds() - early})
				if expired := x.pending != pending; expired != (idle && early == 0) {
					t.Errorf("%v, changing %t, %d ms early: expired %t", state, pending != nil, early, expired)
				}
			}
		}
	}
}

func TestDelayedRequestKeepsItsIDAndItsDeadline(t *testing.T) {
	for _, c := range []struct {
		state      State
		until, due time.Duration
	}{{Ongoing, 4, 4}, {Ongoing, 6, 5}, {Empty, 6, 6}} {
		x := &transaction{metadata: metadata{state: c.state, timeout: 5}, delayed: []delayed{{until: c.until}}}
		if x.due() != c.due || newCoordinator(usual).evictable(x) {
			t.Errorf("%+v: due at %v, or evictable", c, x.due())
		}
	}
}
