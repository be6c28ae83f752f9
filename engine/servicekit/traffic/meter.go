package traffic

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/servicekit/outbound"
)

// Meter counts the bytes that TCP connections send and receive, and limits their rate.
// It counts below TLS, and does not see the headers of TCP and IP. It is safe for concurrent use.
type Meter struct {
	// BytesPerSecond limits the sum of both directions and all connections. Zero means no limit.
	BytesPerSecond int64
	// Bytes is incremented for each byte, and Connections for as long as a connection is open.
	Bytes, Connections *atomic.Int64
	// Opened counts all connections so far.
	Opened atomic.Int64

	mu    sync.Mutex // protects the fields below
	paid  time.Time  // when the bytes so far will have been earned
	conns map[*meteredConn]bool
}

// Dialer returns a function that meters the connections of dial. They send no keep-alive probes,
// which an idle link would pay for.
func (m *Meter) Dialer(dial outbound.DialFunc) outbound.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if tcp, ok := c.(*net.TCPConn); ok {
			_ = tcp.SetKeepAlive(false) // if the connection has failed, its first use reports that
		}
		return m.Wrap(c), nil
	}
}

// Wrap takes over a TCP connection that the caller has opened.
func (m *Meter) Wrap(c net.Conn) net.Conn {
	m.Connections.Add(1)
	m.Opened.Add(1)
	metered := &meteredConn{Conn: c, meter: m}
	metered.open, metered.cancel = context.WithCancel(context.Background())
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.conns == nil {
		m.conns = map[*meteredConn]bool{}
	}
	m.conns[metered] = true
	return metered
}

// Progress returns Bytes without what is still in the kernel's send buffers.
func (m *Meter) Progress() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	bytes := m.Bytes.Load()
	for c := range m.conns {
		bytes -= outbound.Unacknowledged(c.Conn)
	}
	return bytes
}

func (m *Meter) forget(c *meteredConn) {
	m.Connections.Add(-1)
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.conns, c)
}

// step is the most that is read or written at once: an eighth of a second's worth.
func (m *Meter) step() int {
	const stepMax = 256 << 10
	if m.BytesPerSecond == 0 {
		return stepMax
	}
	return int(min(max(m.BytesPerSecond/8, 1), stepMax))
}

// delay returns how long to wait before n more bytes. Idle time earns no credit beyond one step.
func (m *Meter) delay(n int, now time.Time) time.Duration {
	if m.BytesPerSecond == 0 {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if earliest := now.Add(-time.Second / 8); m.paid.Before(earliest) {
		m.paid = earliest
	}
	m.paid = m.paid.Add(time.Duration(int64(n) * int64(time.Second) / m.BytesPerSecond))
	return m.paid.Sub(now)
}

type meteredConn struct {
	net.Conn
	meter   *Meter
	moved   atomic.Int64
	open    context.Context
	cancel  context.CancelFunc
	closing sync.Once
}

func (c *meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), c.meter.step())])
	c.count(n)
	backoff.Sleep(c.open, c.meter.delay(n, time.Now()))
	return n, err
}

func (c *meteredConn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		n := min(len(p)-written, c.meter.step())
		backoff.Sleep(c.open, c.meter.delay(n, time.Now()))
		n, err = c.Conn.Write(p[written : written+n])
		c.count(n)
		written += n
	}
	return written, err
}

func (c *meteredConn) count(n int) {
	c.moved.Add(int64(n))
	c.meter.Bytes.Add(int64(n))
}

func (c *meteredConn) Close() error {
	c.closing.Do(func() {
		c.cancel()
		c.meter.forget(c)
		if tcp, ok := c.Conn.(*net.TCPConn); ok && outbound.Unacknowledged(c.Conn) > 0 {
			_ = tcp.SetLinger(0) // or the kernel would deliver an abandoned request when the link returns
		}
	})
	return c.Conn.Close()
}

// Progress does not count what is still in the kernel's send buffer, which on a slow link can hold
// minutes of data.
func (c *meteredConn) Progress() int64 { return c.moved.Load() - outbound.Unacknowledged(c.Conn) }
