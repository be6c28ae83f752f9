package sharegroup

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share"

	"github.com/twmb/franz-go/pkg/kbin"
)

// site is a coordinator of the group "g", with its compacted log.
type site struct {
	*testing.T
	s        *Groups
	env      Env
	log      []group.Record
	sequence uint64
}

func newSite(t *testing.T, partitions int32, timeout time.Duration) *site {
	s, env := setUp(partitions)
	env.Settings("g").ProgressTimeout = timeout
	env.Now = group.Time{Mono: time.Second, Wall: group.WallMin}
	return &site{T: t, s: s, env: env}
}

func (c *site) step(q Request) *Response {
	a := c.s.Step(c.env, q)
	for _, r := range c.s.TakeRecords() {
		c.log = slices.DeleteFunc(c.log, func(old group.Record) bool { return string(old.Key) == string(r.Key) })
		if r.Value != nil {
			c.log = append(c.log, r)
		}
	}
	return a
}

// restart loads the records that pass a filter.
func (c *site) restart(keep func(kind int16) bool) {
	c.s, _ = setUp(0)
	for _, r := range c.log {
		if keep((&kbin.Reader{Src: r.Key}).Int16()) {
			if err := c.s.Replay(r.Key, r.Value); err != nil {
				c.Fatal(err)
			}
		}
	}
	c.env.Now.Mono = time.Second
	c.s.Loaded(c.env)
}

func anyKind(int16) bool { return true }

func (c *site) pass(d time.Duration) {
	c.env.Now.Mono += d
	c.env.Now.Wall += d.Milliseconds()
}

func (c *site) load(partition int32, owner uint64, skipped int64) {
	q := store(owner, 0, 0)
	q.Number, q.Losses[share.Skipped] = partition, skipped
	c.step(q)
}

func (c *site) write(partition int32, owner uint64, start int64, losses share.Losses) {
	c.sequence++
	q := store(owner, c.sequence, start)
	q.Number, q.Losses = partition, losses
	if a := c.step(q); a.Err != nil || !a.Counted {
		c.Fatalf("%+v", a)
	}
}

// review reports the given number of waiting records in each partition.
func (c *site) review(waiting ...int64) (t Problem) {
	q := &Review{Target: group.To("g"), Older: func(at int64, age time.Duration) bool { return c.env.Now.Wall-at >= age.Milliseconds() }}
	for i, n := range waiting {
		q.Backlogs = append(q.Backlogs, Backlog{c.step(&ReadOffsets{q.Target}).Offsets[i], n})
	}
	if a := c.step(q); len(a.Problems) > 0 {
		return a.Problems[0]
	}
	return t
}

func (c *site) wantStalled(want int64, waiting ...int64) {
	c.Helper()
	if got := c.review(waiting...).Stalled; got != want {
		c.Fatalf("%d records are stalled, want %d", got, want)
	}
}

func TestEachLossIsReportedOnceUntilItIsAcknowledged(t *testing.T) {
	for seed := range uint64(100) {
		r, c := rand.New(rand.NewPCG(seed, 0)), newSite(t, 1, 0)
		c.step(reset(0))
		var want, total share.Losses
		owner := uint64(1)
		c.load(0, owner, 0)
		for step := range int64(60) {
			switch r.IntN(8) {
			case 0:
				owner, total = owner+1, share.Losses{}
				c.load(0, owner, 7) // not the first state
			case 1:
				c.restart(anyKind)
			case 2:
				c.step(&AcknowledgeLosses{group.To("g")})
				want = share.Losses{}
			case 3:
				c.write(0, owner, step, total) // as after a lost response
			default:
				var lost share.Losses
				lost[r.IntN(len(lost))] = r.Int64N(3)
				want, total = want.Plus(lost), total.Plus(lost)
				c.write(0, owner, step, total)
			}
			if got := c.review().Losses; got != want {
				t.Fatalf("seed %d, step %d: got %v, want %v", seed, step, got, want)
			}
		}
	}
}

