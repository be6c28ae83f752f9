package link

import (
	"bytes"
	"math/rand/v2"
	"net"
	"testing"
	"time"
)

// recorded is a connection that stores what is written to it.
type recorded struct {
	net.Conn
	bytes  bytes.Buffer
	writes int
}

func (r *recorded) SetWriteDeadline(time.Time) error { return nil }

func (r *recorded) Write(b []byte) (int, error) {
	r.writes++
	return r.bytes.Write(b)
}

func TestFramesKeepMessagesIntactAndInOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var f frames
	for range 200 {
		var want [][]byte
		total := 0
		for i := range random.IntN(12) {
			size := []int{0, 1, 100, copiedMax, copiedMax + 1}[random.IntN(5)]
			want, total = append(want, bytes.Repeat([]byte{byte(i)}, size)), total+size
			f.add(want[i])
		}
		var c recorded
		if err := f.writeTo(&c); err != nil || total <= copiedMax && c.writes > 1 {
			t.Fatalf("%d bytes took %d writes: %v", total, c.writes, err)
		}
		for i := range want {
			if got, err := readMessage(&c.bytes, 1<<20); err != nil || !bytes.Equal(got, want[i]) {
				t.Fatalf("message %d has %d bytes, want %d: %v", i, len(got), len(want[i]), err)
			}
		}
		if c.bytes.Len() > 0 {
			t.Fatalf("%d extra bytes were written", c.bytes.Len())
		}
	}
}
