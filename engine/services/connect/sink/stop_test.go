package sink

import (
	"encoding/binary"
	"math"
	"testing"

	"cairn/engine/kafka/batch"
)

func TestABatchEndsWithItsEpoch(t *testing.T) {
	var data []byte
	for offset, epoch := range []uint32{0, 1, 1, 3, 3} {
		b := batch.NewBuilder(batch.NewOptions())
		b.Append(0, nil, []byte("x"))
		built, err := b.Build(nil)
		if err != nil {
			t.Fatal(err)
		}
		binary.BigEndian.PutUint64(built, uint64(offset))
		binary.BigEndian.PutUint32(built[12:], epoch)
		data = append(data, built...)
	}
	for from, want := range []int64{1, 3, 3, math.MaxInt64, math.MaxInt64, math.MaxInt64} {
		if got := epochEnd(data, int64(from)); got != want {
			t.Errorf("from offset %d, the epoch ends at %d, want %d", from, got, want)
		}
	}
}
