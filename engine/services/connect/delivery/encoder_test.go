package delivery

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"cairn/engine/kafka/batch"
)

func randomRecord(random *rand.Rand, noise bool) Record {
	r := Record{Timestamp: 1_800_000_000_000 - random.Int64N(1e6)}
	switch {
	case noise:
		r.Value = make([]byte, random.IntN(3000))
		for i := range r.Value {
			r.Value[i] = byte(random.Uint32())
		}
	case random.IntN(20) > 0:
		r.Key, r.Value = []byte{}, fmt.Appendf(nil, `{"sensor":"hall-%d","unit":"celsius","value":%d}`, random.IntN(9), random.IntN(400))
		r.Headers = []batch.HeaderField{{Key: "null"}, {Key: "", Value: []byte("\xff")}}
	}
	return r
}

func TestEncoderFillsBatchesThatReadBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var e Encoder
	var opener batch.Opener
	for i := range 24 {
		codec, bytesMax, noise := []batch.Codec{batch.Zstd, batch.Gzip, batch.None}[i/8], []int{1, 20_000, 60_000, 200_000}[i%4], i&4 != 0
		e.Reset(codec, bytesMax)
		var want, got []Record
		for r := randomRecord(random, noise); e.Add(&r); r = randomRecord(random, noise) {
			want = append(want, r)
		}
		data := e.Finish()
		stampProducer(data, Producer{5, 1}, 9)
		if bytesMax > 1 && (len(data) > bytesMax || len(data) < bytesMax*3/4) || bytesMax == 1 && len(want) != 1 {
			t.Errorf("%v: %d records take %d bytes, with a limit of %d", codec, len(want), len(data), bytesMax)
		}
		h, err := batch.Parse(data)
		if err != nil || batch.VerifyCRC(data) != nil || h.CheckProduced(len(data)) != nil || h.ProducerID != 5 || h.ProducerEpoch != 1 || h.BaseSequence != 9 {
			t.Fatalf("%v: header %+v: %v", codec, h, err)
		}
		records, err := opener.Records(&h, data, 16<<20)
		if err != nil {
			t.Fatal(err)
		}
		if summary, err := batch.CheckRecords(&h, records); err != nil || summary.MaxTimestamp != h.MaxTimestamp {
			t.Fatalf("%v: %+v: %v", codec, summary, err)
		}
		batch.Walk(&h, records, func(r *batch.Record) error {
			got = append(got, Record{r.Timestamp(&h), r.Key, r.Value, r.Headers()})
			return nil
		})
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%v: the %d records read back differently", codec, len(want))
		}
	}
}
