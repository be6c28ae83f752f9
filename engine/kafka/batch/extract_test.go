package batch_test

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"cairn/engine/kafka/batch"
)

func TestExtractCopiesOneRecord(t *testing.T) {
	var s batch.Streamer
	rapid.Check(t, func(t *rapid.T) {
		opts := batch.NewOptions()
		opts.Codec, opts.BaseOffset = batch.Codec(rapid.IntRange(0, 4).Draw(t, "codec")), 70
		data := rapid.SampledFrom([][]byte{nil, {}, []byte("abc"), bytes.Repeat([]byte("reading;"), 20_000)})
		b, chosen := batch.NewBuilder(opts), rapid.IntRange(0, 2).Draw(t, "chosen")
		x := batch.Extraction{Offset: int64(70 + chosen), Timestamp: 9, Headers: []batch.HeaderField{{Key: "a", Value: []byte("b")}}, BytesMax: 4000}
		var want []any
		for i := range 3 {
			key, value := data.Draw(t, "key"), data.Draw(t, "value")
			headers := slices.Repeat([]batch.HeaderField{{Key: "h", Value: []byte{byte(i)}}}, rapid.SampledFrom([]int{0, 1, 63, 64}).Draw(t, "headers"))
			if b.Append(int64(1000*i), key, value, headers...); i == chosen {
				want = []any{key, value, slices.Concat(x.Headers, headers), int64(9)}
			}
		}
		whole, _ := b.Build(nil)
		copied, err := s.Extract(whole, x)
		if err != nil {
			t.Fatal(err)
		}
		h, _ := batch.Parse(copied)
		_, err = batch.Survey(&h, copied, int64(len(copied)-batch.HeaderSize)*batch.SurveyRatio)
		err = errors.Join(err, batch.VerifyCRC(copied), h.CheckProduced(x.BytesMax), s.Walk(&h, copied, 1<<20, func(r *batch.Record, _ int) error {
			if !reflect.DeepEqual([]any{r.Key, r.Value, r.Headers(), r.Timestamp(&h)}, want) {
				return errors.New("the copy differs")
			}
			return nil
		}))
		if err != nil {
			t.Fatal(err)
		}
		x.BytesMax = len(copied) - 1
		if _, err := s.Extract(whole, x); !errors.Is(err, batch.ErrTooLarge) {
			t.Fatalf("a copy beyond the limit gives %v", err)
		}
		whole[rapid.IntRange(batch.HeaderSize, len(whole)-1).Draw(t, "position")] ^= rapid.ByteMin(1).Draw(t, "bits")
		if _, err := s.Extract(whole, x); err != nil && !errors.Is(err, batch.ErrInvalid) && !errors.Is(err, batch.ErrCodec) && !errors.Is(err, batch.ErrTooLarge) {
			t.Fatalf("a damaged batch gives an unclassified error: %v", err)
		}
	})
}
