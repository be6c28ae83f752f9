package kafkaserver

import (
	"bufio"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowFrame(t *testing.T) {
	r := newRig(t)
	for name, test := range map[string]struct {
		perSecond                   int
		contended, stopped, arrives bool
	}{
		"slow":      {perSecond: 500, arrives: true},
		"trickle":   {perSecond: 10},
		"contended": {perSecond: 4000, contended: true},
		"stopped":   {perSecond: 4000, stopped: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			c, frame := &conn{server: &Server{limits: r.limits}, net: near}, make([]byte, 220_000)
			if test.contended {
				c.server.budget.line = []*reservation{{}}
			}
			if test.stopped {
				time.AfterFunc(10*time.Second, c.stop)
			}
			c.input = frameReader{conn: c, from: near}
			c.reader = bufio.NewReader(&c.input)
			go func() {
				defer near.Close()
				c.expect(len(frame))
				if _, err := io.CopyN(io.Discard, c.reader, int64(len(frame))); (err == nil) != test.arrives {
					t.Errorf("%s: %v", name, err)
				}
			}()
			for part := range slices.Chunk(frame, test.perSecond) {
				if _, err := far.Write(part); err != nil {
					break
				}
				time.Sleep(time.Second)
			}
		})
	}
}
