package link

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"cairn/platform/identity"
	"cairn/platform/listen"
	"cairn/platform/sockio"
)

// incoming is a connection that another node has opened.
type incoming struct {
	conn     net.Conn // the raw connection; used for closing
	talk     net.Conn // used for reads and writes: conn, or TLS on top of conn
	accepted *listen.Conn
	done     chan struct{} // closed when the connection's reader has returned
	// key is the key with which the node authenticated; nil without TLS.
	key *identity.Public
	// joins is true if the other end is a machine that wants to join the cluster and has
	// authenticated with the join secret. It may send only one request.
	joins bool
	// secret is the join secret that the handshake used, if joins is true.
	secret identity.Secret
	// inquiry is Caller.Inquiry.
	inquiry bool
	// These fields are set when the peer's hello (its handshake message) is accepted. Link.mu
	// protects them.
	greeted  bool
	from     uint64
	by       uint64 // the process id from the hello
	ensemble string
	// lastRead is when the last message or heartbeat arrived, measured from the link's creation.
	// lastMessage leaves the heartbeats out, and is 0 before the first message.
	lastRead, lastMessage atomic.Int64

	// Protected by Link.mu. These fields are set when the first message or heartbeat arrives. Only
	// then does this connection count as the peer's current connection for its protocol and kind.
	id      laneID // despite its name, the field id.to holds the sending node's id
	process uint64 // the sending node's process id
	// replaced is true if the same peer process has opened a newer connection. The end of this
	// connection then does not mean that the peer has died.
	replaced bool
}

// take serves an accepted connection until it ends.
func (l *Link) take(g *listen.Conn) {
	in := &incoming{conn: g.Conn, talk: g.Conn, accepted: g, done: make(chan struct{})}
	l.mu.Lock()
	closed := l.closed
	if !closed {
		l.incoming[in.conn] = in
	}
	l.mu.Unlock()
	if !closed {
		defer l.forget(in)
		l.serve(in)
	}
}

func (l *Link) forget(in *incoming) {
	_ = in.conn.Close()
	l.mu.Lock()
	delete(l.incoming, in.conn)
	l.mu.Unlock()
	close(in.done)
}

// serve performs the handshake and then dispatches on the connection's kind.
func (l *Link) serve(in *incoming) {
	_ = in.conn.SetDeadline(time.Now().Add(l.helloMax()))
	logged, err := l.listen(in)
	if err != nil {
		l.refuse(in, err)
		return
	}
	if in.joins {
		l.serveJoining(in)
		return
	}
	c := in.talk
	h, err := readHello(logged)
	if _, rejected := errors.AsType[verdict](err); err != nil && !rejected && !errors.Is(err, errWrongProtocol) {
		// Send no verdict: the peer would take verdictVersion for the response of an older release.
		l.refuse(in, fmt.Errorf("read the handshake: %w", err))
		return
	}
	v := l.admit(in, h, err)
	if v == verdictOK && !in.inquiry && !l.passesFloor(in, h) {
		return
	}
	if _, werr := c.Write([]byte{byte(v)}); err != nil || werr != nil || v != verdictOK {
		if v != verdictOK && v != verdictUnnamed && l.shouldLog(h.from, v) {
			l.deps.Observer.Log.Warn("rejected a connection on the inter-node port", "from", c.RemoteAddr(), "node", h.from, "to", h.to, "reason", cmp.Or[error](err, v))
		}
		if v == verdictSuperseded {
			l.receiveFenceNote(c, h)
		}
		return
	}
	_ = c.SetDeadline(time.Time{})
	switch h.kind {
	case kindStream:
		l.serveStream(c, h)
		return
	case kindRequest:
		l.serveRequest(in, h)
		return
	case kindPipe:
		l.servePipe(in, h)
		return
	}
	handler := l.handlers[h.protocol]
	err = l.serveMessages(in, h, handler)
	if !errors.Is(err, io.EOF) && l.ctx.Err() == nil {
		l.deps.Observer.Log.Debug("connection from another node closed", "node", h.from, "error", err)
	}
	if h.kind == kindUrgent && l.ends(in) {
		handler.Gone(h.from)
	}
}

