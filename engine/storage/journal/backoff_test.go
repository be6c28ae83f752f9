package journal

import (
	"math/rand/v2"
	"testing"
	"time"
)

// source is a simulated producer.
type source struct {
	// With a period, records arise at that mean distance. Otherwise each request has batch records.
	period time.Duration
	random bool // a Poisson process
	batch  int64
	waits  bool // at most one request is in flight
	// It writes to the partitions first to first+spread in turn.
	first, spread int32

	next, readyAt time.Duration
	backlog, sent int64
	missing       int // commits that its requests wait for
}

// replica is a simulated journal, which gets every request.
type replica struct {
	Pacer
	waiting, committing []*source
	oldest, ends        time.Duration
}

const (
	simulated  = 2 * time.Minute
	commitTime = 4 * ms
)

func (s *source) step(now time.Duration, rng *rand.Rand, replicas []replica) {
	for ; s.period > 0 && s.next <= now; s.backlog++ {
		if s.next += s.period; s.random {
			s.next += time.Duration((rng.ExpFloat64() - 1) * float64(s.period))
		}
	}
	records := s.backlog + s.batch
	if records == 0 || s.waits && (s.missing > 0 || now < s.readyAt) {
		return
	}
	for i := range replicas {
		r := &replicas[i]
		if len(r.waiting) == 0 {
			r.oldest = now
		}
		r.Appended(now, Partition{"t", s.first + int32(s.sent)%(s.spread+1)}, records, 100*records)
		r.waiting = append(r.waiting, s)
	}
	s.sent, s.backlog, s.missing = s.sent+records, 0, s.missing+len(replicas)
}

// simulate returns the records of the first source, and the commits of the first replica.
func simulate(t *testing.T, seed uint64, sources []source, pacers ...Pacer) (records, commits float64) {
	rng, replicas := rand.New(rand.NewPCG(seed, 1)), make([]replica, len(pacers))
	sources = append([]source(nil), sources...)
	for i := range sources {
		sources[i].next, sources[i].readyAt = time.Duration(rng.Int64N(int64(time.Second))), time.Duration(rng.Int64N(int64(time.Second)))
	}
	for i, p := range pacers {
		replicas[i].Pacer = p
	}
	for now := ms; now < simulated; now += ms {
		for i := range sources {
			sources[i].step(now, rng, replicas)
		}
		for i := range replicas {
			r := &replicas[i]
			if r.committing != nil && now >= r.ends {
				for _, s := range r.committing {
					s.missing, s.readyAt = s.missing-1, now+time.Duration(1+rng.IntN(2))*ms
				}
				r.Ended(now, len(r.committing))
				r.committing = nil
			}
			if r.committing == nil && r.waiting != nil && r.Due() <= now {
				if now-r.oldest > max(r.Interval, r.WearInterval, lingerMax) {
					t.Fatalf("seed %d: an append has waited for %v", seed, now-r.oldest)
				}
				r.Began(now)
				r.committing, r.waiting, r.ends = r.waiting, nil, now+commitTime
			}
		}
	}
	return float64(sources[0].sent), float64(replicas[0].commits)
}

func seeds() uint64 {
	if testing.Short() {
		return 2
	}
	return 24
}

func TestWearIntervalBacksOffForAProducerThatWaits(t *testing.T) {
	one, sensors := source{batch: 1, waits: true}, source{period: 20 * ms, random: true, first: 1, spread: 63}
	for name, sources := range map[string][]source{
		"alone":             {one},
		"with batches":      {{batch: 10, waits: true}},
		"across partitions": {{batch: 1, waits: true, spread: 63}},
		"four producers":    {one, one, one, one},
		"beside sensors":    {one, sensors},
	} {
		for seed := range seeds() {
			rng, pacers := rand.New(rand.NewPCG(seed, 0)), make([]Pacer, 1+seed%2*2)
			free, _ := simulate(t, seed, sources, pacers...)
			for i := range pacers { // each node chooses its own interval
				pacers[i].WearInterval = time.Duration(30+rng.IntN(71)) * ms
			}
			least := 0.85
			if len(pacers) > 1 && len(sources) > 1 { // the exemptions of the replicas take longer to overlap
				least = 0.6
			}
			if got, _ := simulate(t, seed, sources, pacers...); got < least*free {
				t.Errorf("%s, seed %d: the producer keeps %.2f of its rate", name, seed, got/free)
			}
		}
	}
	if got, _ := simulate(t, 0, []source{one}, Pacer{Interval: 100 * ms}); got > float64(simulated/(100*ms)) {
		t.Errorf("an explicit interval has backed off: %v records", got)
	}
}

func TestAPausedSearchStillFindsALoneProducer(t *testing.T) {
	alone := []source{{batch: 1, waits: true}}
	free, _ := simulate(t, 0, alone, Pacer{})
	if got, _ := simulate(t, 0, alone, Pacer{WearInterval: 100 * ms, backoff: backoff{pausedUntil: simulated}}); got < 0.85*free {
		t.Errorf("the producer keeps %.2f of its rate", got/free)
	}
}

func TestWearIntervalHoldsForProducersThatDoNotWait(t *testing.T) {
	var tenHertz []source
	for i := range int32(16) {
		tenHertz = append(tenHertz, source{period: 100 * ms, first: i})
	}
	for name, sources := range map[string][]source{
		"periodic":               {{period: 20 * ms, spread: 63}},
		"one partition":          {{period: 20 * ms}},
		"random":                 {{period: 20 * ms, random: true, spread: 63}},
		"sparse":                 {{period: 80 * ms, random: true}},
		"batches while it waits": {{period: 10 * ms, waits: true}},
		"period of the interval": tenHertz,
	} {
		for seed := range seeds() {
			interval := 100*ms - time.Duration(seed*seed%61)*ms
			_, fixed := simulate(t, seed, sources, Pacer{Interval: interval})
			if _, got := simulate(t, seed, sources, Pacer{WearInterval: interval}); got > 1.1*fixed {
				t.Errorf("%s, seed %d: %.2f times the commits of a fixed interval of %v", name, seed, got/fixed, interval)
			}
		}
	}
}
