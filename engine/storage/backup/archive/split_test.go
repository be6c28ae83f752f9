package archive

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func TestPaddingClearsTheChecksum(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 200 {
		sum := random.Uint32()
		if padding := paddingAfter(sum); crc32.Update(sum, castagnoli, padding) != 0 || len(bytes.TrimSpace(padding)) > 0 {
			t.Fatalf("%q after %08x", padding, sum)
		}
	}
}

type splitPart struct{ section, data string }

func splitParts(t testing.TB, m *Manifest, tree []byte) (parts []splitPart) {
	err := Split(m, bytes.NewReader(tree), int64(len(tree)), 2<<10, func(section string, part []byte) error {
		parts = append(parts, splitPart{section, string(part)})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return parts
}

func largeManifest() *Manifest {
	m := new(Manifest)
	for i := range 200 {
		m.Topics = append(m.Topics, Topic{Name: fmt.Sprint("t", i), ReplicationFactor: 1, Partitions: []Range{{End: 9}}})
		m.Offsets = append(m.Offsets, GroupOffsets{Group: fmt.Appendf(nil, "g%03d", i), Offsets: []Offset{{Partition: Partition{Topic: int32(i)}, Offset: 1}}})
		m.State = append(m.State, Znode{Path: fmt.Sprint("/cairn/secret/users/", i), Data: make([]byte, 100)})
	}
	m.Shares = m.Offsets[:1]
	return m
}

func TestPartsAreABackup(t *testing.T) {
	sizes := []int{0, 1, 300, 100_000}
	if !testing.Short() {
		sizes = append(sizes, splitFrameBytes, splitFrameBytes+5)
	}
	for _, size := range sizes {
		m, tree := largeManifest(), make([]byte, size)
		rand.NewChaCha8([32]byte{}).Read(tree)
		var whole, znodes bytes.Buffer
		var read Manifest
		for _, p := range splitParts(t, m, tree) {
			whole.WriteString(p.data)
			if p.section == SectionZnodes {
				znodes.WriteString(p.data)
			} else if err := ReadPart(p.section, bytes.NewBufferString(p.data), &read); err != nil {
				t.Fatal(err)
			}
		}
		in, err := Open(&whole, FrameBytesMax)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []io.Reader{in.Tree(), ReadTree(&znodes)} {
			if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, tree) {
				t.Errorf("%d bytes of znodes differ (%v)", size, err)
			}
		}
		if _, _, err := in.Next(); err != io.EOF || !reflect.DeepEqual(in.Manifest, m) || !reflect.DeepEqual(&read, m) {
			t.Errorf("with %d bytes of znodes, the manifest differs (%v)", size, err)
		}
	}
}

func TestAChangeAltersFewParts(t *testing.T) {
	m, tree := largeManifest(), make([]byte, 100_000)
	rand.NewChaCha8([32]byte{}).Read(tree)
	before := splitParts(t, m, tree)
	m.Header.ProducerID++
	m.State = m.State[1:]
	slices.Reverse(m.Offsets[1:])
	tree = slices.Insert(tree, 50_000, 1, 2, 3)
	changed := slices.DeleteFunc(splitParts(t, m, tree), func(p splitPart) bool { return slices.Contains(before, p) })
	if len(before) < 50 || len(changed) > 6 { // the header, a user, and the znodes' start, middle and end
		t.Errorf("%d of %d parts have changed", len(changed), len(before))
	}
}

func FuzzReadPart(f *testing.F) {
	for _, p := range splitParts(f, largeManifest(), nil)[:2] {
		f.Add(p.section, []byte(p.data))
	}
	f.Fuzz(func(_ *testing.T, section string, data []byte) {
		ReadPart(section, bytes.NewReader(data), new(Manifest))
		io.Copy(io.Discard, ReadTree(bytes.NewReader(data)))
	})
}
