package txn

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"
)

var usual = Settings{TimeoutMax: 15 * time.Minute, Expiration: 7 * 24 * time.Hour, Version: BumpsEpoch, IDsMax: 100, PartitionsMax: 1000}

// coordinator commits what it is given at once, unless it is held.
type coordinator struct {
	*Transactions
	now      Time
	ids      int64
	ticket   Ticket
	log      []Record
	reported map[Ticket]Response
	orders   []Markers
	held     bool
}

func newCoordinator(s Settings) *coordinator {
	c := &coordinator{now: Time{Mono: 1, Wall: 1_000_000}, ids: 1000, reported: map[Ticket]Response{}}
	c.Transactions = New(s, c.draw)
	return c
}

func (c *coordinator) draw() (int64, bool) {
	c.ids++
	return c.ids, true
}

func (c *coordinator) settle() {
	for !c.held {
		records, number, ok := c.Seal()
		if !ok {
			break
		}
		c.log = append(c.log, records...)
		c.Committed(c.now, number)
	}
	for _, r := range c.TakeReplies() {
		c.reported[r.To] = r.Response
	}
	c.orders = append(c.orders, c.TakeMarkers()...)
}

func (c *coordinator) request(q Request) Response {
	c.ticket++
	ticket := c.ticket
	SetTicket(q, ticket)
	c.Step(c.now, q)
	c.settle()
	if _, ok := c.reported[ticket]; !ok && !c.held {
		c.now.Mono += delayMax
		c.Tick(c.now)
		c.settle()
	}
	if _, ok := c.reported[ticket]; !ok && !c.held {
		panic("no answer")
	}
	return c.reported[ticket]
}

// mark writes all markers that are due.
func (c *coordinator) mark() {
	for len(c.orders) > 0 {
		m := c.orders[0]
		c.orders = c.orders[1:]
		c.Marked(c.now, &m, m.Partitions)
		c.settle()
	}
}

// restart replays the log, as another node does.
func (c *coordinator) restart() {
	c.Transactions, c.orders = New(c.settings, c.draw), nil
	for _, r := range c.log {
		if err := c.Replay(r.Key, r.Value); err != nil {
			panic(err)
		}
	}
	c.Loaded(c.now)
	c.settle()
}

func target(id string) Target { return Target{ID: id} }

func (c *coordinator) start(id string) Response {
	return c.request(&Init{Target: target(id), Timeout: time.Minute, Producer: -1, Epoch: -1})
}

func (c *coordinator) join(id string, p Response, v Version, partition int32) Response {
	return c.request(&Add{Target: target(id), Producer: p.Producer, Epoch: p.Epoch, Partitions: []Partition{{"t", partition}}, Version: v})
}

func (c *coordinator) finish(id string, p Response, v Version, commit bool) Response {
	return c.request(&End{Target: target(id), Producer: p.Producer, Epoch: p.Epoch, Commit: commit, Version: v})
}

// The table of Kafka's TransactionCoordinator.endTransaction, for both protocols.
func TestEnd(t *testing.T) {
	type outcome struct {
		state State // before
		retry bool
		abort *kerr.Error
		again *kerr.Error // to commit
	}
	fenced, wait, bad := kerr.ProducerFenced, kerr.ConcurrentTransactions, kerr.InvalidTxnState
	for version, table := range map[Version][]outcome{
		BumpsEpoch: {
			{Empty, true, fenced, fenced}, {Empty, false, nil, wait},
			{Ongoing, true, fenced, fenced}, {Ongoing, false, nil, nil},
			{PrepareAbort, true, wait, wait}, {PrepareAbort, false, wait, wait},
			{PrepareCommit, true, wait, wait}, {PrepareCommit, false, wait, wait},
			{CompleteAbort, true, nil, fenced}, {CompleteAbort, false, nil, wait},
			{CompleteCommit, true, bad, nil}, {CompleteCommit, false, nil, wait},
		},
		0: {
			{Empty, false, bad, bad}, {Ongoing, false, nil, nil}, {Ongoing, true, fenced, fenced},
			{PrepareAbort, false, wait, wait}, {PrepareCommit, false, wait, wait},
			{CompleteAbort, false, nil, bad}, {CompleteCommit, false, bad, nil}, {CompleteCommit, true, fenced, fenced},
		},
	} {
		for _, c := range table {
			for _, commit := range []bool{false, true} {
				k := newCoordinator(usual)
				p := k.start("a")
				k.start("a") // so that there is an epoch before
				p.Epoch++
				if c.state != Empty {
					k.join("a", p, version, 1)
				}
				if c.state != Empty && c.state != Ongoing {
					now := k.finish("a", p, version, c.state == PrepareCommit || c.state == CompleteCommit)
					if version >= BumpsEpoch {
						p = now
					}
				}
				if c.state == CompleteCommit || c.state == CompleteAbort {
					k.mark()
				}
				if c.retry {
					p.Epoch--
				}
				want := c.abort
				if commit {
					want = c.again
				}
				if got := k.finish("a", p, version, commit); got.Err != want {
					t.Errorf("version %d, %v, retry %v, commit %v: %v, want %v", version, c.state, c.retry, commit, got.Err, want)
				}
			}
		}
	}
}

