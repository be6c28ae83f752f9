package dump

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"
	"testing"

	"cairn/engine/ensemble/znode"
)

// What is cairn's own comes behind the znodes, and a file without it is as it always was.
func TestOwnZnodesBehindABackup(t *testing.T) {
	b := znode.NewBackup(7, 0)
	for i, p := range []string{"/", "/app", "/app/\a"} {
		if err := b.Add(znode.Node{Path: p, Kind: znode.Persistent, Data: bytes.Repeat([]byte{7}, i*200_000)}); err != nil {
			t.Fatal(err)
		}
	}
	var alone, whole bytes.Buffer
	own := []Own{{Path: "/cairn/x/a"}, {Path: "/cairn/x/b", Data: []byte{0, 255}}}
	if err := errors.Join(Write(&alone, b), WriteOwn(&alone, nil), Write(&whole, b), WriteOwn(&whole, own)); err != nil {
		t.Fatal(err)
	}
	if _, err := znode.ReadBackup(bytes.NewReader(alone.Bytes()), 0); err != nil || !bytes.HasPrefix(whole.Bytes(), alone.Bytes()) {
		t.Errorf("an older release reads no file without znodes of cairn's own: %v", err)
	}
	_, report, err := Read(bytes.NewReader(whole.Bytes()), 0)
	if err != nil || report.Nodes != 3 || !slices.EqualFunc(report.Own, own, func(a, b Own) bool { return a.Path == b.Path && bytes.Equal(a.Data, b.Data) }) {
		t.Fatalf("%+v %v", report, err)
	}
	frames := 0
	for next := Frames(bytes.NewReader(whole.Bytes())); ; frames++ {
		if _, err := next(); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if frames < 3 {
		t.Errorf("%d frames", frames)
	}
	for end := alone.Len() + 1; end < whole.Len(); end++ {
		if _, _, err := Read(bytes.NewReader(whole.Bytes()[:end]), 0); !errors.Is(err, znode.ErrSnapshot) {
			t.Fatalf("cut at %d of %d: %v", end, whole.Len(), err)
		}
	}
	for at := alone.Len(); at < whole.Len(); at++ {
		wrong := bytes.Clone(whole.Bytes())
		wrong[at] ^= 4
		if _, _, err := Read(bytes.NewReader(wrong), 0); !errors.Is(err, znode.ErrSnapshot) {
			t.Fatalf("a wrong bit at %d: %v", at, err)
		}
	}
	if _, _, err := Read(bytes.NewReader(append(whole.Bytes(), 0)), 0); !errors.Is(err, znode.ErrSnapshot) {
		t.Errorf("one byte more: %v", err)
	}
}

// Whatever stands behind the znodes is refused, or is what would be written again.
func FuzzOwn(f *testing.F) {
	var b bytes.Buffer
	if err := WriteOwn(&b, []Own{{Path: "/cairn/x/a"}, {Path: "/cairn/x/b", Data: []byte{0, 255}}}); err != nil {
		f.Fatal(err)
	}
	f.Add(b.Bytes()[len(ownMagic)+8:])
	f.Add([]byte(`[{"path":"/a"},{}]`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		file := binary.LittleEndian.AppendUint32([]byte(ownMagic), uint32(len(payload)))
		file = append(binary.LittleEndian.AppendUint32(file, crc32.Checksum(payload, castagnoli)), payload...)
		own, err := readOwn(bytes.NewReader(file))
		if err != nil {
			if !errors.Is(err, znode.ErrSnapshot) {
				t.Fatal(err)
			}
			return
		}
		var again bytes.Buffer
		if err := WriteOwn(&again, own); err != nil {
			t.Fatal(err)
		}
		if back, err := readOwn(&again); err != nil || !slices.EqualFunc(back, own, func(a, b Own) bool { return a.Path == b.Path && bytes.Equal(a.Data, b.Data) }) {
			t.Fatalf("%v is read back as %v: %v", own, back, err)
		}
	})
}
