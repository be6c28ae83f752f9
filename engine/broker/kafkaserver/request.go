package kafkaserver

import (
	"context"
	"sync/atomic"
	"time"

	"cairn/engine/kafka/wire"
	"cairn/platform/sockio"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// request is an in-flight request. A handler receives it on the connection's reader goroutine and
// may keep it. The handler must call exactly one of the respond methods or closeConn, immediately
// or later, from any goroutine. After that call the handler must not use the body field or any byte
// slice in it, because they point into a pooled frame.
type request struct {
	conn        *conn
	api         *api
	version     int16
	privileges  privileges // those of the connection when the request arrived
	correlation int32
	// clientID is the client id from the request header. It is empty if that was null.
	clientID string
	// body is the decoded request, of the type that the API table's constructor returns. Its byte
	// slices point into the frame, and must be cloned if they are needed after responding. Strings
	// are copies, unless api.borrows is set.
	body kmsg.Request
	// arrived is when the frame had been read, on the server's monotonic clock.
	arrived time.Duration
	moments moments

	frame     *wire.Frame
	queueCost int64         // bytes that the request adds to conn.bytes
	stateCost int64         // bytes charged to the server's memory budget until the response is sent (stateBytes)
	cost      int64         // bytes charged to the server's memory budget for the frame and the decoded body
	bulky     bool          // counts towards the limit on concurrent requests with large responses
	throttle  time.Duration // the throttle time for the response
	responded atomic.Bool
	abandoned atomic.Bool

	// The fields from here on hold the response, and conn.mu protects them.
	//
	// inline is true while the handler is still running on the reader goroutine. That goroutine
	// sends the ready responses when the handler returns, so the responder goroutine need not be
	// woken.
	inline  bool
	ready   bool
	taken   bool          // claimed by the sending goroutine
	message kmsg.Response // to be encoded when it is sent
	encoded *[]byte       // pooled
	parts   []sockio.Part
	sent    func() // releases the buffers and files that the parts field refers to
	bytes   int64  // size of the response, charged to the server's memory budget
	close   string // if set, the connection is closed for this reason instead of responding
}

// respond sends resp as the response, and sets its version. resp is encoded before the call
// returns, so the caller may reuse it. A second response is a bug, and is logged and dropped.
func (r *request) respond(resp kmsg.Response) {
	if !r.claimResponse() {
		return
	}
	resp.SetVersion(r.version)
	r.setThrottle(resp)
	r.encoded = r.conn.server.buffers.get()
	*r.encoded = wire.AppendResponse((*r.encoded)[:0], r.correlation, resp)
	r.conn.complete(r)
}

func (r *request) setThrottle(resp kmsg.Response) {
	if included, ok := resp.(kmsg.SetThrottleResponse); ok {
		if wait := r.throttleMillis(); wait > 0 {
			included.SetThrottle(wait)
		}
	}
}

// respondOwned sends resp as the response, and is meant for callbacks that run on another
// component's goroutine. It takes ownership of resp, which is encoded later on one of the
// connection's goroutines. resp must not point into the request.
func (r *request) respondOwned(resp kmsg.Response) {
	if !r.claimResponse() {
		return
	}
	resp.SetVersion(r.version)
	r.setThrottle(resp)
	r.message = resp
	r.conn.complete(r)
}

// respondParts sends a complete frame made of byte slices and file ranges. The sent callback is
// called once they have been sent or discarded.
func (r *request) respondParts(parts []sockio.Part, sent func()) {
	if !r.claimResponse() {
		sent()
		return
	}
	r.parts, r.sent = parts, sent
	r.conn.complete(r)
}

// respondNothing completes a request without a response. Only Produce with acks=0 uses it.
func (r *request) respondNothing() {
	if r.claimResponse() {
		r.conn.complete(r)
	}
}

// closeConn completes the request by closing the connection, as Kafka does for malformed requests,
// unsupported versions, and a failed Produce with acks=0. Responses to earlier requests are still
// sent. The reason is logged, with a rate limit (clientlog.go).
func (r *request) closeConn(reason string) {
	if r.claimResponse() {
		r.close = reason
		r.conn.complete(r)
	}
}

// abandon completes a waiting request whose connection has closed. The request's buffer is not
// returned to the pool, because the goroutine that is working on the request may still be reading
// it. If that goroutine responds later, the response is dropped.
func (r *request) abandon() {
	if r.responded.CompareAndSwap(false, true) {
		r.abandoned.Store(true)
		r.frame = nil
		r.conn.complete(r)
	}
}

func (r *request) claimResponse() bool {
	if r.responded.CompareAndSwap(false, true) {
		return true
	}
	if !r.abandoned.Load() {
		r.conn.server.log.Error("two responses to one request: this is a bug in cairn", "api", r.api.name, "version", r.version)
	}
	return false
}

// finish releases the response's resources after it has been sent or discarded.
func (r *request) finish(now time.Duration) {
	s := r.conn.server
	s.buffers.put(r.encoded)
	s.budget.give(r.bytes + r.stateCost)
	if r.sent != nil {
		r.sent()
	}
	r.encoded, r.parts, r.sent, r.message = nil, nil, nil, nil
	r.timed(now)
}

// context returns a context that is canceled when the connection closes. Parked work should stop
// then, because the response cannot be delivered.
func (r *request) context() context.Context { return r.conn.ctx }

// onClose arranges for f to be called once if the connection closes before the request is responded
// to. f may run on any goroutine and must not block. onClose returns false if the connection is
// already closed. A connection stores only one such callback, so pipelined requests must not use
// onClose.
func (r *request) onClose(f func()) bool { return r.conn.setOnClose(f) }

// onNext arranges for f to be called once if another request arrives on the connection while r is
// still waiting. f runs on the reader goroutine and must not block. A connection stores only one
// such callback, so pipelined requests must not use onNext.
func (r *request) onNext(f func()) { r.conn.setOnNext(f) }

// clientHost is the client's address as Kafka shows it in DescribeGroups, with a leading slash.
func (r *request) clientHost() string { return "/" + r.conn.clientAddr.String() }

// later runs f on the connection's responder goroutine, which sends delayed responses. f may block
// for disk reads, but must not wait for other clients. f is not run after the connection has
// closed. later may be called from any goroutine and never blocks.
func (r *request) later(f func()) { r.conn.later(f) }

// now is the server's monotonic time.
func (r *request) now() time.Duration { return r.conn.server.deps.Clock.Now().Mono }
