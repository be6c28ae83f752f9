// Package peer is a connector's view of a remote server. It dials with the task's meters, classifies
// failed requests, and keeps track of an outage for the backoff and the status. It starts no goroutine.
package peer

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/services/connect/task"
)

// outageGrace is how long an outage lasts before it counts as a problem.
const outageGrace = time.Minute

// The remote server is unreachable, or fails every request. The connector retries, and its records
// wait. This is a note for the first minute. Grade: note or bad.
const codeUnavailable task.Code = "remote-unavailable"

// Peer is a remote server. It is safe for concurrent use.
type Peer struct {
	// Name is the server's scheme and address. It is shown to viewers, so it has no path.
	Name string
	env  *task.Env

	mu       sync.Mutex // protects the fields below
	reached  bool       // an attempt has succeeded
	err      error      // the latest failure of the current outage
	since    time.Duration
	failures int
}

// New returns the peer at a URL.
func New(env *task.Env, u *url.URL) *Peer { return &Peer{Name: u.Scheme + "://" + u.Host, env: env} }

// Dial opens a connection that counts in the task's meters. Without a proxy, it also resolves mDNS
// names.
func (p *Peer) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return outbound.ProxyDialer(p.env.Config, p.dialDirectly)(ctx, network, address)
}

func (p *Peer) dialDirectly(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := p.env.Remote().Connect(ctx, network, address)
	if err != nil {
		return nil, err
	}
	p.env.Meters.Connections.Add(1)
	return &meteredConn{Conn: c, meters: p.env.Meters}, nil
}

type meteredConn struct {
	net.Conn
	meters  *task.Meters
	closed  sync.Once
	written atomic.Int64
}

// Sent returns how many bytes have reached the other end of a connection from Dial, with or without
// TLS. It leaves out the kernel's send buffer, which on a slow link can hold minutes of data.
func Sent(c net.Conn) int64 {
	switch c := c.(type) {
	case *tls.Conn:
		return Sent(c.NetConn())
	case *meteredConn:
		return c.written.Load() - outbound.Unacknowledged(c.Conn)
	}
	return 0
}

// Read implements io.Reader.
func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.meters.NetworkBytes.Add(int64(n))
	return n, err
}

// Write implements io.Writer.
func (c *meteredConn) Write(b []byte) (written int, err error) {
	const stepBytes = 16 << 10 // so that Sent follows a long write
	var n int
	for ; written < len(b) && err == nil; written += n {
		n, err = c.Conn.Write(b[written:min(written+stepBytes, len(b))])
		c.written.Add(int64(n))
		c.meters.NetworkBytes.Add(int64(n))
	}
	return written, err
}

// Close implements io.Closer.
func (c *meteredConn) Close() error {
	c.closed.Do(func() { c.meters.Connections.Add(-1) })
	return c.Conn.Close()
}

// Succeeded ends an outage.
func (p *Peer) Succeeded() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		p.env.Log.Info("the remote server works again", "server", p.Name, "failures", p.failures)
	}
	p.reached, p.err, p.failures = true, nil, 0
}

// Failed records a failure, and waits for the backoff, or for delayMin if that is longer. It returns
// false if the context ends.
func (p *Peer) Failed(ctx context.Context, err error, delayMin time.Duration) bool {
	if ctx.Err() != nil {
		return false
	}
	p.env.Meters.Retries.Add(1)
	err = p.env.Remote().ExplainTLS(err)
	p.mu.Lock()
	if p.err == nil {
		p.since = p.env.Clock.Now().Mono
		p.env.Log.Warn("cannot use the remote server; retrying", "server", p.Name, "error", err)
	}
	delay := max(backoff.Delay(p.failures), delayMin)
	p.err, p.failures = err, p.failures+1
	p.mu.Unlock()
	return backoff.Sleep(ctx, delay)
}

// Report describes the peer. Its details are a map[string]any, to which the caller may add.
func (p *Peer) Report() (report task.Report, details map[string]any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	details = map[string]any{"server": p.Name, "connected": p.reached && p.err == nil}
	report = task.Report{Summary: "connected to " + p.Name, Details: details}
	if !p.reached {
		report.Summary = "not yet connected to " + p.Name
	}
	if p.err != nil {
		outage := (p.env.Clock.Now().Mono - p.since).Round(time.Second)
		report.Summary = fmt.Sprintf("retrying %s for %v", p.Name, outage)
		report.Findings = []task.Finding{{
			Code: codeUnavailable, Bad: outage >= outageGrace,
			Text: fmt.Sprintf("%s has been failing for %v: %v", p.Name, outage, p.err),
		}}
	}
	return report, details
}
