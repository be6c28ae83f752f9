// Package server is the runtime of the MQTT server, and its Go API for other services. Every node
// accepts clients and calls, and passes them to the one hub of the cluster:
//
//	client.go → route.go → (link.go, on another node) → runner.go → package hub
//
// supervisor.go starts a runner while this node leads the private log, and otherwise a link to the
// leader. When either ends, all clients of its route are closed, and reconnect.
//
// The server has no goroutine until MQTT is in use. Then it has one for the supervisor, the runner's
// event loop, and one for each connection while it has output. It must not import other services.
package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"cairn/engine/control/privatelog"
	"cairn/engine/services/mqtt/hub"
	"cairn/engine/services/mqtt/state"
	"cairn/platform/mailbox"
)

// MessageBytesMax limits the messages of Publish, unless they are restored. Every node accepts
// them.
const MessageBytesMax = hub.PacketBytesMin

// electionWait is how long a CONNECT or a call waits for a hub.
const electionWait = 5 * time.Second

// The errors of the Server's methods, and of Conn.Login.
var (
	ErrDisabled    = errors.New("the MQTT server is off: start a node with --mqtt-listen")
	ErrUnavailable = errors.New("the MQTT server is unavailable")
	ErrInvalid     = errors.New("not valid in MQTT")
	ErrCredentials = errors.New("the user or the password is not valid")
	ErrDenied      = hub.ErrDenied
	ErrQuota       = hub.ErrQuota
	ErrNotFound    = hub.ErrNotFound
)

// The types of the API.
type (
	Identity     = hub.Identity
	Rights       = hub.Rights
	Status       = hub.Status
	Client       = hub.Client
	ClientQuery  = hub.ClientQuery
	Subscription = hub.Subscription
	Conflict     = hub.Conflict
	NearLimit    = hub.NearLimit
	Message      = state.Message
	Feed         = state.Feed
	FeedRead     = hub.FeedRead
	FeedView     = hub.FeedView
)

// Options are the settings of the listeners.
type Options struct {
	// Listening means that this node has a listener, and so creates the private log.
	Listening bool
	// KeepAliveMax is the longest keep-alive that MQTT 5 clients are asked to use. 0 means a minute,
	// and 65,535 s no limit.
	KeepAliveMax time.Duration
	// Authorize is called on the hub's goroutine. nil allows everything.
	Authorize func(Identity) Rights
	// Deleted is hub.Config.Deleted, and UsersVersion returns the argument of Hub.ReviewUsers. Both
	// may be nil if no login has a user ID.
	Deleted      func(user string, id int64) bool
	UsersVersion func() uint64
}

// Deps connect a Server to its node.
type Deps struct {
	NodeID  int32
	Version string
	Memory  uint64
	Topic   privatelog.Topic
	Runtime mailbox.Runtime
	Log     *slog.Logger
	// HasLease is ensemble.Ensemble.HasLease. Without a lease, another hub may have replaced this one.
	HasLease func() bool
	// LargePackets reports whether all nodes support feature.MQTTLargePackets. It may be nil.
	LargePackets func() bool
	// Dial connects to ServeLink on another node.
	Dial func(ctx context.Context, node int32) (net.Conn, error)
}

// Server is one node's part of the MQTT server. Call Attach, Configure, InitialFeed and OnEnabled
// before Start. The other methods are safe for concurrent use.
type Server struct {
	options      Options
	initialFeeds []Feed
	onEnabled    []func()
	deps         Deps
	ctx          context.Context // nil on a node without a broker
	cancel       context.CancelFunc
	buffers      *buffers
	clients      sync.Map // this node's latest *client, by client ID
	connections  atomic.Int64
	changed      chan struct{}
	wanted       atomic.Bool // the log is to be created
	running      sync.WaitGroup
	// Each publish call on this node's hub holds one of publishes, and Drain takes them all.
	publishes *semaphore.Weighted
	// draining ends when Drain begins. linked means that another node has connected to this one's hub.
	draining context.Context
	drain    context.CancelFunc
	linked   atomic.Bool

	mu                   sync.Mutex // protects the following; a leaf lock
	started, supervising bool
	route                *route        // the latest; it may have ended
	replaced             chan struct{} // closed when route changes
	outage               error
	outageSince          time.Time
}

// New returns a server that is disabled until Attach.
func New() *Server {
	s := &Server{changed: make(chan struct{}, 1), replaced: make(chan struct{}), publishes: semaphore.NewWeighted(publishesMax)}
	s.draining, s.drain = context.WithCancel(context.Background())
	return s
}

// ConnectionsMax returns how many clients a node with this much memory accepts.
func ConnectionsMax(memory uint64) int { return int(min(memory/(32<<10), 1<<16)) }

