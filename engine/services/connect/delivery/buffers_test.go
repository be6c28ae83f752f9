package delivery

import (
	"testing"

	"cairn/engine/base/limits"
)

func TestBuffersAreReusedOnce(t *testing.T) {
	const size = 500_000
	var b Buffers
	given := map[*byte]bool{}
	for range 20 {
		buffer := make([]byte, size)
		given[&buffer[0]] = true
		b.Put(buffer)
	}
	if small := b.Get(100); cap(small) > 200 {
		t.Errorf("100 bytes occupy a buffer of %d", cap(small))
	}
	seen, reused := map[*byte]bool{}, 0
	for range 20 {
		buffer := b.Get(size)
		first := &buffer[:size][0]
		if len(buffer) != 0 || seen[first] {
			t.Fatal("a buffer is not empty, or was handed out twice")
		}
		if seen[first] = true; given[first] {
			reused += size
		}
	}
	if reused < limits.UplinkRoundBytesMax || reused > 2*limits.UplinkRoundBytesMax {
		t.Errorf("%d bytes were kept", reused)
	}
}
