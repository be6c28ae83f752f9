package mqttclient

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
)

// pingBytesMax exceeds what the pings of one interval take, even with TLS.
const pingBytesMax = 128

var errSilent = errors.New("the MQTT broker does not respond to pings")

// keepAlive sends pings until the connection stands still for two intervals. Paho would give up as
// soon as a response is late, although on a slow link it waits behind the messages. Without
// whenIdle, Paho pings an idle connection itself.
func (c *conn) keepAlive(ctx context.Context, interval time.Duration, whenIdle bool) error {
	if interval == 0 {
		return nil
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	received, sent := c.received.Load(), c.sent()
	for still := 0; still < 2; {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		in, out := c.received.Load()-received, c.sent()-sent
		if received, sent, still = received+in, sent+out, still+1; in > 0 || out > pingBytesMax {
			still = 0
		}
		if (whenIdle || in > pingBytesMax) && c.pinging.CompareAndSwap(false, true) {
			go c.ping() // it may wait behind a long write
		}
	}
	return errSilent
}

func (c *conn) ping() {
	defer c.pinging.Store(false)
	c.Lock()
	defer c.Unlock()
	_, _ = c.Write([]byte{packets.PINGREQ << 4, 0}) // flushLoop reports an error
}

// pinger replaces the loop of Paho's MQTT 5 pinger.
type pinger struct {
	*paho.DefaultPinger
	conn *conn
}

// Run implements paho.Pinger.
func (p pinger) Run(ctx context.Context, _ net.Conn, seconds uint16) error {
	err := p.conn.keepAlive(ctx, time.Duration(seconds)*time.Second, true)
	if err != nil {
		p.conn.fail(err) // Paho would close the connection first, and the read error could hide the cause
	}
	return err
}

// countedReads counts the bytes that arrive, also those of an incomplete packet.
type countedReads struct{ conn *conn }

// Read implements io.Reader.
func (r countedReads) Read(p []byte) (int, error) {
	n, err := r.conn.Conn.Read(p)
	r.conn.received.Add(int64(n))
	return n, err
}