// packetBytesMax returns the limit for the packets of a new client.
func (s *Server) packetBytesMax() int {
	if large := s.deps.LargePackets; large == nil || !large() {
		return hub.PacketBytesMin
	}
	return hub.LimitsFor(s.deps.Memory).PacketBytes
}

// NearConnectionLimit reports whether this node has nearly as many clients as it accepts.
func (s *Server) NearConnectionLimit() (NearLimit, bool) {
	hosts := func(yield func(string, int64) bool) {
		s.clients.Range(func(_, c any) bool { return yield(hub.HostOf(c.(*client).reader.conn.RemoteAddr().String()), 1) })
	}
	return hub.NearConnectionLimit(s.connections.Load(), int64(ConnectionsMax(s.deps.Memory)), hosts)
}

// Attach sets the dependencies. The server closes its clients when ctx ends.
func (s *Server) Attach(ctx context.Context, deps Deps) {
	s.deps, s.buffers = deps, newBuffers(deps.Memory)
	s.ctx, s.cancel = context.WithCancel(ctx)
}

// Configure sets the options. Every node needs them, because any node may run the hub.
func (s *Server) Configure(o Options) { s.options = o }

// InitialFeed adds a feed that a new log has before its first message.
func (s *Server) InitialFeed(name string, filters []string) {
	s.initialFeeds = append(s.initialFeeds, Feed{Name: name, Filters: filters})
}

// OnEnabled adds a function that is called whenever a hub has started on this node. It must not block.
func (s *Server) OnEnabled(f func()) { s.onEnabled = append(s.onEnabled, f) }

// Start lets the server follow the private log.
func (s *Server) Start() {
	s.mu.Lock()
	s.started = true
	s.mu.Unlock()
	s.Changed()
}

// Enable creates the private log although this node has no listener.
func (s *Server) Enable() {
	s.wanted.Store(true)
	s.Changed()
}

// Changed reports that the private log or its leader may have changed. It does not block.
func (s *Server) Changed() {
	if !s.InUse() {
		return
	}
	s.mu.Lock()
	if s.started && !s.supervising {
		s.supervising = true
		s.running.Go((&supervisor{server: s}).run)
	}
	s.mu.Unlock()
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// Close commits what the hub has delayed, and stops the server.
func (s *Server) Close() {
	s.mu.Lock()
	s.started = false
	s.mu.Unlock()
	s.cancel()
	s.running.Wait()
}

// Listening returns Options.Listening.
func (s *Server) Listening() bool { return s.options.Listening }

// Enabled reports whether the private log exists.
func (s *Server) Enabled() bool {
	_, exists := s.leader()
	return exists
}

// InUse reports whether the private log exists, or this node is going to create it.
func (s *Server) InUse() bool {
	return s.ctx != nil && (s.Listening() || s.wanted.Load() || s.Enabled())
}

// Hub returns the node that runs the hub, according to this node's metadata.
func (s *Server) Hub() (node int32, ok bool) {
	node, exists := s.leader()
	return node, exists && node >= 0
}

// Serving reports whether this node runs the hub or is connected to it.
func (s *Server) Serving() bool {
	r, _ := s.current()
	return r != nil
}

// Outage returns for how long and why this node has been unable to serve, or a nil error.
func (s *Server) Outage() (time.Duration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.outageSince), s.outage
}

func (s *Server) leader() (node int32, exists bool) {
	if s.ctx == nil {
		return 0, false
	}
	return s.deps.Topic.Leader()
}

// current returns the working route, or nil and a channel that is closed when there may be one.
func (s *Server) current() (*route, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.route == nil || s.route.ctx.Err() != nil {
		return nil, s.replaced
	}
	return s.route, nil
}

func (s *Server) setRoute(r *route) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.ctx.Err() == nil {
		close(s.replaced)
		s.route, s.replaced, s.outage = r, make(chan struct{}), nil
	}
}

// setOutage returns true if an outage has just begun.
func (s *Server) setOutage(cause error) (began bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if began = s.outage == nil; began {
		s.outageSince = time.Now()
	}
	s.route, s.outage = nil, cause
	return began
}

// awaitRoute waits for the end of an election.
func (s *Server) awaitRoute(ctx context.Context) (*route, error) {
	r, replaced := s.current()
	if r != nil {
		return r, nil
	}
	if !s.InUse() {
		return nil, ErrDisabled
	}
	for timeout := time.After(electionWait); r == nil; r, replaced = s.current() {
		select {
		case <-replaced:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-s.ctx.Done():
			return nil, ErrUnavailable
		case <-timeout:
			if _, cause := s.Outage(); cause != nil {
				return nil, fmt.Errorf("%w: %s", ErrUnavailable, cause.Error())
			}
			return nil, ErrUnavailable
		}
	}
	return r, nil
}
