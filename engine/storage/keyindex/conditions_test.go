package keyindex

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
)

// batchOf builds a batch of records that are written as "key name=value …". The key - is null.
func batchOf(t testing.TB, opts batch.Options, records ...string) (*batch.Header, []byte) {
	t.Helper()
	b := batch.NewBuilder(opts)
	for _, text := range records {
		f := strings.Fields(text)
		var headers []batch.HeaderField
		for _, header := range f[1:] {
			name, value, hasValue := strings.Cut(header, "=")
			if headers = append(headers, batch.HeaderField{Key: "cairn-" + name}); hasValue {
				headers[len(headers)-1].Value = []byte(value)
			}
		}
		key := []byte(f[0])
		if f[0] == "-" {
			key = nil
		}
		b.Append(0, key, nil, headers...)
	}
	raw, err := b.Build(nil)
	h, err2 := batch.Parse(raw)
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	return &h, raw[batch.HeaderSize:]
}

func TestReadConditions(t *testing.T) {
	for records, want := range map[string]string{
		"k id=1 after=, j id=1 after, k id=2 after=1":   "",
		"k id= id=1 after=1 after=0 other=1":            "",
		"k id=1 after=, - id=2 after=":                  "record 1: conditional append rejected: the record has no key",
		"k after=":                                      "record 0: conditional append rejected: the record needs the header cairn-id",
		"k id= after=":                                  "record 0: conditional append rejected: the record needs the header cairn-id",
		"k id=1":                                        "record 0: conditional append rejected: the record needs the header cairn-after",
		"k id=1 after=1":                                "record 0: conditional append rejected: cairn-id must differ",
		"j id=1 after=, k id=2 after=1, k id=3 after=1": "record 2: conditional append rejected: cairn-after is not the cairn-id of record 1",
	} {
		c, err := ReadConditions(batchOf(t, batch.NewOptions(), strings.Split(records, ",")...))
		if err != nil || (want == "") != (c.invalid == nil) || want != "" && !strings.HasPrefix(c.invalid.Error(), want) {
			t.Errorf("%s: got %v, %v", records, c.invalid, err)
		}
	}
	if c, _ := ReadConditions(batchOf(t, batch.InTxn(1, 0, 0).Options(), "k id=1 after=")); !errors.Is(c.invalid, ErrRejected) {
		t.Errorf("a transaction: %v", c.invalid)
	}
	if _, err := ReadConditions(&batch.Header{Count: limits.ConditionalRecordsMax + 1}, nil); !errors.Is(err, batch.ErrTooLarge) {
		t.Errorf("too many records: %v", err)
	}
}

func FuzzReadConditions(f *testing.F) {
	h, records := batchOf(f, batch.NewOptions(), "k id=1 after=", "k id=2 after=1")
	f.Add(h.Count, records)
	f.Fuzz(func(t *testing.T, count int32, records []byte) {
		c, err := ReadConditions(&batch.Header{Count: count, LastOffsetDelta: count - 1}, records)
		if err == nil && c.invalid == nil && (len(c.after) != max(int(count), 0) || len(c.records.entries) != len(c.after)) {
			t.Fatalf("%d conditions for %d records", len(c.after), count)
		}
	})
}

func FuzzParseQuery(f *testing.F) {
	f.Add(Query{Key: KeyOf(nil), From: 1, Before: 2, AtMs: -3, Limit: 4, Newest: true}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if q, err := ParseQuery(b); err == nil && !bytes.Equal(q.Encode(), b) {
			t.Fatalf("%x became %+v", b, q)
		}
	})
}

func FuzzParseHeader(f *testing.F) {
	f.Add((&header{from: 1, to: 9, keys: 2, postings: 5, pages: 4}).encode(nil), int64(4*pageBytes))
	f.Fuzz(func(t *testing.T, b []byte, size int64) {
		page := append(bytes.Clone(b), make([]byte, pageBytes)...)
		if h, err := parseHeader(page, size); err == nil && !bytes.HasPrefix(page, h.encode(nil)) {
			t.Fatalf("%x became %+v", b, h)
		}
	})
}

// The hashes are stored in files, so they must never change.
func TestHashes(t *testing.T) {
	if got := KeyOf([]byte("abc")); got != (Key{0xba7816bf8f01cfea, 0x414140de5dae2223}) {
		t.Errorf("key: %x", got)
	}
	if got := idOf([]byte("6ba7b810-9dad-11d1-80b4-00c04fd430c8")); got != 0xb17b843692672380 {
		t.Errorf("id: %#x", got)
	}
	seen := map[eventID]bool{noID: true}
	for n := range 40 {
		for i := range 2000 {
			id := idOf(append(fmt.Append(nil, i), make([]byte, n)...))
			if seen[id] {
				t.Fatalf("%d followed by %d zeros collides", i, n)
			}
			seen[id] = true
		}
	}
}
