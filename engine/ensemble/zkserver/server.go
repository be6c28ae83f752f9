package zkserver

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"

	"cairn/engine/auth/policy"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/platform/observe"
)

// ErrClosed is the reason given to connections when the server closes.
var ErrClosed = errors.New("zkserver closed")

// Server serves ZooKeeper's clients.
type Server struct {
	cfg      Config
	deps     Deps
	admin    *zkadmin.Admin
	inflight *semaphore // limits in-flight writes and syncs
	large    *semaphore // limits large frames that are being received
	stats    stats
	slow     observe.Slow
	// failed rate-limits two kinds of log line per client address: failed logins, and connections
	// that closed without a session.
	failed observe.LogLimiter
	// rounds batches the read-index requests of linearizable reads.
	rounds rounds

	largeRequests largeRequests
	recent        policy.Recent // disconnected clients, for Clients

	// outstanding is the number of pending requests across all connections.
	outstanding atomic.Int64
	// parked is the total size in bytes of the read requests that are queued on all connections.
	parked atomic.Int64
	// outboxes is the number of unsent bytes across all connections.
	outboxes atomic.Int64

	mu     sync.Mutex // protects the fields below; acquired before conn.mu
	closed bool
	conns  map[uint64]*conn // by serial number: the order of pointer keys would differ in a replay
	serial uint64           // of the latest connection
	blue   blueThrottle
	wait   sync.WaitGroup

	endAudit func()
	members  atomic.Bool   // whether the cluster has any user accounts
	tls      *tls.Config   // from Deps.TLS; shared so that TLS sessions can be resumed
	over     chan struct{} // closed by Close
}

// New creates a server. The server does not listen itself: it gets its connections from a listener
// (see NewListener) or through Serve.
func New(cfg Config, deps Deps) (*Server, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(deps); err != nil {
		return nil, err
	}
	requested := cfg.Limits.ProposalsMax * 3 / 4
	if most := cfg.RequestThrottle.RequestsMax; most > 0 {
		requested = min(requested, most)
	}
	s := &Server{
		cfg: cfg, deps: deps,
		inflight: newSemaphore(requested, cfg.Limits.ProposalsBytesMax*3/4),
		large:    newSemaphore(cfg.Limits.ConnectionsMax, cfg.Limits.LargeFramesBytesMax),
		conns:    make(map[uint64]*conn),
		blue:     newBlueThrottle(cfg.ConnectionThrottle, deps.Clock.Now().Mono),
	}
	s.largeRequests.threshold, s.largeRequests.bytesMax = cfg.LargeRequestThreshold, cfg.LargeRequestBytesMax
	s.rounds.ensemble = deps.Ensemble
	s.slow.Log, s.slow.Threshold = deps.Observer.Log, cfg.SlowRequests
	if s.over = make(chan struct{}); deps.TLS != nil {
		s.tls = deps.TLS.Config()
	}
	if deps.Users != nil {
		go s.followUsers(deps.Users.Watch())
	}
	s.stats.init(deps.Clock.Now().Mono, deps.Observer.Metrics)
	s.admin = zkadmin.New(cfg.Admin, s)
	var err error
	s.endAudit, err = s.auditOwn()
	return s, err
}

// Admin returns the HTTP handler for the commands of ZooKeeper's AdminServer.
func (s *Server) Admin() http.Handler { return s.admin.Handler() }

// WriteMetrics writes ZooKeeper's gauges, and this server's counters under ZooKeeper's names, in
// the Prometheus text format. All other metrics are in the Observer.
func (s *Server) WriteMetrics(w io.Writer) { s.admin.WriteMetrics(w) }

// Serve serves a connection until it ends, and then closes it.
func (s *Server) Serve(nc net.Conn) { s.serve(newConn(s, nc, remoteAddress(nc))) }

// ServeLocal serves a client from the node's unix socket. That client is a super user without
// logging in.
func (s *Server) ServeLocal(nc net.Conn) {
	c := newConn(s, nc, remoteAddress(nc))
	c.trusted = true
	c.addID(jute.ID{Scheme: jute.SchemeSuper})
	s.serve(c)
}

func (s *Server) serve(c *conn) {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		_ = c.nc.Close() // nothing was written, so an error does not matter
		return
	}
	s.serial++
	serial := s.serial
	s.conns[serial] = c
	s.wait.Add(1)
	s.mu.Unlock()
	defer s.wait.Done()
	c.serve()
	s.rememberClient(c)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, serial)
}

// Close closes every connection and waits for their goroutines. Sessions stay open, and expire if
// their clients do not reconnect.
func (s *Server) Close() {
	s.mu.Lock()
	first := !s.closed
	s.closed = true
	for _, c := range s.conns {
		c.abort(ErrClosed)
	}
	s.mu.Unlock()
	s.inflight.close()
	s.large.close()
	s.wait.Wait()
	if first {
		close(s.over)
		s.endAudit()
	}
}

// remoteAddress returns the client's address. It unmaps an IPv4-mapped IPv6 address, because an ip
// ACL matches only its own address family. It drops the zone, because ACLs cannot have one.
func remoteAddress(nc net.Conn) netip.AddrPort {
	t, ok := nc.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	}
	a := t.AddrPort()
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}
