package link

import (
	"fmt"
	"net"
)

// Open opens a dedicated connection to the handler of protocol p on another node. It can block for
// a second or two, so call it on a separate goroutine. The caller owns the connection and must
// close it. The link sends no heartbeats on the connection and does not report when it ends.
func (l *Link) Open(p Protocol, to uint64) (net.Conn, error) {
	c, err := l.dialDedicated(laneID{to, p, kindPipe})
	if err != nil {
		return nil, fmt.Errorf("open a connection to node %d: %w", to, err)
	}
	return c, nil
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
