package kafkaserver

import (
	"context"
	"fmt"

	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Groups is the group coordinator. *coordinator.Coordinator implements it and documents the
// methods. Each done callback is called once, on the coordinator's goroutine, and must not block.
type Groups interface {
	Submit(ctx context.Context, q group.Request, done func(group.Response))
	List(ctx context.Context, states []string, done func([]group.Listed, *kerr.Error))
}

// groupCode returns the error code of err, which may be nil.
func groupCode(err *kerr.Error) int16 {
	if err == nil {
		return codeNone
	}
	return err.Code
}

// park prepares a JoinGroup or SyncGroup request to wait for other group members, possibly for
// minutes. It releases the request's buffer and its share of the server's memory budget. Otherwise
// a few waiting members could use up the budget, and no connection could read further requests. The
// caller must have copied all that it needs from the request.
//
// If the connection closes, the request is abandoned, but the member remains until its session
// expires, as in Kafka. park returns false if the connection is already closed.
func (r *request) park() bool {
	s := r.conn.server
	s.frames.Put(r.frame)
	s.budget.give(r.cost)
	r.frame, r.body, r.cost = nil, nil, 0
	if r.onClose(r.abandon) {
		return true
	}
	r.abandon()
	return false
}

// orEmpty returns *v, or "" if v is nil.
func orEmpty(v *string) string {
	if v == nil {
		return ""
	}
	return *v
}

// Per-request limits, which keep a small request from producing a huge response. Kafka has no such
// limits. Typical requests list a few dozen items.
const (
	groupsPerRequestMax  = 10_000
	offsetsPerRequestMax = 100_000
)

// tooMany reports whether n, the number of items that the request lists, exceeds the given limit.
// If so, it closes the connection.
func (r *request) tooMany(what string, n, most int) bool {
	if n <= most {
		return false
	}
	r.closeConn(fmt.Sprintf("%d %s in one request, the maximum is %d", n, what, most))
	return true
}

// total adds up the lengths of n lists.
func total(n int, length func(int) int) int {
	sum := 0
	for i := range n {
		sum += length(i)
	}
	return sum
}
