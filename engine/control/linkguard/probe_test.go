package linkguard

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// narrow drops writes above a size, and delays the others.
type narrow struct {
	net.Conn
	bytesMax int
	delay    time.Duration
}

func (c narrow) Write(b []byte) (int, error) {
	if len(b) > c.bytesMax {
		return len(b), nil
	}
	time.Sleep(c.delay * time.Duration(1+len(b)/paddingMax*2))
	return c.Conn.Write(b)
}

func TestAProbeFindsTheDirectionThatLosesLargePackets(t *testing.T) {
	const jumbo, all = 9000, 1 << 20
	for name, c := range map[string]struct {
		to, from int
		delay    time.Duration
		dial     error
		want     outcome
	}{
		"healthy":       {to: all, from: all, want: passed},
		"concerned":     {to: all, from: all, want: passedConcerned},
		"slow":          {to: all, from: all, delay: retryTimeout * 2 / 5, want: passed},
		"to the peer":   {to: jumbo, from: all, want: lostTo},
		"from the peer": {to: all, from: jumbo, want: lostFrom},
		"nothing":       {to: all, want: unreachable},
		"refused":       {dial: errors.New("refused"), want: unreachable},
	} {
		synctest.Test(t, func(t *testing.T) {
			dials := 0
			p := &prober{dial: func() (net.Conn, error) {
				dials++
				if c.dial != nil {
					return nil, c.dial
				}
				near, far := net.Pipe()
				go serveProbes(narrow{far, c.from, c.delay}, func() bool { return c.want == passedConcerned })
				return narrow{near, c.to, c.delay}, nil
			}}
			p.ctx, p.cancel = context.WithCancel(t.Context())
			defer p.cancel()
			first, second := p.probe(retryTimeout), p.probe(retryTimeout)
			if first != c.want || second != c.want || (dials == 1) != (c.want <= passedConcerned) {
				t.Errorf("%s: outcomes %d and %d after %d dials, want %d", name, first, second, dials, c.want)
			}
		})
	}
}

func FuzzServeProbes(f *testing.F) {
	f.Add([]byte{0, 1, 0, 1, 0, 0, 0, 0xff, 0xff})
	f.Fuzz(func(_ *testing.T, b []byte) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			serveProbes(narrow{Conn: far, bytesMax: -1}, func() bool { return true })
		}()
		_, _ = near.Write(b)
		_ = near.Close()
	})
}
