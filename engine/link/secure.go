package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"cairn/platform/identity"
	"cairn/platform/listen"
	"cairn/platform/sockio"
)

// Keys lists the public key with which each node authenticates.
type Keys struct {
	Of map[uint64]identity.Public `json:"Of"`
	// Only, if true, requires mutual TLS between nodes, and causes plaintext connections to be
	// closed. While it is false, nodes without a key can still connect.
	Only bool `json:"Only"`
	// ByAddress requires mutual TLS too, in a cluster that has no secret with which a new node could
	// authenticate (byaddress.go). It has no effect together with Only.
	ByAddress bool `json:"ByAddress,omitempty"`

	found map[uint64]identity.Public // see Link.noteFound
}

func (k Keys) requireTLS() bool { return k.Only || k.ByAddress }

// holds reports whether key is the listed key of a node, or was found at its address. If no keys
// are known yet, any key is accepted, so that a node that was offline when the cluster introduced
// keys can reconnect and learn them.
func (k Keys) holds(nodeID uint64, key identity.Public) bool {
	if listed, ok := k.Of[nodeID]; ok && listed == key {
		return true
	}
	if found, ok := k.found[nodeID]; ok && found == key {
		return true
	}
	return k.acceptAny()
}

func (k Keys) acceptAny() bool { return len(k.Of) == 0 && !k.requireTLS() }

// plaintextMax is how long existing plaintext connections may stay open once TLS is required. They
// are not closed at once, because a peer whose connection closes concludes that this node has died.
// Normally each is closed sooner, when a TLS connection has replaced it.
const plaintextMax = 30 * time.Second

// SetKeys replaces the list of trusted keys. It closes the connections of nodes whose key has
// changed or was removed.
func (l *Link) SetKeys(k Keys) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	if !k.Only {
		k.found = l.keys.found
	}
	if k.requireTLS() && !l.keys.requireTLS() && l.started {
		time.AfterFunc(plaintextMax, l.closePlaintext)
	}
	l.noteRevoked(k)
	l.keys, l.wrongNode = k, nil
	for c, in := range l.incoming {
		if in.greeted && (in.key != nil && !k.holds(in.from, *in.key) || in.key == nil && l.revoked[in.from]) {
			_ = c.Close()
		}
	}
	l.redial(func(w *lane) bool {
		secure, holds := w.tlsState(k)
		if k.requireTLS() && !secure {
			w.move()
		}
		return secure && !holds || !secure && w.isUp() && l.revoked[w.id.to]
	})
}

// noteRevoked records the nodes whose key the next list removes or replaces while TLS is required.
// Their plaintext connections get no grace period. The caller holds mu.
func (l *Link) noteRevoked(next Keys) {
	if !l.keys.Only || !next.Only {
		l.revoked = nil
		return
	}
	if l.revoked == nil {
		l.revoked = map[uint64]bool{}
	}
	for node, key := range l.keys.Of {
		if !next.holds(node, key) {
			l.revoked[node] = true
		}
	}
}

// closePlaintext closes the plaintext connections that remain after TLS became required.
func (l *Link) closePlaintext() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || !l.keys.requireTLS() {
		return
	}
	for c, in := range l.incoming {
		if in.greeted && in.key == nil {
			_ = c.Close()
		}
	}
	l.redial(func(w *lane) bool {
		secure, _ := w.tlsState(l.keys)
		return !secure && w.isUp()
	})
}

// authenticated reports whether an incoming connection may claim the given node id. The caller
// holds mu.
func (l *Link) authenticated(in *incoming, from uint64) bool {
	if in.key == nil {
		return !l.keys.requireTLS()
	}
	return l.keys.holds(from, *in.key)
}

// tlsState reports whether the connection to the peer uses TLS, and whether the peer's key is still
// listed in k.
func (w *lane) tlsState(k Keys) (secure, holds bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	u, secure := w.conn.(tlsConn)
	return secure, secure && k.holds(w.id.to, u.key)
}

// mayGreet reports whether a machine with this key may complete the TLS handshake. After a recovery
// any machine may, because only its hello shows whether it must be fenced. The same applies to the
// requests of isInquiry. checkHello rejects all other connections of such a machine.
func (l *Link) mayGreet(p identity.Public) bool {
	l.mu.Lock()
	anyKey := len(l.former) > 0 || l.keys.byAddress()
	l.mu.Unlock()
	return anyKey || l.belongs(p)
}

// belongs reports whether p is the key of any node.
func (l *Link) belongs(p identity.Public) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range l.keys.Of { // the keys include those of joining nodes, which are not peers yet
		if key == p {
			return true
		}
	}
	for _, key := range l.keys.found {
		if key == p {
			return true
		}
	}
	return l.keys.acceptAny()
}

func (l *Link) onlyKeys() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.keys.requireTLS() && l.machine != nil
}

// tlsConn is an outgoing TLS connection. Its Close does not send the close_notify alert, because
// that would block if the peer is not reading. The alert is not needed: the messages' length
// prefixes already reveal truncation.
type tlsConn struct {
	*tls.Conn
	key identity.Public // the peer's key
}

func (u tlsConn) Close() error { return u.NetConn().Close() }

// ErrTLSRequired matches the error of a connection or request that has failed after the other node
// had refused plaintext. Only a member of a cluster does that. It checks the node id and the
// cluster's name first, so a machine that is still bootstrapping does not cause this error.
var ErrTLSRequired = errors.New("the other node requires TLS")

