package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// framed adds the offset, the length and the CRC to a message.
func framed(body []byte) []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 8), uint32(4+len(body)))
	return append(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(body)), body...)
}

func oldMessage(magic int, codec Codec, key, value []byte) []byte {
	if codec != None {
		value, _ = new(encoder).encode(nil, codec, value)
	}
	if magic == 0 {
		return framed((&kmsg.MessageV0{Attributes: int8(codec), Key: key, Value: value}).AppendTo(nil)[atMagic:])
	}
	return framed((&kmsg.MessageV1{Magic: 1, Attributes: int8(codec), Timestamp: int64(7 + len(key)), Key: key, Value: value}).AppendTo(nil)[atMagic:])
}

// converted describes the batch of a message set, which must be valid.
func converted(t *testing.T, set []byte) (text string, _ error) {
	var o Opener
	b, err := new(Rebuilder).FromMessageSet(&o, set, 1000)
	if err != nil {
		return "", err
	}
	h, parseErr := Parse(b)
	records, openErr := o.Records(&h, b, 1<<24)
	err = Walk(&h, records, func(r *Record) error {
		text += fmt.Sprintf(" %d %q %q %t", r.Timestamp(&h), r.Key, r.Value, r.Value == nil)
		return nil
	})
	if err := errors.Join(err, parseErr, openErr, VerifyCRC(b), h.CheckProduced(1<<24)); err != nil {
		t.Fatal(err)
	}
	return h.Attributes.Codec().String() + text, nil
}

func TestMessageSetsAreConverted(t *testing.T) {
	for magic, want := range []string{` -1 "k" "" true -1 "" "v" false`, ` 8 "k" "" true 7 "" "v" false`} {
		for codec := range Zstd {
			set := slices.Concat(oldMessage(magic, None, []byte("k"), nil), oldMessage(magic, None, nil, []byte("v")))
			if codec != None {
				set = oldMessage(magic, codec, nil, set)
			}
			if got, err := converted(t, set); got != codec.String()+want {
				t.Errorf("magic %d, %v: got %s: %v", magic, codec, got, err)
			}
		}
	}
}

func TestInvalidMessageSets(t *testing.T) {
	plain := oldMessage(1, None, nil, make([]byte, 600))
	wrapped := oldMessage(1, Gzip, nil, plain)
	for i, c := range []struct {
		set  []byte
		want error
	}{
		{slices.Concat(plain, plain[:20]), ErrCorrupt},
		{slices.Concat(plain[:len(plain)-1], []byte{1}), ErrCorrupt},
		{slices.Concat(wrapped, wrapped), ErrTooLarge},
		{oldMessage(1, Gzip, nil, wrapped), ErrInvalid},
		{oldMessage(1, Gzip, nil, nil), ErrInvalid},
		{oldMessage(1, Zstd, nil, plain), ErrInvalid},
	} {
		if _, err := converted(t, c.set); !errors.Is(err, c.want) {
			t.Errorf("case %d: got %v, want %v", i, err, c.want)
		}
	}
}

func FuzzMessageSet(f *testing.F) {
	for codec := range Zstd {
		f.Add(oldMessage(int(codec)%2, codec, nil, oldMessage(1, None, nil, []byte("v")))[atMagic:])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, set := range [][]byte{b, framed(b), oldMessage(1, Snappy, nil, framed(b))} {
			_, _ = converted(t, set)
		}
	})
}