// refuse logs why a connection ended before it sent its hello (the handshake message). It ignores
// connections that close without sending anything, such as port checks.
func (l *Link) refuse(in *incoming, err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || l.ctx.Err() != nil {
		return
	}
	if l.shouldLog(0, verdictKey) {
		l.deps.Observer.Log.Warn("rejected a connection on the inter-node port", "from", in.conn.RemoteAddr(), "reason", err)
	}
}

const (
	refusalPause = 10 * time.Minute // minimum interval between logs for the same node and reason
	refusalsMax  = 256              // entries in Link.refusals
)

type refusal struct {
	from uint64
	why  verdict
}

// shouldLog rate-limits the logging of rejections, because a rejected node keeps retrying.
func (l *Link) shouldLog(from uint64, why verdict) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if logged, ok := l.refusals[refusal{from, why}]; l.closed || ok && now.Sub(logged) < refusalPause {
		return false
	}
	if len(l.refusals) >= refusalsMax {
		clear(l.refusals)
	}
	l.refusals[refusal{from, why}] = now
	return true
}

// ends reports whether the end of an incoming connection means that the peer is gone. That is the
// case if the connection carried a message or heartbeat, and the peer's process has not replaced it
// with a newer connection.
func (l *Link) ends(in *incoming) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return in.id.to != 0 && !in.replaced
}

