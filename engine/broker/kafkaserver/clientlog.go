package kafkaserver

import (
	"encoding/binary"
	"errors"
	"fmt"

	"cairn/engine/kafka/wire"
	"cairn/platform/observe"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Client errors are logged as warnings, so that operators see them. The lines are rate-limited and
// carry a count, so that neither a retrying nor an unauthenticated client can flood the log.

// errRefused marks a request that is rejected by closing the connection.
var errRefused = errors.New("request refused")

// clientLog holds what the server remembers of clients' errors.
type clientLog struct {
	logLimit observe.LogLimiter
	refusals refusals
}

// notServed returns the error for an unsupported API or version.
func (s *Server) notServed(route wire.Header) error {
	if a := s.table.find(route.Key); a != nil {
		return fmt.Errorf("%w: %w", errNotServed, versionError{a, route.Version})
	}
	return fmt.Errorf("%w: %s (API key %d)", errNotServed, kmsg.NameForKey(route.Key), route.Key)
}

// logClosed logs a connection that the server closed because of a client error.
func (s *Server) logClosed(c *conn, reason error) {
	s.logRejected(c, "Kafka client disconnected", reason)
}

// logRejected logs why a client's request was rejected, if the client was at fault: for example an
// unsupported or malformed request, or a failed login. It logs nothing for other reasons.
func (s *Server) logRejected(c *conn, what string, reason error) {
	if v, ok := errors.AsType[versionError](reason); ok && v.plausible() {
		s.refusals.add(s.deps.Clock.Now().Mono, RefusedClient{Address: c.clientAddr.String(), ClientID: shownOr(c.shownID.Load()), Request: v.Error(), isFetch: v.api.name == "Fetch"})
	}
	kind := "request"
	args := []any{"reason", reason, "client", c.net.RemoteAddr()}
	switch {
	case errors.Is(reason, errNotServed), errors.Is(reason, errRefused):
		kind = reason.Error()
	case errors.Is(reason, errLogin):
		kind = "login"
	case errors.Is(reason, wire.ErrForeign):
		kind = "foreign"
	case errors.Is(reason, wire.ErrFrame):
		kind = "frame"
		args = append(args, "help", fmt.Sprintf("the maximum request size on this node is %d bytes; raise --memory to increase it", s.limits.FrameBytesMax))
	case errors.Is(reason, wire.ErrHeader), errors.Is(reason, wire.ErrBody):
	default:
		return
	}
	s.logLimited(c, kind, what, args...)
}

// logMisplaced logs a conditional append whose key belongs in another partition.
func (s *Server) logMisplaced(c *conn, topic string, reason error) {
	s.logLimited(c, "partitioner", "Kafka client uses the wrong partitioner", "topic", topic, "reason", reason, "client", c.net.RemoteAddr())
}

// logLimited logs a warning about a client, unless one of the same kind is recent.
func (s *Server) logLimited(c *conn, kind, what string, args ...any) {
	if times, due := s.logLimit.Due(kind, s.deps.Clock.Now().Mono); due {
		s.log.Warn(what, append(args, "client_id", shownOr(c.shownID.Load()), "software", shownOr(c.software.Load()), "times", times)...)
	}
}

// peekClientID extracts the client id of a rejected request for the log, from the bytes that are
// already buffered (RequestHeader, version 1 and later).
func (c *conn) peekClientID() {
	const at = 4 + wire.HeaderMin
	b, _ := c.reader.Peek(min(c.reader.Buffered(), at+2+nameShownMax))
	if len(b) < at+2 {
		return
	}
	if n := int16(binary.BigEndian.Uint16(b[at:])); n > 0 {
		c.shownID.Store(shown(string(b[at+2 : min(len(b), at+2+int(n))])))
	}
}

// nameShownMax is the length in bytes to which client-supplied names are truncated in the log.
const nameShownMax = 64

func shown(name string) *string {
	name = name[:min(len(name), nameShownMax)]
	return &name
}

func shownOr(name *string) string {
	if name == nil {
		return ""
	}
	return *name
}