// afterPlaintext makes an error match ErrTLSRequired, and keeps its text.
type afterPlaintext struct{ error }

func (e afterPlaintext) Unwrap() []error { return []error{e.error, ErrTLSRequired} }

// target is a node and an address at which it was dialed.
type target struct {
	nodeID  uint64
	address string
}

const (
	// wrongNodePause is how long to avoid dialing an address after a machine other than the
	// expected node (one with a different key) responded there. That machine rate-limits
	// handshakes, and it may be another peer. Repeated attempts could use up its limit, and so
	// block this node's legitimate connections to it.
	wrongNodePause = 5 * time.Second
	wrongNodeMax   = 1024 // entries in Link.wrongNode
)

// noteWrongNode records that a machine with the wrong key has responded at the target's address.
func (l *Link) noteWrongNode(at target) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.wrongNode == nil || len(l.wrongNode) >= wrongNodeMax {
		l.wrongNode = map[target]time.Time{}
	}
	l.wrongNode[at] = time.Now()
}

// isWrongNode reports whether a machine with the wrong key has recently responded at the target's
// address.
func (l *Link) isWrongNode(at target) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	responded, ok := l.wrongNode[at]
	return ok && time.Since(responded) < wrongNodePause
}

// startTLS performs the client's TLS handshake on c, and verifies the node's key.
func (l *Link) startTLS(c net.Conn, at target) (net.Conn, error) {
	t := tls.Client(sockio.NewRecords(sockio.Direct(c)), l.machine.To(func(p identity.Public) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.keys.holds(at.nodeID, p) || l.trustsAddress(at)
	}))
	if err := t.Handshake(); err != nil {
		if errors.Is(err, identity.ErrOther) {
			l.noteWrongNode(at)
		}
		return nil, fmt.Errorf("TLS: %w", l.noteRejection(at.nodeID, err))
	}
	key, err := identity.Shown(t)
	if err == nil {
		l.noteFound(at, key)
	}
	return tlsConn{t, key}, err
}

// noteRejection checks whether err means that the given node has rejected this machine's key, and
// remembers the result for KeyRejected. It returns err, with an explanation added in case of a
// rejection.
func (l *Link) noteRejection(to uint64, err error) error {
	cause := remoteAlert(err)
	v, responded := errors.AsType[verdict](err)
	if v == verdictKey || v == verdictSuperseded {
		cause = v
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if v == verdictSuperseded {
		l.supersededBy = to
	}
	if cause != nil {
		l.rejectedBy[to] = true
		return fmt.Errorf("the other node rejected this machine's key: that node is still bootstrapping, or this node was removed, was evicted, or has reconnected too often: %w", cause)
	}
	if err == nil || responded {
		delete(l.rejectedBy, to)
	}
	return err
}

// supersedes reports whether a node has responded with ErrSuperseded on any connection. A request
// could not find that out by itself, because the redials use up the node's allowance of handshakes.
func (l *Link) supersedes(node uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return node != 0 && l.supersededBy == node
}

// KeyRejected reports whether all peers reject this machine's key.
func (l *Link) KeyRejected() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for to := range l.peers {
		if !l.rejectedBy[to] {
			return false
		}
	}
	return len(l.peers) > 0
}

// doubledMax is how long a peer's report stays valid that another machine is using this node's key.
// The peer repeats the report whenever this node redials, which happens more often than doubledMax.
// So the report stays valid for as long as the duplicate exists.
const doubledMax = 2 * time.Second

// Doubled reports whether another machine with a copy of this machine's disk is connected to the
// cluster in its place. That is the case if some peer has reported another machine with the same
// key, and no peer accepts this machine.
func (l *Link) Doubled() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	doubled := false
	for _, at := range l.doubledBy {
		doubled = doubled || time.Since(at) < doubledMax
	}
	for _, w := range l.lanes {
		doubled = doubled && !w.isUp()
	}
	return doubled
}

// remoteAlert returns the TLS alert that the other end sent, or nil if err has another cause. An
// alert carries only a code.
func remoteAlert(err error) error {
	if at := (*net.OpError)(nil); errors.As(err, &at) && at.Op == "remote error" {
		return at.Err
	}
	return nil
}

// listen reads the first byte of an incoming connection to tell TLS from plaintext. For TLS, it
// performs the TLS handshake, which authenticates the other end. It returns the reader from which
// to read the other node's first message, the hello.
func (l *Link) listen(in *incoming) (io.Reader, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(in.conn, first); err != nil {
		return nil, err
	}
	whole := listen.Unread(sockio.Direct(in.conn), first[0])
	if first[0] != listen.TLSFirst || l.machine == nil {
		return whole, nil
	}
	if !l.mayBegin(in.accepted.From) {
		return nil, errTooMany
	}
	t := tls.Server(sockio.NewRecords(whole), l.machine.In(func() (s identity.Secret, ok bool) {
		in.secret, ok = l.secret()
		return in.secret, ok
	}))
	ctx, cancel := context.WithTimeout(l.ctx, l.helloMax())
	defer cancel()
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	in.talk, in.joins = t, identity.Joins(t)
	if !in.joins {
		key, err := identity.Shown(t)
		in.key = &key
		if err != nil || !l.belongs(key) {
			return t, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.attempts.exempt(in.accepted.From)
	return t, nil
}

var errTooMany = errors.New("too many TLS handshakes, from this address or in total")

func (l *Link) mayBegin(from netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.attempts.take(from, time.Since(l.began))
}
