package sim

import (
	"net"
	"net/netip"
	"strings"
)

// The ports of a node's doors.
const (
	zookeeperPort = 2181
	kafkaPort     = 9092
)

// backlogMax is how many connections wait to be accepted.
const backlogMax = 128

// listener is a listener in the world.
type listener struct {
	address netip.AddrPort
	backlog chan *pipe
	closed  chan struct{}
}

// listen is the process's Deps.Listen.
func (p *process) listen(_, address string) (net.Listener, error) {
	if strings.HasPrefix(address, ":") {
		address = nodeAddress(p.nodeID.id).Addr().String() + address
	}
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	d := &listener{address: at, backlog: make(chan *pipe, backlogMax), closed: make(chan struct{})}
	p.listeners[int(at.Port())] = d
	return d, nil
}

// connect puts a connection before the door.
func (d *listener) connect(p *pipe) error {
	select {
	case <-d.closed:
		return errRefused
	default:
	}
	p.local = d.address
	select {
	case d.backlog <- p:
		return nil
	default:
		return errRefused
	}
}

// Accept implements net.Listener.
func (d *listener) Accept() (net.Conn, error) {
	select {
	case <-d.closed:
		return nil, net.ErrClosed
	default:
	}
	select {
	case p := <-d.backlog:
		return p, nil
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (d *listener) Close() error {
	select {
	case <-d.closed:
	default:
		close(d.closed)
	}
	return nil
}

// Addr implements net.Listener.
func (d *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(d.address) }
