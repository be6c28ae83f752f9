package recordinput

import (
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func randomRecord(random *rand.Rand) *kgo.Record {
	bytes := func() []byte {
		if random.IntN(4) == 0 {
			return nil
		}
		b := make([]byte, random.IntN(3)*random.IntN(200))
		for i := range b {
			b[i] = byte(random.Uint32())
		}
		return b
	}
	r := &kgo.Record{Partition: random.Int32N(300) - 1, Key: bytes(), Value: bytes()}
	if millis := []int64{-1, 0, random.Int64N(1 << 43)}; random.IntN(2) == 0 {
		r.Timestamp = time.UnixMilli(millis[random.IntN(len(millis))])
	}
	for range random.IntN(3) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(bytes()), Value: bytes()})
	}
	return r
}

func TestASpoolReturnsItsRecords(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, count := range []int{0, 1, 100, 5000} {
		var s spool
		var got, want []*kgo.Record
		for i := range count {
			want = append(want, randomRecord(random))
			s.add(want[i])
		}
		var read float64
		err := s.each(func(fraction float64) { read = fraction }, func(r *kgo.Record) error {
			got = append(got, r)
			return nil
		})
		if err != nil || read != 1 || !reflect.DeepEqual(got, want) {
			t.Errorf("%d records: got %d, progress %v, error %v, or their content differs", count, len(got), read, err)
		}
		s.drop()
	}
}

func TestASpoolDropsWhatItCannotKeep(t *testing.T) {
	block := &kgo.Record{Value: make([]byte, spoolBlockBytes)}
	var full spool
	full.add(block)
	full.bytesMax = full.size
	full.add(block)
	if !full.dropped {
		t.Error("the spool has exceeded its limit")
	}

	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	var fileless spool
	fileless.add(block)
	if !fileless.dropped {
		t.Error("the spool has kept a block without a file")
	}
}
