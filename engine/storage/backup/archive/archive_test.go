package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/kafka/batch"
)

// records builds a batch with one record for each value.
func records(t testing.TB, offset int64, change func(*batch.Options), values ...string) []byte {
	opts := batch.NewOptions()
	if opts.BaseOffset = offset; change != nil {
		change(&opts)
	}
	b := batch.NewBuilder(opts)
	for _, v := range values {
		b.Append(1000, nil, []byte(v))
	}
	out, err := b.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func sampleManifest() *Manifest {
	return &Manifest{
		Header: Header{Time: time.Unix(1700000000, 0).UTC(), ClusterID: "c", Release: "r", ProducerID: 999, Znodes: 2},
		Topics: []Topic{
			{Name: "a", ReplicationFactor: 3, Settings: map[string]string{"retention.ms": "5"}, Partitions: []Range{{0, 0}, {4, 10}}},
			{Name: "b", ReplicationFactor: 1, Partitions: []Range{{0, 2}}},
		},
		Offsets: []GroupOffsets{{Group: []byte("g\xff"), Offsets: []Offset{{Partition{0, 1}, 10, []byte("m")}}}},
		State:   []Znode{{Path: "/cairn/security", Data: []byte("{}")}},
	}
}

func sampleRecords(t testing.TB) func(*Writer) {
	return func(w *Writer) {
		_ = w.Records(Partition{0, 1}, slices.Concat(records(t, 3, nil, "x", "y"), records(t, 7, nil, "z")))
		_ = w.Start(Partition{0, 1}, 8)
		_ = w.Records(Partition{1, 0}, records(t, 0, nil, "p", "q"))
	}
}

// build writes a backup. Writes to a buffer do not fail.
func build(m *Manifest, tree string, body func(*Writer)) []byte {
	var out bytes.Buffer
	w := NewWriter(&out)
	_ = w.Begin(m, strings.NewReader(tree))
	body(w)
	_ = w.End([]string{"a \x1b note"})
	return out.Bytes()
}

// verify reads a whole backup, and returns nil if it is valid.
func verify(b []byte) error {
	r, err := Open(bytes.NewReader(b), 1<<20)
	for err == nil {
		_, _, err = r.Next()
		if p := r.Progress(); p < 0 || p > 1 {
			panic("the progress is out of range")
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

func TestTrimmedRecordsDoNotCount(t *testing.T) {
	for name, gap := range map[string]int32{"dense": 0, "compacted": 2} {
		first := records(t, 1, nil, "a", "b", "c", "d", "e")
		h, _ := batch.Parse(first)
		batch.Extend(first, &h, gap)
		file := build(sampleManifest(), "", func(w *Writer) { _ = w.Records(Partition{0, 1}, slices.Concat(first, records(t, 9, nil, "f"))) })
		r, err := Open(bytes.NewReader(file), 1<<20)
		for err == nil {
			_, _, err = r.Next()
		}
		if err != io.EOF || r.Records != 3 { // the log starts at offset 4
			t.Errorf("%s: %d records, error %v", name, r.Records, err)
		}
	}
}

func TestRoundTrip(t *testing.T) {
	for _, size := range []int{0, 10, treeFrameBytes, treeFrameBytes + 1} {
		tree := strings.Repeat("t", size)
		r, err := Open(bytes.NewReader(build(sampleManifest(), tree, sampleRecords(t))), 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(r.Manifest, sampleManifest()) {
			t.Errorf("the manifest is %+v", r.Manifest)
		}
		if got, err := io.ReadAll(r.Tree()); err != nil || string(got) != tree {
			t.Errorf("read %d of %d bytes of znodes: %v", len(got), size, err)
		}
		var partitions []Partition
		p, _, err := r.Next()
		for ; err == nil; p, _, err = r.Next() {
			partitions = append(partitions, p)
		}
		if err != io.EOF || !slices.Equal(partitions, []Partition{{0, 1}, {1, 0}}) || r.Records != 2 {
			t.Errorf("partitions %v, %d records, error %v", partitions, r.Records, err)
		}
		if start := r.Manifest.Range(Partition{0, 1}).Start; start != 8 || !slices.Equal(r.Notes, []string{"a   note"}) {
			t.Errorf("log start offset %d, notes %q", start, r.Notes)
		}
	}
}

// frameList splits a valid backup into its frames.
func frameList(b []byte) (frames [][]byte) {
	for b = b[len(Magic):]; len(b) > 0; {
		n := headBytes + 2*sumBytes + int(binary.BigEndian.Uint32(b[1:]))
		frames, b = append(frames, b[:n]), b[n:]
	}
	return frames
}

func TestEveryDamageIsDetected(t *testing.T) {
	good := build(sampleManifest(), "tree", sampleRecords(t))
	refused := func(what string, i int, b []byte) {
		if err := verify(b); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrVersion) {
			t.Fatalf("%s %d: %v", what, i, err)
		}
	}
	for i := range good {
		refused("truncated at", i, good[:i])
		flipped := slices.Clone(good)
		flipped[i] ^= 1 << (i % 8)
		refused("a flipped bit in byte", i, flipped)
	}
	refused("a byte added at", len(good), append(slices.Clone(good), 0))
	frames := frameList(good)
	join := func(frames [][]byte) []byte { return append([]byte(Magic), slices.Concat(frames...)...) }
	for i := range frames {
		refused("without frame", i, join(slices.Delete(slices.Clone(frames), i, i+1)))
		refused("a second copy of frame", i, join(slices.Insert(slices.Clone(frames), i, frames[i])))
	}
}

func TestContradictionsAreRefused(t *testing.T) {
	manifests := map[string]func(*Manifest){
		"invalid topic name":       func(m *Manifest) { m.Topics[0].Name = "../x" },
		`name "__consumer_offsets`: func(m *Manifest) { m.Topics[0].Name = "__consumer_offsets" },
		"appears twice":            func(m *Manifest) { m.Topics[1].Name = "a" },
		"partition count 0":        func(m *Manifest) { m.Topics[1].Partitions = nil },
		"invalid offset range":     func(m *Manifest) { m.Topics[1].Partitions[0].End = OffsetMax + 1 },
		"committed offset (11)":    func(m *Manifest) { m.Offsets[0].Offsets[0].Offset = 11 },
		"committed offset (10)":    func(m *Manifest) { m.Offsets[0].Offsets[0].Topic = 2 },
		"invalid producer id":      func(m *Manifest) { m.Header.ProducerID = -1 },
	}
	for want, change := range manifests {
		m := sampleManifest()
		change(m)
		if err := verify(build(m, "", func(*Writer) {})); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	p, corrupt := Partition{0, 1}, records(t, 4, nil, "x")
	corrupt[len(corrupt)-2] ^= 1
	bodies := map[string]func(*Writer){
		"unknown or out of order": func(w *Writer) { _, _ = w.Start(Partition{1, 0}, 1), w.Records(p, records(t, 4, nil, "x")) },
		"offset 4: the batch is o": func(w *Writer) {
			_ = w.Records(p, slices.Concat(records(t, 5, nil, "x"), records(t, 4, nil, "x")))
		},
		"offset 9: the batch is o": func(w *Writer) { _ = w.Records(p, records(t, 9, nil, "x", "y")) },
		"belongs to a producer":    func(w *Writer) { _ = w.Records(p, records(t, 4, func(o *batch.Options) { o.ProducerID = 1 }, "x")) },
		"stored CRC":               func(w *Writer) { _ = w.Records(p, corrupt) },
		"is incomplete":            func(w *Writer) { _ = w.Records(p, corrupt[:batch.HeaderSize]) },
		"log start offset 11":      func(w *Writer) { _ = w.Start(p, 11) },
		"complete the backup: why": func(w *Writer) { _ = w.Fail(errors.New("why")) },
	}
	for want, body := range bodies {
		if err := verify(build(sampleManifest(), "", body)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestMemoryIsLimited(t *testing.T) {
	good := build(sampleManifest(), "", sampleRecords(t))
	for _, bytesMax := range []int64{10, 300} { // less than a frame, and less than the manifest
		if _, err := Open(bytes.NewReader(good), bytesMax); !errors.Is(err, ErrTooLarge) {
			t.Errorf("with a limit of %d bytes: %v", bytesMax, err)
		}
	}
}

// FuzzReader reads its input as it is, and again with correct checksums, which the fuzzer could not
// find by itself.
func FuzzReader(f *testing.F) {
	f.Add(build(sampleManifest(), "tree", sampleRecords(f)))
	f.Fuzz(func(t *testing.T, b []byte) {
		var sealed bytes.Buffer
		w := NewWriter(&sealed)
		for rest := b[min(len(Magic), len(b)):]; len(rest) >= headBytes+sumBytes; {
			k, length := kind(rest[0]), binary.BigEndian.Uint32(rest[1:])
			rest = rest[headBytes+sumBytes:]
			n := int(min(length, uint32(len(rest))))
			_ = w.frames.write(k, rest[:n])
			rest = rest[min(n+sumBytes, len(rest)):]
		}
		for _, input := range [][]byte{b, sealed.Bytes()} {
			if err := verify(input); err != nil && strings.ContainsAny(err.Error(), "\x1b\n\r") {
				t.Errorf("the error has control characters: %q", err)
			}
		}
	})
}

func TestOnlyShareGroupsRaiseTheVersion(t *testing.T) {
	m := sampleManifest()
	for _, magic := range []string{"cairnfb1", "cairnfb2"} {
		b := build(m, "tree", sampleRecords(t))
		if err := verify(b); err != nil || !bytes.HasPrefix(b, []byte(magic)) {
			t.Errorf("%.8s: %v", b, err)
		}
		if b[len(magic)-1] ^= '1' ^ '2'; !errors.Is(verify(b), ErrDamaged) {
			t.Errorf("%s is accepted as %.8s", magic, b)
		}
		m.Shares = m.Offsets
	}
}
