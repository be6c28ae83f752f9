package sharemember

import (
	"context"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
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

// failures is a broker that fails each acknowledgement with the next error.
type failures []*kerr.Error

func (f *failures) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	partitions := []kmsg.ShareAcknowledgeResponseTopicPartition{{ErrorCode: (*f)[0].Code}}
	*f = (*f)[1:]
	return &kmsg.ShareAcknowledgeResponse{Topics: []kmsg.ShareAcknowledgeResponseTopic{{Partitions: partitions}}}, nil
}

func TestRenewalsContinueUntilTheLockIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker, lost := failures{kerr.CoordinatorNotAvailable, kerr.InvalidRecordState}, make(chan error)
		d := &Delivery{Records: make([]*Record, 1), session: &session{broker: &broker, epoch: 1}}
		d.Hold(t.Context(), func() {
			if err := <-lost; len(broker) > 0 {
				t.Errorf("the renewals end at %v", err)
			}
		}, func(err error) { lost <- err })
	})
}
