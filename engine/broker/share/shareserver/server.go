// Package shareserver serves the APIs of share groups (KIP-932), with one file per API. It owns the
// share sessions, and the share-partitions that this node leads. The rules are in package share,
// and the coordinator's part is in package sharegroup.
//
// # Delivering a record
//
//  1. The leader loads the share-partition from the group's coordinator, which fences all earlier
//     leaders (store.go:load).
//  2. A ShareFetch locks records in memory, and sends their batches as a file range (read.go:acquire).
//     If they are a small part of those batches, it sends only the records (excerpt.go:cut).
//  3. An acknowledgement changes the state in memory. The leader sends the whole state to the
//     coordinator, one write at a time, so concurrent acknowledgements share a write (store.go:write).
//  4. The client gets its confirmation when the coordinator has committed that write. A failed write is
//     retried and never undone, so an acknowledgement that got an error may still take effect.
//
// A request has a goroutine until its response, and a connection has one such request at a time. A
// share-partition has goroutines only while it stores its state or writes dead letters. One more
// goroutine checks the groups that no member fetches for (checker.go), and another reports their
// losses and stalls to all nodes (board.go). An unused Server has no goroutine and no timer.
package shareserver

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/base/limits"
	"cairn/engine/broker/controller"
	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share/sharegroup"
	"cairn/engine/kafka/catalog"
	"cairn/platform/clock"
	"cairn/platform/observe"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// itemsMax limits the groups, topics or partitions of a request, and the partitions of a
	// session.
	itemsMax         = 10_000
	memberIDBytesMax = 36 // KafkaApis.isMemberIdValid
	// storeTimeout is how long a client waits for the coordinator
	// (share.coordinator.write.timeout.ms).
	storeTimeout = 5 * time.Second
)

// Config configures a Server.
type Config struct {
	// ID is the broker id.
	ID int32
	// Sessions and share-partitions may use half of Limits.BytesMax.
	Limits limits.Group
}

// Deps holds the dependencies of a Server.
type Deps struct {
	Clock    clock.Clock
	Observer *observe.Observer
	Catalog  func() *catalog.Snapshot
	// Recent calls back once Catalog is up to date, which may be never.
	Recent func(func(error))
	// Coordinator submits a request to this node's group coordinator.
	Coordinator func(context.Context, group.Request, func(group.Response))
	// ListGroups lists the groups of that coordinator.
	ListGroups func(ctx context.Context, states []string, done func([]group.Listed, *kerr.Error))
	// AwaitsFuller is as in kafkaserver.Deps, and may be nil.
	AwaitsFuller func(*catalog.Partition) bool
	Replicas     kafkaserver.Replicas
	// FirstOffset returns the offset at which a partition began. It is 0 unless the topic was
	// restored.
	FirstOffset func(group.Partition) int64
	// Refused counts requests that were refused for lack of memory.
	Refused      func(now time.Duration, n int)
	CreateTopics func(controller.CreateTopics, func([]controller.CreatedTopic))
	// Dial opens a Kafka connection with full access to any broker.
	Dial func(broker int32) (net.Conn, error)
}

// Server serves share groups on one broker. Its methods may be called from any goroutine.
type Server struct {
	cfg    Config
	deps   Deps
	ctx    context.Context
	cancel context.CancelFunc

	sessions sessions
	brokers  brokers
	relay    relay
	ledger   ledger
	checker  checker
	board    board
	excerpts excerpts
	bytes    atomic.Int64 // memory of sessions and share-partitions
	// letters admits the share-partitions that write dead letters, which may decompress batches.
	letters chan struct{}

	spawning sync.Mutex // orders new goroutines and Close
	running  sync.WaitGroup
	tasks    chan func()  // to the spare goroutines
	spares   atomic.Int32 // their number
}

// New returns a server without sessions.
func New(cfg Config, deps Deps) *Server {
	s := &Server{cfg: cfg, deps: deps, letters: make(chan struct{}, 1), tasks: make(chan func())}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.sessions.s, s.relay.s, s.checker.s, s.board.s = s, s, s, s
	s.checker.moved, s.board.postings = make(chan struct{}, 1), map[int32]posting{}
	s.board.reviewing = make(chan struct{}, 1)
	s.excerpts.openMax = cfg.Limits.OpenBatchBytesMax
	s.brokers.dial = deps.Dial
	s.openMetrics()
	return s
}

// Close ends all work. Changes that are not stored yet were not confirmed to any client.
func (s *Server) Close() {
	s.spawning.Lock()
	s.cancel()
	s.spawning.Unlock()
	s.running.Wait()
	s.board.close()
	s.sessions.sweep()
	s.brokers.close()
}

// Serve starts to serve a request.
func (s *Server) Serve(c *kafkaserver.Call) {
	if !s.spawn(func() { s.serve(c) }) {
		s.serve(c) // waits for nothing after Close
	}
}

