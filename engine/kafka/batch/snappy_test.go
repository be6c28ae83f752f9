package batch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/snappy"
	"pgregory.net/rapid"
)

func TestALargeSnappyBlockIsStreamed(t *testing.T) {
	noise := make([]byte, 3*snappyStep)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	var text []byte
	for i := 0; len(text) < 3*snappyWindow; i++ {
		text = fmt.Appendf(text, "sensor %d reads %0*d", i%17, i%90, i)
	}
	want := slices.Concat(noise, text)
	block := binary.AppendUvarint(nil, uint64(len(want)))
	// The text is compressed in fragments, as librdkafka does it. The noise is one long literal.
	for _, fragment := range slices.AppendSeq([][]byte{noise}, slices.Chunk(text, 64<<10)) {
		encoded := snappy.Encode(nil, fragment)
		_, n := binary.Uvarint(encoded)
		block = append(block, encoded[n:]...)
	}
	r := &snappyReader{compressed: block}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) || cap(r.out) > 2*snappyWindow {
		t.Errorf("got %d of %d bytes with a buffer of %d: %v", len(got), len(want), cap(r.out), err)
	}
}

func TestStreamedSnappyAgreesWithTheLibrary(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		block := snappy.Encode(nil, rapid.SliceOfN(rapid.ByteMax(2), 100, 600).Draw(t, "data"))
		block[rapid.IntRange(2, len(block)-1).Draw(t, "at")] ^= rapid.Byte().Draw(t, "damage")
		want, wantErr := snappy.DecodeStrict(nil, block)
		if got, err := io.ReadAll(&snappyReader{compressed: block}); (err == nil) != (wantErr == nil) || (err == nil && !bytes.Equal(got, want)) {
			t.Fatalf("got %x (%v), want %x (%v)", got, err, want, wantErr)
		}
	})
}
