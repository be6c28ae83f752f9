package batch

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/klauspost/compress/snappy"
	"pgregory.net/rapid"
)

// A survey says what a walk over the unpacked records says.
func TestSurveyIsCheckRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := NewOptions()
		o.Codec = rapid.SampledFrom([]Codec{Gzip, Snappy, LZ4, Zstd}).Draw(t, "codec")
		b := NewBuilder(o)
		for range rapid.IntRange(1, 40).Draw(t, "records") {
			var key []byte
			if rapid.Bool().Draw(t, "keyed") {
				key = rapid.SliceOfN(rapid.Byte(), 0, 200).Draw(t, "key")
			}
			b.Append(rapid.Int64Range(-1, 1<<42).Draw(t, "time"), key, rapid.SliceOfN(rapid.Byte(), 0, 3000).Draw(t, "value"),
				HeaderField{Key: "h", Value: []byte("x")})
		}
		whole, err := b.Build(nil)
		if err != nil {
			t.Fatal(err)
		}
		h, err := Parse(whole)
		if err != nil {
			t.Fatal(err)
		}
		var opener Opener
		records, err := opener.Records(&h, whole, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		want, err := CheckRecords(&h, records)
		if err != nil {
			t.Fatal(err)
		}
		if o.Codec == Snappy {
			whole = repack(&h, whole, records, rapid.SampledFrom([]int{0, 100, 1000}).Draw(t, "blocks of"))
		}
		got, err := Survey(&h, whole, 1<<20)
		want.MaxTimestampOffset, got.MaxTimestampOffset = 0, 0
		if err != nil || got != want {
			t.Fatalf("%+v (%v), want %+v", got, err, want)
		}
		// Damage is an error or harmless, and never more.
		whole[rapid.IntRange(HeaderSize, len(whole)-1).Draw(t, "at")] ^= rapid.Byte().Draw(t, "bits")
		_, _ = Survey(&h, whole, 1<<20)
		// A survey accepts no damaged record that a walk refuses.
		records[rapid.IntRange(0, len(records)-1).Draw(t, "in records at")] ^= rapid.Byte().Draw(t, "record bits")
		h.Attributes = h.Attributes&^7 | Attributes(Snappy)
		whole = repack(&h, whole, records, 0)
		_, refused := CheckRecords(&h, records)
		if _, err := Survey(&h, whole, 1<<20); err == nil && refused != nil {
			t.Fatalf("the survey has missed: %v", refused)
		}
	})
}

// repack packs records as snappy-java does, in blocks of that size, or as one without a frame for
// 0.
func repack(h *Header, whole, records []byte, size int) []byte {
	out := append([]byte{}, whole[:HeaderSize]...)
	if size == 0 {
		out = append(out, snappy.Encode(nil, records)...)
	} else {
		out = append(append(out, xerialMagic...), 0, 0, 0, 1, 0, 0, 0, 1)
		for len(records) > 0 {
			n := min(len(records), size)
			block := snappy.Encode(nil, records[:n])
			out = append(binary.BigEndian.AppendUint32(out, uint32(len(block))), block...)
			records = records[n:]
		}
	}
	h.Length = int32(len(out) - PrefixSize)
	return out
}

func TestSurveyOfABomb(t *testing.T) {
	for _, codec := range []Codec{Gzip, LZ4, Zstd} {
		o := NewOptions()
		o.Codec = codec
		b := NewBuilder(o)
		b.Append(1, nil, make([]byte, 2<<20))
		whole, err := b.Build(nil)
		if err != nil {
			t.Fatal(err)
		}
		h, _ := Parse(whole)
		if _, err := Survey(&h, whole, 1<<20); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%v: %d bytes: %v", codec, len(whole), err)
		}
	}
}