// A commit that overtakes the transaction's first records may come once more behind them.
func TestACommitBeforeTheRecords(t *testing.T) {
	k := newCoordinator(usual)
	p := k.start("a")
	for range 3 {
		if got := k.finish("a", p, BumpsEpoch, true); got.Err != kerr.ConcurrentTransactions {
			t.Fatalf("before the records: %+v", got)
		}
		k.join("a", p, BumpsEpoch, 1)
		if p = k.finish("a", p, BumpsEpoch, true); p.Err != nil {
			t.Fatalf("behind them: %+v", p)
		}
		k.mark()
	}
	k.finish("a", p, BumpsEpoch, true)
	if got := k.finish("a", p, BumpsEpoch, true); got.Err != kerr.InvalidTxnState {
		t.Errorf("again without records: %+v", got)
	}
}

func TestInit(t *testing.T) {
	k := newCoordinator(usual)
	first := k.start("a")
	if second := k.start("a"); second.Producer != first.Producer || second.Epoch != first.Epoch+1 {
		t.Fatalf("%+v after %+v", second, first)
	}
	again := func(p Response) Response {
		return k.request(&Init{Target: target("a"), Timeout: time.Minute, Producer: p.Producer, Epoch: p.Epoch})
	}
	if got := again(first); got.Err != kerr.ProducerFenced {
		t.Errorf("an older producer goes on: %+v", got)
	}
	own := Response{Producer: first.Producer, Epoch: first.Epoch + 1}
	third := again(own)
	if third.Epoch != own.Epoch+1 || again(own).Epoch != third.Epoch {
		t.Errorf("a producer that goes on after an error: %+v, and its retry", third)
	}
	k.join("a", third, BumpsEpoch, 1)
	if got := k.start("a"); got.Err != kerr.ConcurrentTransactions {
		t.Errorf("amid a transaction: %+v", got)
	}
	k.mark()
	if got := k.start("a"); got.Epoch != third.Epoch+2 {
		t.Errorf("after the older transaction was aborted: %+v, want epoch %d", got, third.Epoch+2)
	}
	if got := k.join("a", third, BumpsEpoch, 1); got.Err != kerr.ProducerFenced {
		t.Errorf("the fenced producer: %+v", got)
	}
	for _, q := range []*Init{{Timeout: 0, Producer: -1, Epoch: -1}, {Timeout: time.Hour, Producer: -1, Epoch: -1}, {Timeout: time.Second, Producer: 1, Epoch: -1}} {
		if q.ID = "b"; k.request(q).Err == nil {
			t.Errorf("%+v was taken", q)
		}
	}
}

// Whoever comes while a transaction is being ended waits for that, and is answered in turn.
func TestWhoComesTooEarlyWaits(t *testing.T) {
	k := newCoordinator(usual)
	p := k.start("a")
	k.join("a", p, BumpsEpoch, 1)
	next := k.finish("a", p, BumpsEpoch, true)
	add := &Add{Target: Target{Ticket: 77, ID: "a"}, Producer: next.Producer, Epoch: next.Epoch, Partitions: []Partition{{"t", 2}}, Version: BumpsEpoch}
	again := &Init{Target: Target{Ticket: 78, ID: "a"}, Timeout: time.Minute, Producer: -1, Epoch: -1}
	k.Step(k.now, add)
	k.Step(k.now, again)
	k.settle()
	if wake := k.Tick(k.now); len(k.reported) != 3 || wake != k.now.Mono+delayMax {
		t.Fatalf("before the markers: %+v, looks again at %v", k.reported, wake)
	}
	k.mark()
	if a, ok := k.reported[77]; !ok || a.Err != nil {
		t.Errorf("the next transaction: %+v %v", a, ok)
	}
	k.mark() // of the transaction that the new producer has ended
	if a := k.reported[78]; a.Err != nil || a.Epoch != next.Epoch+2 {
		t.Errorf("the next producer: %+v after %+v", a, next)
	}
	if len(k.active) != 0 || k.Open() != 0 {
		t.Errorf("%d are under way", k.Open())
	}
}

