package zkserver

import (
	"time"

	"cairn/platform/observe"
)

// stage is a phase in the processing of a write. The stages have the same names as those of a Kafka
// request (package kafkaserver), so that one dashboard can show both protocols.
type stage int

const (
	stageMemory        stage = iota // waiting for capacity among the in-flight requests
	stageRequestQueue               // waiting to be proposed or forwarded to the leader
	stageLocal                      // until durable on this server; on a follower, via the leader
	stageRemote                     // until committed by a quorum and applied
	stageResponseQueue              // waiting behind earlier responses
	stages
)

var stageNames = [stages]string{"memory", "request_queue", "local", "remote", "response_queue"}

// times holds the timing of a write:
//
//   - waited is how long the write was throttled.
//   - handed is the monotonic time at which the write was proposed.
//   - kept is the time at which it became durable on this server.
//   - applied is the time at which it was applied.
//
// A value of 0 means that the write skipped that stage.
type times struct{ waited, handed, kept, applied time.Duration }

// spent returns the duration of each stage of a request that completes at time now.
func (q *request) spent(now time.Duration) (all [stages]time.Duration) {
	t := &q.times
	all[stageMemory] = t.waited
	observe.Spent(all[stageRequestQueue:], q.began+t.waited, t.handed, t.kept, t.applied, now)
	return all
}

// logIfSlow logs a slow request. The caller holds c.mu and possibly the ensemble's lock, so the
// line is written on another goroutine.
func (s *Server) logIfSlow(c *conn, q *request, now time.Duration) {
	took := now - q.began
	skipped, due := s.slow.Due(now, took)
	if !due {
		return
	}
	args := []any{"request", q.op, "client", c.remote, "session", sessionName(c.session.Load())}
	if q.op.IsWrite() {
		for i, d := range q.spent(now) {
			if d > 0 {
				args = append(args, stageNames[i], d)
			}
		}
	}
	go s.slow.Write(took, skipped, args)
}

// sendTimed writes b to the socket. If b contains the response to a write request, it also measures
// how long that takes.
func (c *conn) sendTimed(b []byte, wrote bool) error {
	if !wrote {
		_, err := c.nc.Write(b)
		return err
	}
	began := c.s.deps.Clock.Now().Mono
	_, err := c.nc.Write(b)
	c.s.stats.sendSeconds.Observe((c.s.deps.Clock.Now().Mono - began).Seconds())
	return err
}
