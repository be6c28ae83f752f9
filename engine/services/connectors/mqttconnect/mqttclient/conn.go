package mqttclient

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	bufferBytes = 16 << 10
	// closeTimeout limits the last write of a connection.
	closeTimeout = time.Second
)

var errBrokerClosed = errors.New("the MQTT broker closed the connection")

// conn is the network connection as Paho sees it. Reads pass through the inlet. Writes are buffered,
// because Paho writes each packet separately, or even in pieces.
type conn struct {
	net.Conn
	// Locker makes Paho's MQTT 5 client write one packet at a time.
	sync.Locker

	ctx        context.Context // ends with the connection, and has the first error as its cause
	cancel     context.CancelCauseFunc
	inlet      *inlet
	deliveries chan *Delivery // has room for the whole window

	received                    atomic.Int64 // bytes
	pinging, leaving, delivered atomic.Bool
	// left means that the broker has closed the connection after Client.Close began.
	left atomic.Bool

	dirty  chan struct{}
	mu     sync.Mutex // protects writer
	writer *bufio.Writer
}

func newConn(network net.Conn, cfg *Config) *conn {
	c := &conn{
		Conn: network, Locker: new(sync.Mutex), deliveries: make(chan *Delivery, cfg.WindowMessages),
		dirty: make(chan struct{}, 1), writer: bufio.NewWriterSize(network, bufferBytes),
	}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.inlet = newInlet(c.ctx, countedReads{c}, cfg)
	go c.flushLoop()
	return c
}

func (c *conn) sent() int64 {
	if sent := c.inlet.cfg.Sent; sent != nil {
		return sent(c.Conn)
	}
	return 0
}

// Read implements io.Reader.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.inlet.Read(p)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errBrokerClosed
		c.left.Store(c.leaving.Load())
	}
	return n, err
}

// Write implements io.Writer.
func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case c.dirty <- struct{}{}:
	default:
	}
	return c.writer.Write(p)
}

func (c *conn) flushLoop() {
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.dirty:
			if err := c.flush(); err != nil {
				c.fail(err)
			}
		}
	}
}

func (c *conn) flush() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.writer.Flush()
}

// Close implements io.Closer for Paho, which reports its reason afterwards.
func (c *conn) Close() error {
	giveUp := time.AfterFunc(closeTimeout, func() { _ = c.Conn.Close() })
	defer giveUp.Stop()
	_ = c.flush() // unsent acknowledgements only cause duplicates
	c.inlet.window.close()
	if c.leaving.Load() && c.delivered.Load() {
		// Closing with unread data resets the connection, and the broker loses the last acknowledgements.
		if _, err := io.Copy(io.Discard, c.Conn); err == nil {
			c.left.Store(true)
		}
	}
	return c.Conn.Close()
}

// fail ends the connection at once.
func (c *conn) fail(err error) {
	c.cancel(err)
	_ = c.Conn.Close() // it may be closed already
}

// deliver passes on a message that Paho has decoded.
func (c *conn) deliver(m Message, ack func()) {
	d := c.inlet.complete(m)
	d.ack = ack
	if o := d.Oversized; o != nil && o.Content != nil {
		o.Content = countedSpool{o.Content, &c.received}
	}
	c.delivered.Store(true)
	select {
	case c.deliveries <- d:
	case <-c.ctx.Done():
	}
}

// explain prefers the reason for the end of the connection to err, which may be only a consequence.
// Paho reports that reason shortly after it has failed the pending calls.
func (c *conn) explain(ctx context.Context, err error) error {
	select {
	case <-c.ctx.Done():
		return context.Cause(c.ctx)
	case <-ctx.Done():
	case <-time.After(closeTimeout):
	}
	return err
}

// await receives the broker's response from a channel.
func await[T any](ctx context.Context, c *conn, response <-chan T) (value T, err error) {
	select {
	case value = <-response: // even if the connection has ended since
		return value, nil
	default:
	}
	timeout := time.NewTicker(responseTimeout)
	defer timeout.Stop()
	for moved := c.sent() + c.received.Load(); ; {
		select {
		case value = <-response:
			return value, nil
		case <-ctx.Done():
			return value, context.Cause(ctx)
		case <-c.ctx.Done():
			select {
			case value = <-response: // it came just before the end
				return value, nil
			default:
				return value, context.Cause(c.ctx)
			}
		case <-timeout.C:
		}
		const progressBytesMin = 4 << 10 // more than a minute's pings
		before := moved
		if moved = c.sent() + c.received.Load(); moved-before < progressBytesMin {
			return value, errTimeout
		}
	}
}