// An epoch that is used up is followed by another producer id, whose owner need not ask for it.
func TestExhaustedEpoch(t *testing.T) {
	k := newCoordinator(usual)
	p := k.start("a")
	k.ids = 5000
	k.Transactions.ids["a"].epoch = epochLast
	p.Epoch = epochLast
	k.join("a", p, BumpsEpoch, 1)
	next := k.finish("a", p, BumpsEpoch, true)
	if m := k.orders[0]; next.Producer == p.Producer || next.Epoch != 0 || m.Producer != p.Producer || m.Epoch != 1<<15-1 {
		t.Fatalf("goes on with %+v; markers %+v", next, m)
	}
	if got := k.finish("a", p, BumpsEpoch, true); got.Err != kerr.ConcurrentTransactions {
		t.Errorf("a retry before the markers: %+v", got)
	}
	k.restart()
	k.mark()
	if got := k.finish("a", p, BumpsEpoch, true); got.Producer != next.Producer || got.Epoch != 0 || got.Err != nil {
		t.Errorf("a retry: %+v, want %+v", got, next)
	}
	if got := k.join("a", next, BumpsEpoch, 1); got.Err != nil {
		t.Errorf("the next transaction: %+v", got)
	}
}

func TestTimeout(t *testing.T) {
	for _, version := range []Version{0, BumpsEpoch} {
		s := usual
		s.Version = version
		k := newCoordinator(s)
		p := k.start("a")
		k.join("a", p, version, 1)
		if wake := k.Tick(k.now); wake != k.now.Mono+time.Minute {
			t.Fatalf("looks again at %v", wake)
		}
		k.now.Wall += 1e12 // a clock that is set ends no transaction
		if k.Tick(k.now); len(k.records) > 0 {
			t.Fatal("aborted by the wall clock")
		}
		k.now.Mono += time.Minute
		k.Tick(k.now)
		k.settle()
		if len(k.orders) != 1 || k.orders[0].Commit || k.orders[0].Epoch != p.Epoch+1 {
			t.Fatalf("%+v", k.orders)
		}
		k.mark()
		if got := k.finish("a", p, 0, true); got.Err != kerr.ProducerFenced {
			t.Errorf("commits after its timeout: %+v", got)
		}
		k.now.Wall += 8 * 24 * time.Hour.Milliseconds()
		k.Expire(k.now)
		k.settle()
		if k.Len() != 0 || k.log[len(k.log)-1].Value != nil {
			t.Errorf("%d ids are left", k.Len())
		}
	}
}

// What Kafka 4.3.1 has written in these versions.
func TestRecord(t *testing.T) {
	m := metadata{
		producer: 7, epoch: 3, last: noEpoch, previous: 7, next: noProducer, timeout: time.Minute, state: Ongoing,
		partitions: []Partition{{"a", 0}, {"a", 2}, {"b", 1}}, updated: 5, started: 4, version: 2,
	}
	for flexible, want := range map[bool]string{
		false: "0000" + "0000000000000007" + "0003" + "0000ea60" + "01" + "00000002" + "000161" + "00000002" + "00000000" + "00000002" + "000162" + "00000001" + "00000001" +
			"0000000000000005" + "0000000000000004",
		true: "0001" + "0000000000000007" + "0003" + "0000ea60" + "01" + "03" + "0261" + "03" + "00000000" + "00000002" + "00" + "0262" + "02" + "00000001" + "00" +
			"0000000000000005" + "0000000000000004" + "02" + "00" + "08" + "0000000000000007" + "02" + "02" + "0002",
	} {
		b := m.marshal(flexible)
		if got := hex.EncodeToString(b); got != want {
			t.Errorf("flexible %v:\n%s\n%s", flexible, got, want)
		}
		expect := m
		if !flexible {
			expect.previous, expect.version = noProducer, 0
		}
		if back, known, err := parse(b); err != nil || !known || !reflect.DeepEqual(back, expect) {
			t.Errorf("%+v %v %v", back, known, err)
		}
		for n := range b {
			if _, _, err := parse(b[:n]); err == nil && n > 1 {
				t.Errorf("%d of %d bytes are a record", n, len(b))
			}
		}
	}
}