// admit validates a connection's hello (the handshake message). If it is a valid hello from a peer,
// the connection from now on counts against the limit for peers instead of the limit for
// unidentified connections.
func (l *Link) admit(in *incoming, h hello, err error) verdict {
	var v verdict
	if errors.As(err, &v) {
		return v
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	in.inquiry = l.isInquiry(in, h)
	if v = l.checkHello(in, h, err); v == verdictOK && !h.isPublic() {
		if !in.accepted.Known() {
			return verdictUnknown
		}
		in.greeted, in.from, in.by, in.ensemble = true, h.from, h.process, h.ensemble
		if in.key != nil && !in.accepted.From.IsLoopback() {
			l.lastHost[h.from], _, _ = net.SplitHostPort(in.conn.RemoteAddr().String()) // keeps the zone of a link-local address
		}
	}
	return v
}

// isPublic reports whether any node may open this kind of connection, even a node that is not a
// peer or belongs to another ensemble. Only requests (Link.Request) of the Raft protocol are
// public, because the ensemble, which handles them, checks membership itself. Requests of the
// Broker protocol are restricted to peers because they can create and delete topics.
func (h hello) isPublic() bool { return h.kind == kindRequest && h.protocol == Raft }

// checkHello decides whether to accept a connection, given its hello (the handshake message). The
// caller holds mu.
func (l *Link) checkHello(in *incoming, h hello, err error) verdict {
	switch {
	case err != nil:
		return verdictVersion
	case h.to != l.cfg.NodeID || h.from == l.cfg.NodeID:
		return verdictWrongNode
	case h.cluster != l.cfg.Cluster:
		return verdictCluster
	case !l.authenticated(in, h.from) && in.key != nil && slices.Contains(l.former, h.ensemble):
		return verdictSuperseded
	case in.inquiry:
		return verdictOK
	case !l.authenticated(in, h.from):
		return verdictKey
	case in.key != nil && l.hasDuplicate(h.from, h.process):
		return verdictDouble
	case h.protocol >= protocols || l.handlers[h.protocol] == nil:
		return verdictProtocol
	case h.isPublic():
		return verdictOK
	case len(l.peers[h.from]) == 0:
		return verdictUnknown
	case h.ensemble == l.ensemble:
		return verdictOK
	case h.ensemble == "" || l.ensemble == "":
		return verdictUnnamed
	}
	return verdictEnsemble
}

// liveMax is used to detect two processes with the same node id. A peer's process counts as alive
// if it has sent data within this time; a live process sends heartbeats much more often. The time
// is short because a restarted node is rejected as a duplicate for as long as its previous process
// counts as alive.
const liveMax = 4 * urgentProbe

// alive reports whether the process behind an urgent connection still runs. A lane that may be quiet
// gets more time in a large cluster, where its probes are rarer.
func (in *incoming) alive(now time.Duration, peers int) bool {
	lastRead, limit := time.Duration(in.lastRead.Load()), liveMax
	if lastRead-time.Duration(in.lastMessage.Load()) >= quietAfter/2 {
		limit = quietInterval(kindUrgent, peers) + liveMax/2
	}
	return lastRead != 0 && now-lastRead < limit
}

// hasDuplicate reports whether a different live process is connected under the same node id. If so,
// one of the two machines has a copy of the other's disk. The caller holds mu.
func (l *Link) hasDuplicate(nodeID, process uint64) bool {
	for _, other := range l.incoming {
		if other.greeted && other.from == nodeID && other.by != process && other.id.kind == kindUrgent &&
			other.alive(time.Since(l.began), len(l.peers)) {
			return true
		}
	}
	return false
}

// supersede makes the given incoming connection the peer's current connection for its protocol and
// kind. It closes the older connections and waits for their reader goroutines, which keeps messages
// in order when the peer reconnects or restarts. It returns false if the peer already uses a newer
// connection, or if the node is no longer a peer.
func (l *Link) supersede(in *incoming, h hello) bool {
	var older []*incoming
	l.mu.Lock()
	id := laneID{h.from, h.protocol, h.kind}
	if len(l.peers[h.from]) == 0 || l.newestSequence[id] > in.accepted.Sequence {
		l.mu.Unlock()
		return false
	}
	l.newestSequence[id] = in.accepted.Sequence
	in.id, in.process = id, h.process
	for _, other := range l.incoming {
		if other.accepted.Sequence < in.accepted.Sequence && other.id == in.id {
			other.replaced = other.process == in.process
			older = append(older, other)
		}
	}
	l.mu.Unlock()
	for _, other := range older {
		_ = other.conn.Close()
		<-other.done
	}
	return true
}

var errSuperseded = errors.New("replaced by a newer connection, or the node is no longer a peer")

func (l *Link) serveMessages(in *incoming, h hello, handler Handler) error {
	c := sockio.Direct(in.talk)
	r := bufio.NewReaderSize(c, 64<<10)
	for first := true; ; first = false {
		_ = c.SetReadDeadline(time.Now().Add(l.extend(idleMax)))
		b, err := readMessage(r, l.cfg.MessageBytesMax)
		if err != nil {
			return err
		}
		if first && !l.supersede(in, h) {
			return errSuperseded
		}
		in.lastRead.Store(int64(time.Since(l.began)))
		if b == nil {
			_ = c.SetWriteDeadline(time.Now().Add(l.extend(idleMax)))
			if _, err := c.Write([]byte{responseProbe}); err != nil {
				return err
			}
			continue
		}
		in.lastMessage.Store(in.lastRead.Load())
		if m, ok := decodeTunneled(b); ok && h.protocol == Raft {
			l.tunnel.receive(h.from, m)
			continue
		}
		handler.Message(h.from, b)
	}
}

// readMessage reads a message, or returns nil for a heartbeat. It allocates as the bytes arrive, so
// a false length cannot force a large allocation.
func readMessage(r io.Reader, bytesMax int) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(length[:])
	if n == 0 {
		return nil, nil
	}
	if uint64(n) > uint64(bytesMax) {
		return nil, fmt.Errorf("message of %d bytes exceeds the limit of %d", n, bytesMax)
	}
	const step = 256 << 10
	b := make([]byte, 0, min(int(n), step))
	for len(b) < int(n) {
		at := len(b)
		b = append(b, make([]byte, min(int(n)-at, step))...)
		if _, err := io.ReadFull(r, b[at:]); err != nil {
			return nil, err
		}
	}
	return b, nil
}
