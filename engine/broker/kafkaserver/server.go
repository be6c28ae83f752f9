package kafkaserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/wire"
	"cairn/platform/observe"
	"cairn/platform/sockio"
)

// Config configures a Server.
type Config struct {
	// BrokerID is this node's broker id.
	BrokerID int32
	// Listeners must have distinct names.
	Listeners []ListenerConfig
	// Limits bounds the server's connections, requests and memory.
	Limits limits.Kafka
	// PeerHost returns the host at which this node reaches another broker, or "" if that is
	// unknown. Clients are given this host for a broker that registered an empty host or 0.0.0.0.
	// The second argument is the address of this node that the client connected to. PeerHost is nil
	// if there are no other nodes.
	PeerHost func(broker int32, came string) string
	// FixedHost, if not nil, replaces the address that a client connected to before it is advertised,
	// because a floating address must not stand for one broker.
	FixedHost func(local string) string
	// LoginAgain is the time after which SASL clients must re-authenticate; 0 means never
	// (connections.max.reauth.ms). LoginFailedDelay is the delay of the response to a failed
	// authentication (connection.failed.authentication.delay.ms).
	LoginAgain, LoginFailedDelay time.Duration
	// Authorizer configures ACL enforcement (authorizer.class.name). If it is nil, every accepted
	// client has full access.
	Authorizer *acl.Config
	// SlowRequests is the latency above which a request is logged as slow. Waits that the client
	// asked for, such as a fetch's maximum wait, do not count. 0 disables the log.
	SlowRequests time.Duration
}

// Server serves the Kafka protocol on a node's listeners.
type Server struct {
	cfg    Config
	limits limits.Kafka
	deps   Deps
	log    *slog.Logger
	table  apiTable

	frames     wire.FramePool
	buffers    bufferPool
	budget     budget
	bulky      chan struct{} // semaphore that limits concurrent requests with large responses
	sent       sockio.Counters
	sessions   *fetchSessions            // fetch sessions of clients
	follows    *fetchSessions            // fetch sessions of followers
	produces   [produceClasses]sync.Pool // *produce
	pipelining atomic.Int64              // connections that have, or wait to have, several requests in flight
	fetches    sync.Pool                 // *fetch
	quotas     quotas
	throttle   replica.Throttle // limits the data sent to out-of-sync followers
	*decompression
	unknownErrors errorLog
	clientLog
	slow       observe.Slow
	authorizer *authorizer // from this node's settings, or nil; see enforcedAuthorizer
	principals principals
	// transforms is the argument of SetTransforms, or nil.
	transforms atomic.Pointer[func(topic string) wire.Transforms]
	caughtUp   catchUp
	recent     policy.Recent // disconnected clients, for Clients

	remoteRefusals refusedAddresses // by the network rule, for RefusedAddresses
	backups        backupPauses
	roles

	ctx       context.Context
	cancel    context.CancelFunc
	group     sync.WaitGroup // reader and responder goroutines
	listeners []*listener

	mu       sync.Mutex // protects the fields below; nothing is called while it is held
	conns    connSet
	stopping bool

	refusedForSpace       *observe.Counter // appends that the disk budget has refused
	accepted, endedBadly  *observe.Counter
	loggedIn, notLoggedIn *observe.Counter
	loginsBlocked         *observe.Counter // authentications rejected without checking the password
	open                  atomic.Int64
}

// apiMetrics holds the metrics that every request of an API updates.
type apiMetrics struct {
	count   *observe.Counter
	seconds *observe.Histogram
	stages  *[stages]*observe.Histogram // nil unless the API has per-stage latency metrics
}

// New returns a server that is not listening yet. It fails if the API table or the configuration is
// inconsistent.
func New(cfg Config, deps Deps) (*Server, error) {
	var optional []api
	if deps.Shares != nil {
		optional = apisShares()
	}
	s := &Server{
		cfg: cfg, limits: cfg.Limits, deps: deps, log: deps.Observer.Log, table: newTable(optional...),
		caughtUp:      make(catchUp),
		decompression: newDecompression(),
		bulky:         make(chan struct{}, max(cfg.Limits.BulkyMax, 1)),
	}
	if err := s.table.check(); err != nil {
		return nil, err
	}
	if cfg.Authorizer != nil && deps.ACLs == nil {
		return nil, errors.New("kafka server: Config.Authorizer is set but Deps.ACLs is nil")
	}
	if len(cfg.Listeners) == 0 {
		return nil, errors.New("kafka server: no listener is configured")
	}
	s.deps.Groups, s.deps.Transactions = withdrawableGroups{deps.Groups, s}, withdrawableTransactions{deps.Transactions, s}
	s.slow.Log, s.slow.Threshold = s.log, cfg.SlowRequests
	s.budget.max, s.budget.now = cfg.Limits.RequestBytesMax, func() time.Duration { return s.deps.Clock.Now().Mono }
	s.sessions = newFetchSessions(cfg.Limits, deps.SessionID)
	s.follows = newFollowSessions(cfg.Limits, deps.SessionID)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.measure()
	s.openListeners()
	return s, nil
}

// openersMax is the maximum number of batches that are decompressed for validation at a time.
const openersMax = 2

