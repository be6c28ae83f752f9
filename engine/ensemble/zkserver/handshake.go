package zkserver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/engine/ensemble/znode"
)

// errWordServed is the reason for closing a connection after the response to a four-letter word.
var errWordServed = errors.New("four-letter word served")

// handshake handles the first message of a connection, which is a four-letter word or a
// ConnectRequest. It returns true if the connection now has a session and its ConnectResponse is
// queued.
func (c *conn) handshake() (bool, error) {
	if _, err := io.ReadFull(c.in, c.header[:]); err != nil {
		return false, c.handshakeError(err)
	}
	if name, ok := zkadmin.Word(c.header); ok {
		return false, c.serveWord(name)
	}
	length := int32(binary.BigEndian.Uint32(c.header[:]))
	if err := jute.CheckFrame(length, min(handshakeBytesMax, c.s.cfg.Limits.FrameBytesMax)); err != nil {
		return false, err
	}
	frame, err := readFrame(c.in, make([]byte, 0, length), int(length))
	if err != nil {
		return false, c.handshakeError(err)
	}
	c.s.stats.received.Add(1)
	c.mu.Lock()
	c.tally.received++
	c.mu.Unlock()
	var q jute.ConnectRequest
	r := jute.NewReader(frame)
	q.Read(r)
	if r.Err() != nil {
		return false, fmt.Errorf("connect request: %w", r.Err())
	}
	return c.connect(&q)
}

func (c *conn) handshakeError(err error) error {
	if errors.Is(err, io.EOF) {
		return errClientLeft
	}
	return fmt.Errorf("handshake: %w", err)
}

// serveWord responds to a four-letter word and waits for the client to close first.
func (c *conn) serveWord(name string) error {
	if !c.wordAllowed(name) {
		return c.refuseWord(name)
	}
	argument := make([]byte, c.s.admin.WordArgument(name))
	if _, err := io.ReadFull(c.in, argument); err != nil {
		return c.handshakeError(err)
	}
	c.s.stats.received.Add(1)
	c.mu.Lock()
	c.tally.received++
	c.paused = true // no further request will be read
	c.mu.Unlock()
	if _, err := io.WriteString(c.nc, c.s.admin.Respond(name, argument)); err != nil {
		return fmt.Errorf("respond to %s: %w", name, err)
	}
	c.linger()
	return errWordServed
}

// connect creates or resumes a session (ZooKeeperServer.processConnectRequest).
func (c *conn) connect(q *jute.ConnectRequest) (bool, error) {
	if !c.s.token(q.SessionID != 0) {
		c.s.stats.rejected.Inc()
		return false, errNoToken
	}
	c.s.stats.connectRequests.Inc()
	c.oldForm = !q.HasReadOnly
	var zxid int64
	look := func(t *znode.Tree, _ *ensemble.Watches) { zxid = t.Zxid() }
	err := c.s.deps.Ensemble.View(look)
	if errors.Is(err, ensemble.ErrNoQuorum) && c.s.deps.Ensemble.ReadOnly() {
		if !q.ReadOnly {
			return false, errWantsWrites
		}
		c.readOnly = true
		err = c.view(look)
	}
	if err == nil {
		err = c.checkPolicyOnConnect()
	}
	if err != nil {
		return false, err
	}
	if q.LastZxidSeen > zxid && q.SessionID != 0 && !c.readOnly {
		if recent, ok := c.catchUp(); ok {
			zxid = recent
			if q.LastZxidSeen > zxid {
				return false, errors.Join(fmt.Errorf("session %s belongs to an earlier cluster whose data was replaced: the client has seen zxid 0x%x, but the latest is 0x%x",
					sessionName(q.SessionID), uint64(q.LastZxidSeen), uint64(zxid)), c.rejectSession())
			}
		}
	}
	if q.LastZxidSeen > zxid {
		return false, fmt.Errorf("refusing session %s: the client has seen zxid 0x%x, our last zxid is 0x%x, client must try another server",
			sessionName(q.SessionID), uint64(q.LastZxidSeen), uint64(zxid))
	}
	if c.readOnly {
		err = c.s.deps.Ensemble.ConnectReadOnly(q.SessionID, q.Passwd, q.TimeoutMs, c, c.queueConnectResponse)
	} else {
		err = c.open(q)
	}
	if err == nil {
		return true, nil
	}
	if errors.Is(err, ensemble.ErrSessionExpired) {
		if sendErr := c.rejectSession(); sendErr != nil {
			return false, sendErr
		}
		return false, fmt.Errorf("invalid session %s, probably expired: %w", sessionName(q.SessionID), err)
	}
	return false, err
}