func FuzzReplay(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1, 'a'}, (&metadata{producer: 1, state: Ongoing, partitions: []Partition{{"t", 1}}}).marshal(true))
	f.Fuzz(func(_ *testing.T, key, value []byte) { _ = New(usual, nil).Replay(key, value) })
}

// Producers of one id come and go, coordinators lose their memory, and answers are lost. A commit that
// was acknowledged is a commit for ever, no transaction has two outcomes, and one producer at a time
// has the id.
func TestTransactions(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := usual
		s.Version = rapid.SampledFrom([]Version{0, 1, BumpsEpoch}).Draw(rt, "level")
		version := min(s.Version, rapid.SampledFrom([]Version{0, BumpsEpoch}).Draw(rt, "client"))
		if version == 1 {
			version = 0
		}
		k := newCoordinator(s)
		outcomes := map[string]bool{} // by producer and epoch of the markers
		var producers []Response      // in the order of their birth
		look := func() {
			for _, m := range k.orders {
				key := fmt.Sprint(m.Producer, "/", m.Epoch, m.Partitions)
				if was, ok := outcomes[key]; ok && was != m.Commit {
					rt.Fatalf("%s has two outcomes", key)
				}
				outcomes[key] = m.Commit
			}
		}
		for step := range rapid.IntRange(1, 60).Draw(rt, "steps") {
			i := len(producers) - 1
			if i > 0 && rapid.IntRange(0, 3).Draw(rt, "old") == 0 {
				i = rapid.IntRange(0, i-1).Draw(rt, "which")
			}
			switch rapid.SampledFrom([]string{"init", "add", "add", "commit", "commit", "abort", "mark", "mark", "restart", "time", "fail"}).Draw(rt, "do") {
			case "init":
				if a := k.start("a"); a.Err == nil {
					producers = append(producers, a)
				}
			case "add":
				if i < 0 {
					continue
				}
				if a := k.join("a", producers[i], version, int32(step)); a.Err == nil && i != len(producers)-1 {
					rt.Fatalf("producer %d of %d adds a partition", i, len(producers))
				}
			case "commit", "abort":
				if i < 0 {
					continue
				}
				before := len(k.orders)
				a := k.finish("a", producers[i], version, rapid.Bool().Draw(rt, "commits"))
				if len(k.orders) > before && i != len(producers)-1 {
					rt.Fatalf("producer %d of %d ends a transaction", i, len(producers))
				}
				if a.Err == nil && version >= BumpsEpoch && i == len(producers)-1 && rapid.IntRange(0, 4).Draw(rt, "lost") > 0 {
					producers[i] = a
				}
			case "mark":
				look()
				k.mark()
			case "restart":
				look()
				k.restart()
			case "time":
				k.now.Mono += time.Duration(rapid.IntRange(1, 40).Draw(rt, "seconds")) * time.Second
				k.Tick(k.now)
				k.settle()
			case "fail": // an append fails: the log decides
				k.held = true
				if i >= 0 {
					k.finish("a", producers[i], version, true)
				}
				k.held = false
				look()
				k.restart()
			}
			look()
		}
		k.mark()
		before := k.request(&Describe{target("a")}).Described
		k.restart()
		if after := k.request(&Describe{target("a")}).Described; !reflect.DeepEqual(before, after) && before != nil {
			rt.Fatalf("the log has %+v, and the memory had %+v", after, before)
		}
		if !slices.IsSortedFunc(producers, func(a, b Response) int {
			if a.Producer != b.Producer {
				return int(a.Producer - b.Producer)
			}
			return int(a.Epoch) - int(b.Epoch)
		}) {
			rt.Fatalf("epochs go back: %+v", producers)
		}
	})
}