// measure registers the server's metrics.
func (s *Server) measure() {
	m := s.deps.Observer.Metrics
	for i := range s.table {
		a := &s.table[i]
		a.metrics = apiMetrics{
			count:   m.Counter("cairn_kafka_requests_total", "api", a.name),
			seconds: m.Histogram("cairn_kafka_request_seconds", "api", a.name),
		}
		if a.staged {
			a.metrics.measureStages(m, a.name)
		}
	}
	s.quotas.measure(m)
	s.refusedForSpace = m.Counter("cairn_log_budget_refused_batches_total")
	s.accepted = m.Counter("cairn_kafka_connections_accepted_total")
	s.endedBadly = m.Counter("cairn_kafka_connections_ended_total", "reason", "protocol")
	s.loggedIn = m.Counter("cairn_kafka_logins_total", "result", "ok")
	s.notLoggedIn = m.Counter("cairn_kafka_logins_total", "result", "refused")
	s.loginsBlocked = m.Counter("cairn_kafka_logins_total", "result", "unheard")
	s.principals.denied = m.Counter("cairn_kafka_denied_total")
	if s.cfg.Authorizer != nil {
		s.authorizer = &authorizer{config: s.cfg.Authorizer}
	}
	m.Gauge("cairn_kafka_connections", func() float64 { return float64(s.open.Load()) })
	m.Gauge("cairn_kafka_request_bytes", func() float64 { used, _ := s.budget.load(); return float64(used) })
	m.Gauge("cairn_kafka_request_bytes_waits", func() float64 { _, waits := s.budget.load(); return float64(waits) })
	m.Gauge("cairn_kafka_sent_bytes", func() float64 { return float64(s.sent.MemoryBytes()) }, "from", "memory")
	m.Gauge("cairn_kafka_sent_bytes", func() float64 { return float64(s.sent.SendfileBytes()) }, "from", "sendfile")
	m.Gauge("cairn_kafka_sent_bytes", func() float64 { return float64(s.sent.CopiedBytes()) }, "from", "file")
	m.Gauge("cairn_kafka_fetch_sessions", func() float64 { return float64(s.sessions.count()) }, "of", "clients")
	m.Gauge("cairn_kafka_fetch_sessions", func() float64 { return float64(s.follows.count()) }, "of", "boxes")
}

// Start opens all listeners. If one fails, it closes the others and returns an error that names the
// address. If Deps.Recent is set, accepted connections wait until Begin has been called and this
// node's cluster metadata is up to date.
func (s *Server) Start() error {
	for _, l := range s.listeners {
		if err := l.acceptor.Open(); err != nil {
			s.closeListeners()
			return fmt.Errorf("kafka listener %s on %s: %w", l.config.Name, l.config.Address, err)
		}
	}
	if s.deps.Recent == nil {
		close(s.caughtUp)
	}
	if s.deps.Users != nil {
		s.setActivityChecks()
		go s.closeDeletedUsers(s.deps.Users.Watch())
		go s.principals.invalidateClients(s, s.deps.Users.Watch())
	}
	for _, l := range s.listeners {
		l.acceptor.Start()
	}
	return nil
}

// Begin starts serving clients as soon as this node's cluster metadata is up to date. Before Begin
// is called, the node's copy of the metadata (Deps.Catalog) must already be receiving updates from
// the ensemble.
func (s *Server) Begin() { go s.caughtUp.follow(s.ctx, s.deps.Recent) }

// Stop closes the listeners, waits for in-flight requests until ctx is done, and closes all
// connections.
func (s *Server) Stop(ctx context.Context) {
	s.mu.Lock()
	s.stopping = true
	for c := range s.conns.all() {
		c.stop()
	}
	s.mu.Unlock()
	s.closeListeners()
	done := make(chan struct{})
	go func() {
		s.group.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		s.mu.Lock()
		conns := slices.Collect(s.conns.all())
		s.mu.Unlock()
		for _, c := range conns {
			c.shut(errStopping)
		}
		<-done
	}
	s.cancel()
}

// peerListener is the pseudo-listener for connections from other nodes. Brokers register no address
// for it.
var peerListener = &listener{config: ListenerConfig{Name: "BOX"}}

// ServeNode serves a connection from another node, which the caller has authenticated as the given
// broker. Its Fetch requests are follower fetches. ServeNode returns when the connection closes, at
// the latest when the server stops.
func (s *Server) ServeNode(nc net.Conn, broker int32) {
	c := newConn(s, peerListener, nc)
	c.broker, c.input.from = broker, sockio.Direct(nc)
	s.serve(c)
	if c.session != 0 {
		s.follows.end(c.session) // otherwise the follower's fetch session would keep watching its partitions
	}
}

// serve serves a connection until it closes.
func (s *Server) serve(c *conn) {
	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		c.cancel()
		_ = c.net.Close() // nothing has been sent on it
		return
	}
	s.conns.add(c)
	s.open.Add(1)
	s.group.Add(1) // done under the lock, so that it cannot race with Stop's call to Wait
	s.mu.Unlock()
	defer s.group.Done()
	s.group.Go(c.respond)
	// A user authenticated by certificate may have been deleted before this connection was added to
	// s.conns. closeDeletedUsers has then missed the connection, so check here.
	if who := c.login.who.Load(); who != nil && !s.deps.Users.Is(*who) {
		c.shut(errUserGone)
	}
	c.read()
}

// ended unregisters a closed connection and logs the reason.
func (s *Server) ended(c *conn, reason error) {
	s.rememberClient(c)
	s.mu.Lock()
	s.conns.remove(c)
	s.open.Add(-1)
	s.mu.Unlock()
	if orderly(reason) && !errors.Is(reason, errStopping) {
		s.endedBadly.Inc()
	}
	s.logClosed(c, reason)
	s.log.Debug("Kafka connection closed", "client", c.net.RemoteAddr(), "reason", reason)
}

func (s *Server) settings() Settings { return s.deps.Settings() }
