package reporter

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestScheduleNeitherSkipsNorFloods(t *testing.T) {
	const interval = 2 * time.Minute
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		s, current, works := schedule{interval: interval}, follower, true
		var changed, attempted time.Duration
		failures := 0
		for now := time.Second; now < 6*time.Hour; now += time.Second {
			if next := role(random.IntN(3)); random.IntN(600) == 0 && next != current {
				current, changed, works = next, now, random.IntN(2) == 0
			}
			switch due := s.due(current, now); {
			case due && current == follower:
				t.Fatalf("seed %d: a follower reports at %v", seed, now)
			case due && changed < attempted && (failures == 0 || failures > 5) && now-attempted < interval*95/100:
				t.Fatalf("seed %d: attempts at %v and %v", seed, attempted, now)
			case due:
				s.attempted(works, now, random.Float64())
				if attempted, failures = now, failures+1; works {
					failures = 0
				}
			case current == leader && changed == now, current != follower && now-max(changed, attempted) > interval*105/100:
				t.Fatalf("seed %d: no report at %v", seed, now)
			}
		}
	}
}
