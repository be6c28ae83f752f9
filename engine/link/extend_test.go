package link

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// slowSpace is the handler of an ensemble that has extended its timeouts.
type slowSpace struct {
	space
	factor int
}

func (r *slowSpace) TimeoutFactor() int { return r.factor }

func TestTimeoutsGrowWithThoseOfTheEnsemble(t *testing.T) {
	for _, c := range []struct {
		factor                  int
		connect, hello, silence time.Duration
	}{
		{1, fastConnect, helloTimeout, idleMax},
		{2, fastConnect, helloTimeout, idleMax},
		{4, 2 * connectTimeout, 4 * helloTimeout, 2 * idleMax},
		{16, 8 * connectTimeout, 16 * helloTimeout, 8 * idleMax},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, err := New(testConfig(1), Deps{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}})
			if err != nil {
				t.Fatal(err)
			}
			handler := &slowSpace{factor: c.factor}
			l.Handle(Raft, handler)
			lasts := func(what string, want time.Duration, wait func(silent net.Conn)) {
				conn, _ := net.Pipe()
				began := time.Now()
				if wait(conn); time.Since(began) != want {
					t.Errorf("factor %d: %s times out after %v, want %v", c.factor, what, time.Since(began), want)
				}
			}
			lasts("a connect", c.connect, func(net.Conn) { _, _ = l.dial(t.Context(), watcherOf(2), "peer:1", 0) })
			lasts("a handshake", c.hello, func(conn net.Conn) { l.serve(&incoming{conn: conn, talk: conn}) })
			lasts("a silent peer", c.silence, func(conn net.Conn) { _ = l.serveMessages(&incoming{conn: conn, talk: conn}, hello{}, handler) })
		})
	}
}
