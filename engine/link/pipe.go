package link

import (
	"fmt"
	"net"

	"cairn/platform/listen"
)

// Open opens a dedicated connection to the handler of protocol p on another node. It can block for
// a second or two, so call it on a separate goroutine. The caller owns the connection and must
// close it. The link sends no heartbeats on the connection, but resets it once the node has been
// unreachable for idleMax.
func (l *Link) Open(p Protocol, to uint64) (net.Conn, error) {
	c, err := l.dialDedicated(laneID{to, p, kindPipe})
	if err != nil {
		return nil, fmt.Errorf("open a connection to node %d: %w", to, err)
	}
	if p == Broker || p == Probe { // these have short timeouts, and use the socket directly
		return c, nil
	}
	opened := &pipe{c, l, to}
	l.pipes.Store(opened, nil)
	return opened, nil
}

// pipe is an outgoing connection of Open.
type pipe struct {
	net.Conn
	l  *Link
	to uint64
}

// NetConn returns the wrapped connection.
func (p *pipe) NetConn() net.Conn { return p.Conn }

// Close implements net.Conn.
func (p *pipe) Close() error {
	p.l.pipes.Delete(p)
	return p.Conn.Close()
}

// AbortPipes resets the pipes to an unreachable node. A service would otherwise wait out its own
// timeout, long after another node has taken over. The link calls it if the node is silent, and
// package linkguard for the faults that heartbeats miss. It does not block.
func (l *Link) AbortPipes(to uint64) {
	for key := range l.pipes.Range {
		if p := key.(*pipe); p.to == to {
			l.pipes.Delete(p)
			listen.Abort(p.Conn)
		}
	}
}

// servePipe passes a connection to its handler and waits for the handler to return. The connection
// is closed early if the link closes or the node stops being a peer.
func (l *Link) servePipe(in *incoming, h hello) {
	l.mu.Lock()
	peer := len(l.peers[h.from]) > 0
	in.id = laneID{h.from, h.protocol, h.kind}
	l.mu.Unlock()
	if peer {
		l.handlers[h.protocol].Pipe(h.from, in.talk)
	}
}
