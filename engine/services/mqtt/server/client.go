package server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"cairn/engine/services/mqtt/hub"
	"cairn/engine/services/mqtt/packet"
)

const (
	// connectBytesMax has space for a will of the largest size.
	connectBytesMax = 80 << 10
	connectTimeout  = 10 * time.Second
	// closeTimeout is how long the last packets of a connection may take.
	closeTimeout = 2 * time.Second
	// lingerTime is how long the rest of an oversized packet is discarded. Closing a socket with unread
	// data resets the connection, and the client would not get the reason.
	lingerTime = 500 * time.Millisecond
	// takeoverWait is how long a client's previous connection has to end by itself.
	takeoverWait = 100 * time.Millisecond
	// probeIdle is when a connection without a keep-alive gets its first TCP probe. It is Linux's default.
	probeIdle = 2 * time.Hour
)

// errControlWill closes the connection without CONNACK, as in Mosquitto. A bridge would pass such a
// will on as a command to the other server.
var errControlWill = errors.New("the will's topic begins with $CONTROL/")

// Conn is a client's stream of MQTT bytes. Close must unblock Read and Write.
type Conn struct {
	net.Conn
	// Transport is "tcp", "tls", "ws" or "wss".
	Transport string
	// NetworkRule is Identity.NetworkRule.
	NetworkRule bool
	// Login is called once, after a valid CONNECT. The client is told ErrCredentials, ErrQuota or
	// ErrUnavailable, and otherwise that it is not authorized.
	Login func(Credentials) (user string, userID int64, err error)
	// Invalid is called instead of Login if the client does not begin with a valid CONNECT.
	Invalid func(error)
}

// Credentials are those of a CONNECT.
type Credentials struct {
	ClientID, User, Password string
	HasUser, HasPassword     bool
}

// client is a connection on the node that accepted it.
type client struct {
	reader     reader
	outbox     outbox
	ahead      readAhead
	valve      valve
	route      *route
	id         uint64
	clientID   string
	version    packet.Version
	silenceMax time.Duration
	unreported int // written bytes; the outbox's goroutine owns it

	responded, lingering atomic.Bool
	flushed              chan struct{}
	closing              atomic.Pointer[time.Timer]
}

// Serve serves a connection until it ends, and closes it.
func (s *Server) Serve(conn Conn) {
	defer conn.Conn.Close()
	if c := s.acceptOnOwnStack(conn); c != nil {
		s.connections.Add(1)
		defer s.connections.Add(-1)
		c.leave(c.reader.forward(c.route.ctx, c.silenceMax, c.input))
		s.clients.CompareAndDelete(c.clientID, c)
	}
}

// acceptOnOwnStack calls accept on another goroutine. A login needs more stack than an open connection
// does, and the connection's goroutine would keep that stack.
func (s *Server) acceptOnOwnStack(conn Conn) *client {
	accepted := make(chan *client, 1)
	go func() { accepted <- s.accept(&conn) }()
	return <-accepted
}

// accept opens the connection on the hub, or refuses it and returns nil.
func (s *Server) accept(conn *Conn) *client {
	c := &client{reader: reader{conn: conn.Conn, buffers: s.buffers}, flushed: make(chan struct{})}
	hello := &hub.Hello{Node: s.deps.NodeID}
	var err error
	if hello.Connect, err = c.readConnect(); err != nil {
		conn.Invalid(err)
	} else if err = s.login(conn, hello); err == nil {
		c.route, err = s.awaitRoute(context.Background())
	}
	if err != nil {
		c.refuse(reasonOf(err))
		return nil
	}
	c.clientID = hello.Connect.ClientID
	c.reader.bytesMax = s.packetBytesMax()
	hello.PacketBytes = c.reader.bytesMax
	s.awaitPrevious(c)
	keepAlive := hello.Connect.KeepAlive
	if hello.AssignedKeepAlive { // some clients ignore that, such as Paho for Python up to 2.1.0
		keepAlive = hello.OwnKeepAlive
	}
	c.silenceMax = time.Duration(keepAlive) * time.Second * 3 / 2
	setProbes(conn.Conn, keepAlive == 0)
	c.reader.pings.respond = c.respondToPings
	c.outbox.conn, c.outbox.written, c.outbox.ended = conn.Conn, c.written, c.ended
	c.id = c.route.add(c)
	c.route.send(frame{kind: frameOpen, id: c.id, hello: hello})
	return c
}

// setProbes replaces Go's TCP probes, which close a device whose radio is off after 150 s. Only a
// connection without a keep-alive needs any.
func setProbes(conn net.Conn, enable bool) {
	for {
		switch c := conn.(type) {
		case *net.TCPConn:
			_ = c.SetKeepAliveConfig(net.KeepAliveConfig{Enable: enable, Idle: probeIdle}) // fails only if it is closed
			return
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return
		}
	}
}

// readConnect also sets the version in which to respond, unless the client gets no response.
func (c *client) readConnect() (p packet.Connect, _ error) {
	c.reader.conn.SetReadDeadline(time.Now().Add(connectTimeout))
	f, err := c.reader.first(connectBytesMax)
	if err != nil && err != packet.TooLarge {
		return p, err
	}
	p, invalid := packet.ParseConnect(f)
	if err = cmp.Or(err, invalid); err == nil && p.Will != nil && strings.HasPrefix(p.Will.Topic, "$CONTROL/") {
		return p, errControlWill
	}
	c.version = p.Version
	return p, err
}

