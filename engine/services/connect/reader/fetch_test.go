package reader

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
)

// response returns what a broker sends of batches with the given sizes, and how many of them are whole.
// Only the headers are valid.
func response(buffer []byte, batches []int, limit int) (data []byte, whole int) {
	end, limit := 0, max(limit, batches[0])
	for ; whole < len(batches) && end < limit; whole++ {
		batch.AppendEmpty(buffer[:end], &batch.Header{})
		binary.BigEndian.PutUint32(buffer[end+8:], uint32(batches[whole]-12))
		if end += batches[whole]; end > limit {
			return buffer[:limit], whole
		}
	}
	return buffer[:end], whole
}

func TestFewBytesAreFetchedTwice(t *testing.T) {
	const budget, backlog = 1 << 20, 64 << 20
	buffer := make([]byte, 8<<20)
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		size, period, shape := 2000+random.IntN(4000<<random.IntN(11)), 2+random.IntN(300), seed%3
		var batches []int
		for total := 0; total < backlog; total += batches[len(batches)-1] {
			next := size
			if shape == 1 {
				next = 1000 + random.IntN(size)
			} else if shape == 2 && len(batches)%period > 0 {
				next = 3000
			}
			batches = append(batches, next)
		}
		link, known, wasted, fetches := thrift{}, sizes{}, 0, 0
		for ; len(batches) > 0; fetches++ {
			data, whole := response(buffer, batches, link.limit(known, budget))
			link.observe(&known, data, budget)
			for wasted += len(data); whole > 0; whole-- {
				wasted, batches = wasted-batches[0], batches[1:]
			}
		}
		wastedMax, fetchesMax := backlog/wasteShare+2*budget, 2*wasteShare*backlog/budget
		if shape == 0 {
			wastedMax, fetchesMax = probeBytes, 2*backlog/budget+2
		}
		if wasted > wastedMax || fetches > fetchesMax {
			t.Errorf("seed %d: shape %d with %d bytes wastes %d bytes in %d fetches", seed, shape, size, wasted, fetches)
		}
	}
}

func TestAdvanceFollowsTheEpochsOfAResponse(t *testing.T) {
	var data []byte
	for i, epoch := range []int32{1, 1, 3, 4} {
		data = batch.AppendEmpty(data, &batch.Header{BaseOffset: int64(10 * i), LastOffsetDelta: 9, LeaderEpoch: epoch})
	}
	res, at := Result[*Cursor]{Response: &kmsg.FetchResponseTopicPartition{RecordBatches: data}}, Stored(5, 1, 0)
	for _, want := range []Position{{7, 1, 1, 1, 5}, {20, 2, 1, 1, 5}, {31, 3, 4, 3, 30}, {40, 4, 4, 3, 30}} {
		if at = res.Advance(at, want.Offset, 1); at != want {
			t.Fatalf("got %+v, want %+v", at, want)
		}
	}
}
