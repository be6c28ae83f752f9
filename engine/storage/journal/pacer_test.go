package journal

import (
	"math/rand/v2"
	"testing"
	"time"
)

const ms = time.Millisecond

// after returns a pacer whose latest commit began at 1 s.
func after(took time.Duration, entries int, interval time.Duration) *Pacer {
	p := &Pacer{Interval: interval}
	p.Began(time.Second)
	p.Ended(time.Second+took, entries)
	return p
}

func TestPacer(t *testing.T) {
	for name, tc := range map[string]struct {
		pacer   *Pacer
		arrival time.Duration // after the start of the latest commit, like want
		bytes   int64
		want    time.Duration
	}{
		"fast device":              {after(ms/5, 9, 0), ms, 200, ms},
		"synchronous producer":     {after(4*ms, 1, 0), 5 * ms, 200, 5 * ms},
		"waits for a quiet moment": {after(4*ms, 9, 0), 5 * ms, 200, 7 * ms},
		"at most four commits":     {after(4*ms, 9, 0), 15 * ms, 200, 16 * ms},
		"at most 20 ms":            {after(15*ms, 9, 0), 16 * ms, 200, 20 * ms},
		"full block":               {after(4*ms, 9, 0), 5 * ms, 3500, 5 * ms},
		"interval":                 {after(ms/5, 1, 500*ms), ms, 9000, 500 * ms},
		"interval has passed":      {after(ms/5, 1, 500*ms), 600 * ms, 200, 600 * ms},
		"interval saves nothing":   {after(4*ms, 9, 500*ms), 5 * ms, 40000, 5 * ms},
		"first commit":             {&Pacer{Interval: 5 * time.Second}, ms, 200, ms},
	} {
		now := time.Second + tc.arrival
		tc.pacer.Arrived(now, tc.bytes)
		if got := max(tc.pacer.Due(), now) - time.Second; got != tc.want {
			t.Errorf("%s: the commit starts after %v, want %v", name, got, tc.want)
		}
	}
}

// However appends arrive, a commit is due at most 20 ms or one interval after the previous one.
func TestPacerBoundsTheWait(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		p := &Pacer{Interval: time.Duration(rng.IntN(3)) * 50 * ms}
		now := time.Second
		for range 50 {
			began := now
			p.Began(now)
			now += time.Duration(rng.Int64N(int64(30 * ms)))
			p.Ended(now, rng.IntN(4))
			for range rng.IntN(30) {
				now += time.Duration(rng.Int64N(int64(ms)))
				p.Arrived(now, rng.Int64N(300))
				if due := p.Due(); due > began+max(lingerMax, p.Interval) || p.commits > 0 && due < began+p.Interval {
					t.Fatalf("seed %d: due %v after the previous commit, with an interval of %v", seed, due-began, p.Interval)
				}
			}
		}
	}
}

func TestPacerWaitsForCompanions(t *testing.T) {
	p, now := after(ms/5, 1, 0), 2*time.Second
	request := func(accompanied bool, bytes int64) time.Duration {
		p.Requested(now, accompanied)
		p.Arrived(now, bytes)
		return max(p.Due()-now, 0)
	}
	first := request(true, 100)
	now += ms
	if second := request(true, 100); first != companionWait || second != companionWait-ms {
		t.Errorf("two companions wait for %v and %v", first, second)
	}
	if wait := request(false, 100) + request(true, 100); wait != 0 {
		t.Errorf("another producer waits for %v", wait)
	}
	if p.Began(now); request(true, BlockBytes) != 0 {
		t.Error("a full block waits")
	}
	var waited time.Duration
	for end := now + time.Minute; now < end; now += ms {
		p.Began(now)
		wait := request(true, 100)
		now, waited = now+wait, waited+wait
	}
	if waited > time.Minute/9 {
		t.Errorf("a busy transform waits for %v of a minute", waited)
	}
}

func TestACommitWaitsForItsRound(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		commit, arrived, want time.Duration
		bytes                 int64
	}{
		"even with a full block": {3 * ms, 101 * ms, 104 * ms, BlockBytes},
		"and for late appends":   {3 * ms, 105 * ms, 105*ms + slowCommit/2, 100},
		"but not for long":       {3 * ms, 120 * ms, 104*ms + lateMax, 100},
		"not in a bulk load":     {3 * ms, 101 * ms, 0, urgentBytes},
		"not on a fast disk":     {ms / 2, 101 * ms, 0, 100},
	} {
		var p Pacer
		p.Began(0)
		p.Ended(tc.commit, 1)
		p.Gather(104 * ms)
		p.Arrived(tc.arrived, tc.bytes)
		if got := p.Due(); got != tc.want {
			t.Errorf("%s: due at %v, want %v", name, got, tc.want)
		}
	}
}
