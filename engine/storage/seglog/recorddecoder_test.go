package seglog

import (
	"errors"
	"testing"

	"cairn/engine/kafka/batch"
)

// zeros returns a compressed batch of records with values of zeros.
func zeros(t *testing.T, codec batch.Codec, records, valueBytes int) []byte {
	t.Helper()
	options := batch.NewOptions()
	options.Codec = codec
	builder, value := batch.NewBuilder(options), make([]byte, valueBytes)
	for i := range int64(records) {
		builder.Append(i, nil, value)
	}
	b, err := builder.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestDecoderReadsRecordsUpToItsLimit(t *testing.T) {
	const records = 10
	var d recordDecoder
	for _, codec := range []batch.Codec{batch.Gzip, batch.Snappy, batch.LZ4, batch.Zstd} {
		for _, valueBytes := range []int{1000, 8 * timesRecordBytesMax} {
			b := zeros(t, codec, records, valueBytes)
			h, seen := header(b), int64(0)
			count := func(r *batch.Record) error {
				if r.Timestamp(h) == seen {
					seen++
				}
				return nil
			}
			if err := d.walk(h, b, records*(valueBytes+20), count); err != nil || seen != records {
				t.Errorf("%v, values of %d bytes: saw %d records: %v", codec, valueBytes, seen, err)
			}
			if err := d.walk(h, b, records*valueBytes/2, count); !errors.Is(err, batch.ErrTooLarge) {
				t.Errorf("%v, values of %d bytes, beyond the limit: %v", codec, valueBytes, err)
			}
		}
	}
}

func TestDecoderStopsAtTheWantedRecord(t *testing.T) {
	b := zeros(t, batch.Zstd, 1000, 1000)
	if err := new(recordDecoder).walk(header(b), b, 10_000, func(*batch.Record) error { return errFound }); err != errFound {
		t.Errorf("got %v", err)
	}
}
