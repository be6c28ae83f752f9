// Package peer connects the brokers of a cluster. Over the link between the nodes it carries
//
//   - named requests with JSON bodies,
//   - the durable offsets that followers report (fetcher.DurableOffset), and
//   - connections that speak the Kafka protocol.
//
// The package does not interpret requests: each part of the broker registers handlers for its own.
// A broker's id is its node id. The package owns the goroutines of this node's outgoing requests;
// Wait waits for them.
package peer

import (
	"encoding/json"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/controller"
	"cairn/engine/broker/fetcher"
)

// Link is the transport between nodes: link.Link, restricted to the brokers' protocol.
type Link interface {
	Send(to uint64, message []byte)
	Request(to uint64, request []byte) ([]byte, error)
	Open(to uint64) (net.Conn, error)
}

// Handlers process what other brokers send.
type Handlers struct {
	// Requests maps request names to their handlers. Use the function NewHandler to create a
	// handler.
	Requests map[string]Handler
	// Durable receives a follower's report of the offset up to which it has flushed a partition. It
	// must not block.
	Durable func(fetcher.DurableOffset)
	// Phase receives what another broker has sent with SendPhase. It may be nil, and must not block.
	Phase func(broker int32, elapsed time.Duration)
	// Serve serves a connection in Kafka's protocol, and returns when the connection has ended.
	Serve func(c net.Conn, broker int32)
}

// Handler handles one kind of request. The request body and the response are JSON. The handler
// calls the done callback once, from any goroutine.
type Handler func(from int32, body []byte, done func([]byte))

// Peers sends requests to the other brokers, and serves their requests.
type Peers struct {
	link    Link
	log     *slog.Logger
	serving atomic.Pointer[Handlers] // nil until Serve; requests are ignored until then
	running sync.WaitGroup
}

// New returns a Peers that ignores incoming requests until Serve is called.
func New(l Link, log *slog.Logger) *Peers { return &Peers{link: l, log: log} }

// Serve starts serving other brokers with the given handlers.
func (p *Peers) Serve(h *Handlers) { p.serving.Store(h) }

// Go runs f on a goroutine that Wait waits for.
func (p *Peers) Go(f func()) { p.running.Go(f) }

// Wait returns when no request is in flight. Close the link first.
func (p *Peers) Wait() { p.running.Wait() }

// Open opens a connection to a broker for Kafka's protocol.
func (p *Peers) Open(broker int32) (net.Conn, error) { return p.link.Open(uint64(broker)) }

// Pipe serves a connection that another broker has opened with Open.
func (p *Peers) Pipe(from uint64, c net.Conn) {
	if h := p.serving.Load(); h != nil {
		h.Serve(c, int32(from))
	}
}

// A request is a JSON object that holds the request's own fields, plus its name in the field
// "What". A response is a JSON object too; the fields "Code" and "Message" hold the Kafka error, if
// any.
type (
	requestHeader struct {
		What string `json:"What"`
	}
	responseError struct {
		Code    int16  `json:"Code,omitempty"`
		Message string `json:"Message,omitempty"`
	}
)

// join merges the fields of a and b into one JSON object.
func join(a, b any) ([]byte, error) {
	first, err := json.Marshal(a)
	if err != nil {
		return nil, err
	}
	second, err := json.Marshal(b)
	if err != nil {
		return nil, err
	}
	switch {
	case len(first) <= len("{}"):
		return second, nil
	case len(second) <= len("{}"):
		return first, nil
	}
	first[len(first)-1] = ','
	return append(first, second[1:]...), nil
}

// NewHandler turns a function into a request handler. Q and R must be structs. f must call done
// once, from any goroutine. An error that is not a Kafka error becomes UNKNOWN_SERVER_ERROR.
func NewHandler[Q, R any](f func(from int32, q Q, done func(R, error))) Handler {
	return func(from int32, body []byte, done func([]byte)) {
		respond := func(r R, err error) {
			out, err := join(failure(err), r)
			if err != nil {
				out, _ = json.Marshal(failure(err)) // cannot fail: a number and a string
			}
			done(out)
		}
		var q Q
		if json.Unmarshal(body, &q) != nil {
			respond(*new(R), &controller.Error{Kind: kerr.InvalidRequest})
			return
		}
		f(from, q, respond)
	}
}

// replyTime is how long a handler may take to respond. It is shorter than the sender's timeout.
const replyTime = 4 * time.Second

// HandleRequest serves a request from another broker. It returns nil if the handler does not
// respond in time.
func (p *Peers) HandleRequest(from uint64, request []byte) []byte {
	var name requestHeader
	h := p.serving.Load()
	if h == nil || json.Unmarshal(request, &name) != nil {
		return nil
	}
	f := h.Requests[name.What]
	if f == nil {
		b, _ := json.Marshal(responseError{kerr.UnsupportedVersion.Code, "this broker does not know the question " + name.What}) // cannot fail: a number and a string
		return b
	}
	responses := make(chan []byte, 1)
	f(int32(from), request, func(b []byte) { responses <- b })
	select {
	case b := <-responses:
		return b
	case <-time.After(replyTime):
		return nil
	}
}

// Request sends a request to a broker. It calls done once, from any goroutine. Two errors have a
// special meaning:
//
//   - REQUEST_TIMED_OUT: no response arrived. The other broker may or may not have executed the
//     request.
//   - UNSUPPORTED_VERSION: the other broker runs an older release that does not support the
//     request.
func Request[Q, R any](p *Peers, to int32, what string, q Q, done func(R, error)) {
	p.running.Go(func() {
		var r R
		b, err := join(requestHeader{what}, q)
		if err == nil {
			// Send the request and wait for the response. This fails if, for example, the target
			// broker is down but the cluster metadata still names it as the controller or leader.
			if b, err = p.link.Request(uint64(to), b); err != nil {
				err = &controller.Error{Kind: kerr.RequestTimedOut, Message: err.Error()}
			}
		}
		var f responseError
		if err == nil {
			err = json.Unmarshal(b, &f)
		}
		if err == nil {
			err = json.Unmarshal(b, &r)
		}
		if err == nil {
			err = ErrorOf(f.Code, f.Message)
		}
		done(r, err)
	})
}

// ErrorOf converts an error code and message received from another broker into an error. Code 0
// yields nil.
func ErrorOf(code int16, message string) error {
	kind := kerr.TypedErrorForCode(code)
	if kind == nil {
		return nil
	}
	return &controller.Error{Kind: kind, Message: message}
}

func failure(err error) responseError {
	e := controller.AsError(err)
	if e == nil {
		return responseError{}
	}
	return responseError{e.Kind.Code, e.Message}
}