func (c *client) refuse(reason packet.Reason) {
	refusal := packet.AppendConnack(nil, c.version, packet.Connack{Reason: reason})
	if c.version == 0 || refusal == nil {
		return
	}
	c.reader.conn.SetWriteDeadline(time.Now().Add(closeTimeout))
	if _, err := c.reader.conn.Write(refusal); err == nil && reason == packet.TooLarge {
		c.linger()
	}
}

func (c *client) linger() {
	c.reader.conn.SetReadDeadline(time.Now().Add(lingerTime))
	_, _ = io.Copy(io.Discard, c.reader.conn) // until the deadline, or the client closes
}

// awaitPrevious keeps a quick reconnection from overtaking the client's last messages and DISCONNECT,
// which another goroutine may still have to read.
func (s *Server) awaitPrevious(c *client) {
	if previous, found := s.clients.Swap(c.clientID, c); found {
		select {
		case <-previous.(*client).flushed:
		case <-time.After(takeoverWait):
		}
	}
}

// login completes hello, and removes its credentials.
func (s *Server) login(conn *Conn, hello *hub.Hello) error {
	p := &hello.Connect
	if hello.AssignedID = p.ClientID == ""; hello.AssignedID {
		p.ClientID = newClientID()
	}
	most := max(cmp.Or(s.options.KeepAliveMax, time.Minute)/time.Second, 1)
	if p.Version == packet.V5 && most < math.MaxUint16 && (p.KeepAlive == 0 || p.KeepAlive > uint16(most)) {
		hello.OwnKeepAlive, p.KeepAlive, hello.AssignedKeepAlive = p.KeepAlive, uint16(most), true
	}
	user, userID, err := conn.Login(Credentials{p.ClientID, p.User, p.Password, p.HasUser, p.HasPassword})
	p.User, p.Password = "", ""
	hello.Who = Identity{
		User: user, UserID: userID, ClientID: p.ClientID, Address: conn.RemoteAddr().String(), Transport: conn.Transport, NetworkRule: conn.NetworkRule,
	}
	return err
}

// newClientID returns a random ID of the form that Mosquitto assigns.
func newClientID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return fmt.Sprintf("auto-%X-%X-%X-%X-%X", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func reasonOf(err error) packet.Reason {
	switch reason, ok := errors.AsType[packet.Reason](err); {
	case ok:
		return reason
	case errors.Is(err, ErrCredentials):
		return packet.BadCredentials
	case errors.Is(err, ErrQuota):
		return packet.QuotaExceeded
	case errors.Is(err, ErrUnavailable), errors.Is(err, ErrDisabled):
		return packet.Unavailable
	}
	return packet.NotAuthorized
}

// leave tells the hub why the input has ended, and waits for the remaining output.
func (c *client) leave(err error) {
	reason, _ := errors.AsType[packet.Reason](err)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		reason = packet.KeepAliveTimeout
	} else if errors.Is(err, net.ErrClosed) {
		reason = packet.Unavailable
	}
	c.ahead.sending.Wait()
	c.lingering.Store(reason == packet.TooLarge)
	c.route.send(frame{kind: frameClose, id: c.id, n: int(reason)})
	if reason == packet.TooLarge {
		c.linger()
	}
	c.closeSoon()
	<-c.flushed
	c.closing.Load().Stop()
	c.reader.pings.stop()
	c.route.remove(c.id)
}

func (c *client) receive(data []byte) {
	c.responded.Store(true)
	c.reader.pings.pass(data, &c.outbox)
}

// respondToPings returns false before the CONNACK, which must be the first packet.
func (c *client) respondToPings(n int) bool {
	responded := c.responded.Load()
	if responded {
		c.outbox.write(bytes.Repeat([]byte(pingResponse), n))
	}
	return responded
}

func (c *client) finish(reason packet.Reason) {
	var last []byte
	switch {
	case !reason.Failed():
	case c.responded.Load():
		last = packet.AppendDisconnect(nil, c.version, packet.Busy) // DISCONNECT has no code Unavailable
	default:
		last = packet.AppendConnack(nil, c.version, packet.Connack{Reason: reason})
	}
	c.outbox.seal(last)
	c.valve.set(false)
	c.closeSoon()
}

func (c *client) written(n int) {
	if c.unreported += n; c.unreported >= hub.ReportBytes {
		// A full link must not delay the responses to pings. The hub's credit bounds the goroutines.
		if f := (frame{kind: frameWritten, id: c.id, n: c.unreported}); !c.route.sendWithin(f, pingDelay) {
			go c.route.send(f)
		}
		c.unreported = 0
	}
}

// ended leaves the input open if it can, for the same reason as lingerTime.
func (c *client) ended(err error) {
	switch half, ok := c.outbox.conn.(interface{ CloseWrite() error }); {
	case err != nil:
		c.closeSoon() // the client may have sent messages and DISCONNECT before it closed its socket
	case ok && half.CloseWrite() == nil:
	case !c.lingering.Load():
		c.outbox.conn.Close()
	}
	close(c.flushed)
}

// closeSoon ends the connection even if the client does not read, or the hub does not respond.
func (c *client) closeSoon() {
	if c.closing.Load() != nil {
		return
	}
	timer := time.AfterFunc(closeTimeout, func() {
		c.outbox.seal(nil)
		c.outbox.conn.Close()
	})
	if !c.closing.CompareAndSwap(nil, timer) {
		timer.Stop()
	}
}