// catchUpMax is how long the server tries to catch up with a client that has seen a later zxid.
const catchUpMax = time.Second

// catchUp waits until this server has applied all committed entries, and returns the resulting
// zxid. ok is false if that fails or takes longer than catchUpMax.
//
// A client that has seen a zxid beyond the result must have seen it before the ensemble's data was
// reset, for example by a disk replacement. ZooKeeper would reject that client forever. The caller
// reports the session as expired instead, so that the client starts a new session.
func (c *conn) catchUp() (zxid int64, ok bool) {
	recent := make(chan error, 1)
	c.s.deps.Ensemble.ReadIndex(func(_ uint64, err error) { recent <- err })
	late := time.NewTimer(catchUpMax)
	defer late.Stop()
	select {
	case err := <-recent:
		if err == nil {
			err = c.s.deps.Ensemble.View(func(t *znode.Tree, _ *ensemble.Watches) { zxid = t.Zxid() })
		}
		return zxid, err == nil
	case <-late.C:
		return 0, false
	}
}

// errWantsWrites is the reason for closing a connection if this server is in read-only mode and the
// client does not accept a read-only server.
var errWantsWrites = errors.New("refusing session request for not-read-only client: this node has no quorum")

// open asks the ensemble to create or resume a session, and waits for the result.
func (c *conn) open(q *jute.ConnectRequest) error {
	// The callback below runs on the ensemble's goroutine, which may queue watch events for the
	// session right afterwards. The callback therefore queues the ConnectResponse itself, so that
	// the response precedes every event.
	granted := make(chan error, 1)
	done := func(g ensemble.Grant, err error) {
		if err == nil {
			c.queueConnectResponse(g)
		}
		granted <- err
	}
	switch {
	case q.SessionID == 0 && c.enforced():
		c.unauthenticated = true
		c.s.deps.Ensemble.OpenLocal(q.TimeoutMs, c, done)
	case c.delegated:
		c.s.deps.Ensemble.OpenLocal(q.TimeoutMs, c, done)
	case q.SessionID == 0:
		c.s.deps.Ensemble.CreateSession(q.TimeoutMs, c, done)
	default:
		c.s.stats.revalidated.Inc()
		c.s.deps.Ensemble.Reattach(q.SessionID, q.Passwd, q.TimeoutMs, c, done)
	}
	return <-granted
}

// queueConnectResponse stores the session that the ensemble has created or resumed for this
// connection, and queues the ConnectResponse. It usually runs under the ensemble's lock.
func (c *conn) queueConnectResponse(g ensemble.Grant) {
	timeout := time.Duration(g.TimeoutMs) * time.Millisecond
	c.session.Store(g.Session)
	c.local.Store(g.Local)
	c.timeout.Store(int64(timeout))
	c.mu.Lock()
	defer c.mu.Unlock()
	p := jute.ConnectResponse{TimeoutMs: g.TimeoutMs, SessionID: g.Session, Passwd: g.Password[:], HasReadOnly: !c.oldForm, ReadOnly: c.readOnly}
	before := len(c.out)
	var start int
	c.out, start = jute.AppendFrame(c.out)
	c.out = p.Append(c.out)
	jute.EndFrame(c.out, start)
	c.queued(len(c.out) - before)
	c.tally.sent++
	c.s.stats.sent.Add(1)
	if !c.dead { // replace the handshake deadline before the writer starts
		_ = c.nc.SetDeadline(time.Now().Add(timeout + c.s.cfg.TickTime)) // if this fails, so will the next read
	}
}

// rejectSession tells a client that its session has expired, by sending a zeroed ConnectResponse.
// The connection is then closed.
func (c *conn) rejectSession() error {
	p := jute.ConnectResponse{Passwd: make([]byte, 16), HasReadOnly: !c.oldForm, ReadOnly: c.readOnly}
	b, start := jute.AppendFrame(nil)
	b = p.Append(b)
	jute.EndFrame(b, start)
	if _, err := c.nc.Write(b); err != nil {
		return fmt.Errorf("tell the client that its session has expired: %w", err)
	}
	c.s.stats.sent.Add(1)
	c.linger()
	return nil
}
