package fleetsim

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"cairn/platform/timetest"
)

// latency is the one-way delay between locations. It lets a fault hit a request in flight.
const latency = 20 * time.Millisecond

// location is a local network with one link to all others. While the link is down, connection
// attempts and data wait without an error, as they do in TCP.
type location struct {
	w      *world
	number int

	mu     sync.Mutex    // protects outage
	outage chan struct{} // nil while the link is up; closed when it returns
}

func (w *world) newLocation() *location {
	l := &location{w: w, number: len(w.locations) + 1}
	w.locations = append(w.locations, l)
	return l
}

// addHost returns the IP address of a host. It is a loopback address, so that the commands may
// administer a node that has no users yet.
func (l *location) addHost(number int) string {
	ip := fmt.Sprintf("127.1.%d.%d", l.number, number)
	l.w.routes.Store(ip, l)
	return ip
}

func (l *location) setOnline(online bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if online && l.outage != nil {
		close(l.outage)
		l.outage = nil
	} else if !online && l.outage == nil {
		l.outage = make(chan struct{})
	}
}

func (l *location) currentOutage() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.outage
}

func (l *location) isOnline() bool { return l.currentOutage() == nil }

// dial opens a connection from this location.
func (l *location) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ip, _, _ := net.SplitHostPort(address)
	found, _ := l.w.routes.Load(ip)
	remote, ok := found.(*location)
	if !ok || remote == l {
		return l.w.network.DialContext(ctx, network, address)
	}
	path := route{l, remote}
	if err := path.traverse(ctx); err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	server, err := l.w.network.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	near, far := timetest.Pipe(server)
	go path.relay(far, server)
	go path.relay(server, far)
	return near, nil
}

// route is the path between two locations.
type route [2]*location

// traverse waits for as long as a packet takes.
func (r route) traverse(ctx context.Context) error {
	time.Sleep(latency)
	for _, l := range r {
		if outage := l.currentOutage(); outage != nil {
			select {
			case <-outage:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// relay copies one direction of a connection. Data that an outage has delayed arrives even if its
// sender has given up.
func (r route) relay(from, to net.Conn) {
	defer to.Close()
	for buffer := make([]byte, 16<<10); ; {
		n, readErr := from.Read(buffer)
		r.traverse(context.Background())
		if _, err := to.Write(buffer[:n]); err != nil || readErr != nil {
			return
		}
	}
}
