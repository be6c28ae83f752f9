package remote

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/broker/fetcher"
)

// A broker that loses power leaves its connections open and silent.
func TestRestartEndsFetchesOfThatBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Config{Timeout: time.Hour}, Deps{Open: func(int32) (net.Conn, error) {
			near, far := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, far) }()
			return near, nil
		}})
		defer b.Close()
		ended := make(chan int32, 8)
		fetch := func(broker int32, behind bool) {
			q := request(part(0, 0))
			q.Behind = behind
			b.Fetch(broker, q, func([]fetcher.Response, error) { ended <- broker })
			synctest.Wait()
		}
		register := func(incarnation byte, wantEnded int) {
			t.Helper()
			b.Registered(5, [16]byte{incarnation})
			synctest.Wait()
			if len(ended) != wantEnded {
				t.Fatalf("incarnation %d: %d fetches ended, want %d", incarnation, len(ended), wantEnded)
			}
			for range wantEnded {
				if broker := <-ended; broker != 5 {
					t.Fatalf("a fetch from broker %d ended", broker)
				}
			}
		}
		fetch(5, false)
		fetch(5, true)
		fetch(6, false)
		register(1, 0)
		register(1, 0)
		register(2, 2)
		fetch(5, false)
		register(2, 0)
		register(3, 1)
	})
}