func (s *Server) serve(c *kafkaserver.Call) {
	c.StartWork()
	switch req := c.Body.(type) {
	case *kmsg.ShareGroupHeartbeatRequest:
		s.handle76Heartbeat(c, req)
	case *kmsg.ShareGroupDescribeRequest:
		s.handle77Describe(c, req)
	case *kmsg.ShareFetchRequest:
		s.handle78Fetch(c, req)
	case *kmsg.ShareAcknowledgeRequest:
		s.handle79Acknowledge(c, req)
	case *kmsg.DescribeShareGroupOffsetsRequest:
		s.handle90DescribeOffsets(c, req)
	case *kmsg.AlterShareGroupOffsetsRequest:
		s.handle91AlterOffsets(c, req)
	case *kmsg.DeleteShareGroupOffsetsRequest:
		s.handle92DeleteOffsets(c, req)
	}
}

func (s *Server) now() time.Duration { return s.deps.Clock.Now().Mono }

func (s *Server) bytesMax() int64 { return s.cfg.Limits.BytesMax / 2 }

// reserve takes n bytes of the server's memory, if they are free.
func (s *Server) reserve(n int64) bool {
	if s.bytes.Add(n) > s.bytesMax() {
		s.bytes.Add(-n)
		s.deps.Refused(s.now(), 1)
		return false
	}
	return true
}

// failure is an error code with its message. The zero value means success.
type failure struct {
	code    int16
	message *string
}

func fail(err *kerr.Error, message string) failure {
	switch {
	case err == nil:
		return failure{}
	case message == "":
		return failure{err.Code, &err.Description}
	}
	return failure{err.Code, &message}
}

func failCode(code int16) failure { return fail(kerr.TypedErrorForCode(code), "") }

func (f failure) failed() bool { return f.code != 0 }

// admit checks that the client may use the group.
func (s *Server) admit(c *kafkaserver.Call, o acl.Operation, id string) failure {
	if !c.May(o, acl.Group, id) {
		return fail(kerr.GroupAuthorizationFailed, "")
	}
	return failure{}
}

// admitMember is admit for the requests of a member.
func (s *Server) admitMember(c *kafkaserver.Call, id, member *string) failure {
	if id == nil {
		return fail(kerr.InvalidRequest, "The group id is missing.")
	}
	f := s.admit(c, acl.Read, *id)
	if !f.failed() && (*id == "" || member == nil || *member == "" || len(*member) > memberIDBytesMax) {
		return fail(kerr.InvalidRequest, "The group id must not be empty, and the member id must have 1 to 36 characters.")
	}
	return f
}

// submit sends a request to this node's coordinator, and returns a function that waits for the
// answer.
func (s *Server) submit(q sharegroup.Request) func() *sharegroup.Response {
	responded := make(chan *sharegroup.Response, 1)
	s.deps.Coordinator(s.ctx, q, func(response group.Response) {
		a := response.(*sharegroup.Response)
		if a.Lost {
			s.board.schedule(reviewAfterLoss)
		}
		responded <- a
	})
	return func() *sharegroup.Response {
		if a, ok := receive(s.ctx, responded); ok {
			return a
		}
		return sharegroup.Refuse(kerr.CoordinatorNotAvailable, "")
	}
}

// submitChecked sends a request to this node's coordinator, unless an earlier check has failed.
func (s *Server) submitChecked(c *kafkaserver.Call, earlier failure, q sharegroup.Request) (*sharegroup.Response, failure) {
	if earlier.failed() {
		return &sharegroup.Response{}, earlier
	}
	if c.Withdrawn() {
		return &sharegroup.Response{}, fail(kerr.NotCoordinator, "")
	}
	c.StopWork()
	defer c.StartWork()
	a := s.submit(q)()
	return a, fail(a.Err, a.Message)
}

// receive returns the next value of a channel, or false if ctx ends and there is none.
func receive[T any](ctx context.Context, from <-chan T) (v T, ok bool) {
	select {
	case v = <-from:
		return v, true
	case <-ctx.Done():
	}
	if len(from) > 0 {
		return <-from, true
	}
	return v, false
}

// await is receive for the goroutine of a request, whose client is not charged for the wait.
func await[T any](ctx context.Context, c *kafkaserver.Call, from <-chan T) (T, bool) {
	c.StopWork()
	defer c.StartWork()
	return receive(ctx, from)
}

// backOff waits before a retry, and returns false after Close.
func (s *Server) backOff(failures int) bool {
	_, ok := receive(s.ctx, time.After(20*time.Millisecond<<min(failures, 6)))
	return ok
}

// live returns t, or nil if it is being deleted.
func live(t *catalog.Topic) *catalog.Topic {
	if t == nil || t.Deleting {
		return nil
	}
	return t
}

// count returns the number of elements of a list and of their nested lists.
func count[T any](list []T, nested func(*T) int) int {
	n := len(list)
	for i := range list {
		n += nested(&list[i])
	}
	return n
}
