package sharemember

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The acknowledgements ascend, and cover exactly the acquired offsets.
func TestOutcomesCoverTheAcquiredOffsets(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		var p part
		var fetched []*kgo.Record
		want := map[int64]kgo.AckStatus{}
		for first := int64(0); first < 40; {
			last, acquired := first+random.Int64N(5), random.IntN(3) > 0
			if acquired {
				p.acquired = append(p.acquired, acquiredRange{FirstOffset: first, LastOffset: last})
			}
			for ; first <= last; first++ {
				outcome := kgo.AckStatus(random.IntN(4))
				if outcome != gap {
					fetched = append(fetched, &kgo.Record{Offset: first})
				}
				if acquired {
					want[first] = outcome
				}
			}
		}
		p.records = selectAcquired(fetched, p.acquired)
		for _, r := range p.records {
			r.Outcome = want[r.Offset]
		}
		got, next := map[int64]kgo.AckStatus{}, int64(0)
		for _, b := range p.outcomes() {
			if b.FirstOffset < next || b.LastOffset < b.FirstOffset {
				t.Fatalf("seed %d: the batches do not ascend: %v", seed, p.outcomes())
			}
			for next = b.FirstOffset; next <= b.LastOffset; next++ {
				got[next] = kgo.AckStatus(b.AcknowledgeTypes[0])
			}
		}
		if !maps.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}