func TestLossesExpireAfterTheyWereShown(t *testing.T) {
	c := newSite(t, 1, 0)
	c.step(reset(0))
	c.load(0, 1, 0)
	c.write(0, 1, 1, share.Losses{share.Exhausted: 1})
	c.pass(lossRetention - time.Minute)
	c.write(0, 1, 2, share.Losses{share.Exhausted: 1, share.Discarded: 1})
	c.pass(time.Minute)
	if got := c.review().Losses; got != (share.Losses{share.Discarded: 1}) {
		t.Fatalf("after seven days: %v", got)
	}
	c.pass(2 * lossRetention)
	c.restart(anyKind)
	for _, want := range []int64{1, 0} {
		if got := c.review().Losses[share.Discarded]; got != want {
			t.Fatalf("got %d, want %d", got, want)
		}
		c.pass(lossShownMin)
	}
}

func TestOnlyANewGroupIsExpectedToSkipRecords(t *testing.T) {
	c := newSite(t, 2, 0)
	c.step(beat("a", 0))
	c.load(0, 1, 1)
	c.load(1, 1, 2)
	c.env.Topics = oneTopic{partitions: 3, version: 6}
	c.step(beat("a", 1))
	c.load(2, 1, 10)
	if got := c.review().Losses; got != (share.Losses{share.Skipped: 3, share.Missed: 10}) {
		t.Fatal(got)
	}
}

func TestReleasesWithoutLedgers(t *testing.T) {
	c := newSite(t, 1, 0)
	c.step(reset(0))
	c.load(0, 1, 0)
	c.write(0, 1, 5, share.Losses{share.Exhausted: 1})
	c.restart(func(kind int16) bool { return kind != ledgerRecord })
	if start, _ := c.step(&ReadOffsets{group.To("g")}).Offsets[0].State.Start(); start != 5 {
		t.Errorf("without its ledger, the state starts at %d", start)
	}
	c.restart(func(kind int16) bool { return kind == ledgerRecord }) // such a release has deleted the group
	if records := c.s.TakeRecords(); c.s.Bytes() != 0 || len(records) != 1 || records[0].Value != nil {
		t.Errorf("%d bytes are left, and the records are %v", c.s.Bytes(), records)
	}
}

func TestStalls(t *testing.T) {
	c := newSite(t, 2, time.Minute)
	c.step(beat("a", 0))
	c.load(0, 1, 0)
	c.load(1, 1, 0)
	c.wantStalled(0, 0, 0)
	c.pass(time.Hour) // idle time does not count
	for job := range int64(5) {
		c.wantStalled(0, 3, 9)
		c.pass(59 * time.Second)
		c.wantStalled(0, 3, 9)
		c.write(1, 1, job+1, share.Losses{}) // the only worker is busy with the other partition
	}
	c.step(beat("b", 0)) // a hangs, and b takes over partition 1
	c.pass(time.Minute)
	c.write(1, 1, 6, share.Losses{})
	c.wantStalled(3, 3, 9)
	c.write(0, 1, 2, share.Losses{share.Expired: 2}) // retention is no progress
	c.wantStalled(1, 1, 9)
	c.step(beat("a", -1))
	c.step(beat("b", -1))
	c.pass(time.Minute)
	if got := c.review(1, 9); got.Stalled != 10 || got.Workers != 0 {
		t.Fatalf("%+v", got)
	}
	c.env.Settings("g").ProgressTimeout = 0
	c.wantStalled(0, 1, 9)
}

func TestRestartsDoNotHideAStall(t *testing.T) {
	c := newSite(t, 1, 24*time.Hour)
	c.step(reset(0))
	for hour := range int64(26) {
		c.restart(anyKind)
		c.wantStalled(0, 1) // workers get time to return
		c.pass(time.Hour)
		c.wantStalled(min((hour+1)/24, 1), 1)
	}
	c.load(0, 1, 0)
	c.write(0, 1, 1, share.Losses{})
	c.restart(anyKind)
	c.wantStalled(0, 1)
	c.pass(time.Hour)
	c.wantStalled(0, 1)
}

func TestMembersHearOnceOfALostBroker(t *testing.T) {
	c := newSite(t, 1, 0)
	for i, brokers := range []uint64{0b011, 0b111, 0b110, 0b110, 0b111} {
		q := beat("a", min(int32(i), 1))
		q.Brokers = brokers
		if err := c.step(q).Err; (err != nil) != (i == 2) || (err != nil && !err.Retriable) {
			t.Errorf("heartbeat %d: %v", i, err)
		}
	}
}
