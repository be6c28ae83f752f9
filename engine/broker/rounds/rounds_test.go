package rounds

import (
	"math/rand/v2"
	"testing"
	"time"

	"cairn/platform/clock"
	"cairn/platform/observe"
)

// load is a producer on one connection.
type load struct {
	kind     Kind
	bytes    int
	gap      time.Duration // mean time between two requests
	inFlight int           // limit of unacknowledged requests; 0 for none
}

// connection models a broker that responds 8 ms after it has handled a request.
type connection struct {
	clock    *clock.Virtual
	random   *rand.Rand
	rounds   *Rounds // nil for a broker without rounds
	producer Producer

	sent, handled, responded time.Duration
	responses                []time.Duration
}

func newConnection(seed uint64, withRounds bool) *connection {
	c := &connection{clock: clock.NewVirtual(time.Unix(0, 0)), random: rand.New(rand.NewPCG(seed, 1))}
	if withRounds {
		c.rounds = New(1, Deps{Clock: c.clock, Held: observe.Discard().Metrics.Counter("held"), Announce: func(time.Duration) {}})
	}
	return c
}

// run returns how many requests were sent, and how many of them were delayed.
func (c *connection) run(t *testing.T, l load, d time.Duration) (requests, delayed float64) {
	for end := c.sent + d; c.sent < end; requests++ {
		c.sent += time.Duration(c.random.ExpFloat64() * float64(l.gap))
		if n := len(c.responses); l.inFlight > 0 && n >= l.inFlight {
			c.sent = max(c.sent, c.responses[n-l.inFlight])
		}
		now, inFlight := max(c.sent, c.handled), 0
		for i := len(c.responses) - 1; i >= 0; i-- {
			if c.responded = c.responses[i]; c.responded <= now {
				break
			}
			inFlight++
		}
		if c.rounds != nil {
			c.clock.Advance(max(now-c.clock.Now().Mono, 0))
			now += c.rounds.Hold(&c.producer, Request{l.kind, l.bytes, inFlight, now - c.responded, now - c.handled})
		}
		if now-c.sent > period {
			t.Fatalf("a request waits for %v", now-c.sent)
		} else if now > c.sent {
			delayed++
		}
		c.handled, c.responses = now, append(c.responses, now+8*time.Millisecond)
	}
	return requests, delayed
}

var stream = load{Plain, 200, 3 * time.Millisecond, 0}

func TestOnlyStreamsOfSmallRequestsAreHeld(t *testing.T) {
	for seed := range uint64(10) {
		if requests, delayed := newConnection(seed, true).run(t, stream, time.Minute); delayed < 0.75*requests {
			t.Errorf("seed %d: only %v of a stream's %v requests wait for a round", seed, delayed, requests)
		}
		for name, l := range map[string]load{
			"large requests":       {Plain, 64 << 10, 3 * time.Millisecond, 0},
			"many bytes":           {Plain, 8 << 10, 3 * time.Millisecond, 0},
			"many requests":        {Plain, 100, 200 * time.Microsecond, 0},
			"rare requests":        {Plain, 200, 50 * time.Millisecond, 0},
			"unreplicated":         {Unsuited, 200, 3 * time.Millisecond, 0},
			"one at a time":        {Plain, 200, 0, 1},
			"idempotent, at limit": {Idempotent, 200, time.Millisecond, idempotentMax},
		} {
			c := newConnection(seed, true)
			c.run(t, l, 2*window)
			if _, delayed := c.run(t, l, 10*time.Second); delayed > 0 {
				t.Errorf("seed %d, %s: %v requests were delayed", seed, name, delayed)
			}
		}
	}
}

func TestProducersThatWaitKeepTheirThroughput(t *testing.T) {
	for seed := range uint64(30) {
		l := load{Plain, 200, 50 * time.Microsecond, 1 + int(seed)}
		with, without := newConnection(seed, true), newConnection(seed, false)
		if seed%2 == 1 { // the producer starts to wait while its requests are held
			with.run(t, stream, 5*time.Second)
			with.run(t, l, recheckAfter)
		}
		got, _ := with.run(t, l, time.Minute)
		if want, _ := without.run(t, l, time.Minute); got < 0.95*want {
			t.Errorf("%d in flight: %v requests with rounds, %v without", l.inFlight, got, want)
		}
	}
}

func TestBrokersAgreeOnThePhaseWhateverTheirClocks(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 2))
		brokers, offsets := make([]schedule, 3), make([]time.Duration, 3)
		for i := range brokers {
			brokers[i].self, offsets[i] = int32(i), time.Duration(random.Int64N(1e14))
		}
		// The clocks differ by up to 200 ppm.
		local := func(i int, now time.Duration) time.Duration { return offsets[i] + now + now*time.Duration(i)/1e4 }
		messages := 0
		for now := time.Duration(0); now < 40*time.Second; now += time.Millisecond {
			from := random.IntN(3)
			if (from == 0 && now > 20*time.Second) || !brokers[from].count(local(from, now)) {
				continue // the first broker's producers leave halfway
			}
			elapsed, _ := brokers[from].elapsed(local(from, now))
			delay := 200 * time.Microsecond
			if messages++; messages%4 == 0 && now%(20*time.Second) > 5*time.Second {
				delay = 7 * time.Millisecond
			}
			for to := range brokers {
				if to == from {
					continue
				}
				got, ok := brokers[to].elapsed(local(to, now))
				apart := min(wrap(got-elapsed), wrap(elapsed-got))
				if now%(20*time.Second) > 5*time.Second && (!ok || apart > time.Millisecond) {
					t.Fatalf("seed %d: at %v, brokers %d and %d are %v apart", seed, now, from, to, apart)
				}
				brokers[to].follow(local(to, now+delay), int32(from), elapsed)
			}
		}
		if _, ok := brokers[0].elapsed(local(0, time.Minute)); ok || messages > 90 {
			t.Errorf("seed %d: %d announcements; rounds continue without a load: %v", seed, messages, ok)
		}
	}
}

func TestNoAnnouncementCausesALongWait(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 3))
	var s schedule
	for now := time.Duration(0); now < 10*time.Second; now += time.Millisecond {
		s.follow(now, -random.Int32N(2), time.Duration(random.Uint64()))
		s.onAppend(now)
		if elapsed, _ := s.elapsed(now); elapsed < 0 || elapsed >= period || s.remaining(now, s.commitAt()) > commitAtMax {
			t.Fatalf("the round began %v ago", elapsed)
		}
	}
}

func TestTheCommitFollowsTheLastAppend(t *testing.T) {
	s, now := schedule{until: time.Hour}, time.Duration(0)
	for _, last := range []time.Duration{8 * time.Millisecond, 4 * time.Millisecond} {
		for range 100 {
			now += period
			for _, at := range []time.Duration{time.Millisecond, last, 15 * time.Millisecond} { // the third is not held
				s.onAppend(now + at)
			}
		}
		if got := s.commitAt(); (got - last).Abs() > 100*time.Microsecond {
			t.Errorf("the last append comes at %v, and the commit at %v", last, got)
		}
	}
}

func TestAProducerThatWaitsForEachBrokerInTurnIsNotHeld(t *testing.T) {
	for gap, want := range map[time.Duration]bool{16 * time.Millisecond: false, 8 * period: false, time.Second: true} {
		var p Producer
		for n := range 50 {
			if held := p.admits(time.Duration(n)*gap, Request{Kind: Plain, Bytes: 200, SinceResponse: gap}); n >= promptMin && held != want {
				t.Fatalf("request %d, %v after a response: held is %v", n, gap, held)
			}
		}
	}
}
