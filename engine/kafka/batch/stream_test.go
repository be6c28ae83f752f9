package batch_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"cairn/engine/kafka/batch"
)

func TestStreamerReadsWhatWasBuilt(t *testing.T) {
	var s batch.Streamer // one for all batches, as in a scan
	rapid.Check(t, func(t *rapid.T) {
		const recordBytesMax = 200
		opts := batch.NewOptions()
		opts.Codec = batch.Codec(rapid.IntRange(0, 4).Draw(t, "codec"))
		sizes := rapid.SliceOfN(rapid.SampledFrom([]int{0, 1, 150, 300, 40_000}), 1, 8).Draw(t, "sizes")
		b := batch.NewBuilder(opts)
		for i, size := range sizes {
			b.Append(int64(1000-i), nil, bytes.Repeat([]byte{byte(i)}, size), batch.HeaderField{Key: "h"})
		}
		whole, _ := b.Build(nil)
		h, _ := batch.Parse(whole)
		i := 0
		err := s.Walk(&h, whole, recordBytesMax, func(r *batch.Record, omitted int) error {
			switch {
			case int(r.OffsetDelta) != i || r.Timestamp(&h) != int64(1000-i):
				t.Fatalf("record %d has offset delta %d and timestamp %d", i, r.OffsetDelta, r.Timestamp(&h))
			case opts.Codec != batch.None && sizes[i] > recordBytesMax:
				if omitted < sizes[i] || r.Value != nil {
					t.Fatalf("record %d of size %d: omitted is %d", i, sizes[i], omitted)
				}
			case omitted != 0 || r.Key != nil || r.HeaderCount() != 1 || !bytes.Equal(r.Value, bytes.Repeat([]byte{byte(i)}, sizes[i])):
				t.Fatalf("record %d differs", i)
			}
			i++
			return nil
		})
		if err != nil || i != len(sizes) {
			t.Fatalf("read %d of %d records: %v", i, len(sizes), err)
		}

		damaged := slices.Clone(whole)
		damaged[rapid.IntRange(batch.HeaderSize, len(whole)-1).Draw(t, "position")] ^= rapid.ByteMin(1).Draw(t, "bits")
		err = s.Walk(&h, damaged, recordBytesMax, func(*batch.Record, int) error { return nil })
		if err != nil && !errors.Is(err, batch.ErrInvalid) && !errors.Is(err, batch.ErrCodec) && !errors.Is(err, batch.ErrTooLarge) {
			t.Fatalf("a damaged batch gives an unclassified error: %v", err)
		}
	})
}
