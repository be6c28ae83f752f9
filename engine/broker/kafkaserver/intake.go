package kafkaserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Handlers need working memory in proportion to the size of a request. For example, a partition
// takes 16 bytes in a Fetch request but about 250 bytes in the handler. So a request longer than
// workFree bytes, unless it is a Produce request, also reserves workFactor times its length from
// the server's memory budget.
const (
	workFactor = 16
	workFree   = 64 << 10
)

// readRequest reads, validates and decodes a frame, and appends the request to the queue.
func (c *conn) readRequest(a *api, route wire.Header, length int) (*request, error) {
	s := c.server
	stateMin := stateBytes(a, nil)
	cost := int64(wire.FrameCost(length)) + stateMin
	if !a.records && length > workFree {
		cost += workFactor * int64(length)
	}
	waited, ok := s.budget.take(cost, c.ctx.Done())
	if !ok {
		return nil, errors.New("not enough memory for the request")
	}
	frame := s.frames.Get(length)
	giveUp := func(err error) (*request, error) {
		s.frames.Put(frame)
		s.budget.give(cost)
		return nil, err
	}
	c.expect(length)
	if _, err := c.reader.Discard(4); err != nil {
		return giveUp(err)
	}
	if err := frame.Fill(c.reader); err != nil {
		return giveUp(fmt.Errorf("read %s request of %d bytes: %w", a.name, length, err))
	}
	body, decoded, r, err := c.parse(a, frame)
	if err != nil {
		return giveUp(err)
	}
	longer, ok := c.takeDecoded(decoded)
	if !ok {
		return giveUp(fmt.Errorf("%w: not enough memory to decode the %s request, which needs %d bytes", errRefused, a.name, decoded))
	}
	cost += decoded
	if err := decode(a, r.body, body); err != nil {
		return giveUp(fmt.Errorf("decode %s version %d: %w", a.name, route.Version, err))
	}
	r.stateCost = stateBytes(a, r.body)
	if r.stateCost > stateMin {
		s.budget.force(r.stateCost - stateMin)
	}
	r.frame = frame
	r.cost = cost - stateMin
	r.arrived = s.deps.Clock.Now().Mono
	r.queueCost = r.cost + r.stateCost
	r.moments.waited = waited + longer
	c.mu.Lock()
	c.queue = append(c.queue, r)
	c.bytes += r.queueCost
	if len(c.queue) > 1 {
		c.readerSize = readerBytes
	}
	c.mu.Unlock()
	return r, nil
}

// expect sets the read deadline for a frame of the given length, unless the frame is already
// buffered.
func (c *conn) expect(length int) {
	if c.reader.Buffered() < 4+length {
		c.input.inFrame, c.input.received = true, 0
		slow := time.Duration(length/c.server.limits.FrameRateMin) * time.Second
		_ = c.net.SetReadDeadline(time.Now().Add(c.server.limits.FrameTimeout + slow))
	}
}

// frameReader extends the deadline of a frame that keeps arriving, so that a slow link can carry a
// large record. The deadline protects the memory budget, so it stands if a request waits for memory.
type frameReader struct {
	conn     *conn
	from     io.Reader
	inFrame  bool
	received int // since the deadline was set
}

func (p *frameReader) Read(b []byte) (int, error) {
	const progressMin = 4 << 10
	for c := p.conn; ; p.received = 0 {
		n, err := p.from.Read(b)
		p.received += n
		if n > 0 || !p.inFrame || p.received < progressMin || !errors.Is(err, os.ErrDeadlineExceeded) || !c.server.budget.uncontended() {
			return n, err
		}
		c.setReadDeadline(time.Now().Add(c.server.limits.FrameTimeout))
	}
}

// parse splits a frame into header and body, and creates the request without decoding the body. It
// validates the body's length fields (wire.Prescan), and returns in decoded the memory that
// decoding will need.
func (c *conn) parse(a *api, frame *wire.Frame) (body []byte, decoded int64, r *request, err error) {
	route := wire.ParseRoute(frame.B)
	h, body, err := wire.ParseHeader(frame.B, a.schema.Flexible(route.Version))
	if err != nil {
		return nil, 0, nil, err
	}
	decoded, err = wire.Prescan(a.schema, h.Version, body, a.borrows)
	if err != nil {
		return nil, 0, nil, err
	}
	r = &request{conn: c, api: a, version: h.Version, correlation: h.Correlation, body: a.new(), inline: true}
	c.identify(h.ClientID)
	r.clientID = c.clientID
	r.privileges = c.privileges
	r.body.SetVersion(h.Version)
	return body, decoded, r, nil
}

// decodeWait is how long a request waits for the memory needed to decode it. The request keeps its
// frame's memory while it waits, so waiting requests could deadlock. After this timeout, the
// request is rejected and its frame is released.
const decodeWait = 5 * time.Second

// decodedFree is the largest decoded request size, in bytes, that is charged to the memory budget
// without waiting. Waiting for so little would be pointless, because handlers allocate more than
// that anyway.
const decodedFree = 64 << 10

func (c *conn) takeDecoded(n int64) (waited time.Duration, ok bool) {
	if n <= decodedFree {
		c.server.budget.force(n)
		return 0, true
	}
	ctx, cancel := context.WithTimeout(c.ctx, decodeWait)
	defer cancel()
	return c.server.budget.takeMore(n, ctx.Done())
}

func decode(a *api, req kmsg.Request, body []byte) error {
	if a.borrows {
		return req.(kmsg.UnsafeReadFrom).UnsafeReadFrom(body)
	}
	return req.ReadFrom(body)
}

// unknownApiVersions handles an ApiVersions request whose version is too new. It skips the body,
// and responds at version 0 with UNSUPPORTED_VERSION and the supported versions, which every client
// can parse (KIP-511, RequestContext.java).
func (c *conn) unknownApiVersions(a *api, route wire.Header, length int) error {
	if err := c.waitForBudget(a, 0); err != nil {
		return err
	}
	c.expect(length)
	if _, err := c.reader.Discard(4 + length); err != nil {
		return err
	}
	route.Version = 0
	c.respondToUnread(a, route, c.server.apiVersions(kerr.UnsupportedVersion.Code))
	return nil
}

// respondToUnread queues the response to a request whose body was skipped, after the responses to
// earlier requests.
func (c *conn) respondToUnread(a *api, route wire.Header, resp kmsg.Response) {
	r := &request{conn: c, api: a, version: route.Version, correlation: route.Correlation, inline: true, arrived: c.server.deps.Clock.Now().Mono}
	c.mu.Lock()
	c.queue = append(c.queue, r)
	c.mu.Unlock()
	r.respond(resp)
	c.mu.Lock()
	r.inline = false
	c.mu.Unlock()
	c.send()
}
