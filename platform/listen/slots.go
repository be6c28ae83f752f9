package listen

import (
	"container/list"
	"net/netip"
	"sync"
	"time"

	"cairn/platform/descriptors"
)

// Slots counts a server's connections and enforces the connection limits. The zero value has no
// limits.
type Slots struct {
	// Max is the maximum number of connections, and PerAddressMax the maximum from one remote
	// address. Zero means unlimited.
	Max, PerAddressMax int
	// UnauthenticatedMax, if positive, is a separate limit for unauthenticated connections. When it
	// is exceeded, the oldest unauthenticated connection is closed. With this limit set, a
	// connection counts against Max only after Conn.Known has marked it as authenticated. Logins
	// that wait for Config.Logins are exempt, and each listener may have as many again in progress.
	// A low limit on open files lowers this limit.
	UnauthenticatedMax int

	// mu protects the fields below. The only external call made while it is held is the Close of an
	// evicted connection.
	mu              sync.Mutex
	authenticated   int
	unauthenticated list.List // unauthenticated *Conn, oldest first
	protected       int       // unauthenticated connections that are not in that list
	evicted         int       // since that list was last at most half full
	accepted        uint64
	byAddress       map[netip.Addr]int
}

// Reason names the limit that caused a connection to be refused.
type Reason string

// The limits that can refuse a connection.
const (
	Full        Reason = "connections"
	FullAddress Reason = "connections from one address"
)

// Open returns the number of open connections.
func (p *Slots) Open() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.authenticated + p.protected + p.unauthenticated.Len()
}

func (p *Slots) unauthenticatedMax() int {
	return min(p.UnauthenticatedMax, descriptors.UnauthenticatedMax())
}

// enter counts a new connection against the limits. If the connection must be refused, enter
// returns which limit was reached and that limit's value. If the open argument is true, the
// connection counts as authenticated.
func (p *Slots) enter(g *Conn, open bool) (Reason, int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byAddress == nil {
		p.byAddress = map[netip.Addr]int{}
	}
	open = open || p.UnauthenticatedMax == 0
	switch {
	case open && p.Max > 0 && p.authenticated >= p.Max:
		return Full, p.Max
	case p.PerAddressMax > 0 && g.From.IsValid() && p.byAddress[g.From] >= p.PerAddressMax:
		return FullAddress, p.PerAddressMax
	}
	p.byAddress[g.From]++
	p.accepted++
	g.Sequence, g.known = p.accepted, open
	if g.known {
		p.authenticated++
		return "", 0
	}
	if p.unauthenticated.Len() <= p.unauthenticatedMax()/2 {
		p.evicted = 0
	}
	for range 2 { // the second eviction makes up for connections whose protection has ended
		if p.unauthenticated.Len() >= p.unauthenticatedMax() {
			p.evictOldest()
		}
	}
	g.unauthenticatedEntry = p.unauthenticated.PushBack(g)
	return "", 0
}

// wouldEvictWithin reports whether a new connection would evict one that is younger than age.
func (p *Slots) wouldEvictWithin(age time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	oldest := p.unauthenticated.Front()
	return oldest != nil && p.unauthenticated.Len() >= p.unauthenticatedMax() && time.Since(oldest.Value.(*Conn).acceptedAt) < age
}

// flooded reports whether so many connections have been evicted that waiting for others is futile.
func (p *Slots) flooded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.evicted > p.unauthenticatedMax()/2
}

// evictOldest closes the oldest unauthenticated connection. Its slot is freed immediately, and its
// goroutine exits on the resulting I/O error. mu must be held.
func (p *Slots) evictOldest() {
	oldest := p.unauthenticated.Front().Value.(*Conn)
	p.forget(oldest)
	p.evicted = min(p.evicted+1, p.UnauthenticatedMax)
	_ = oldest.raw.Close()
}

// protect exempts an unauthenticated connection from evictOldest, or ends the exemption.
func (g *Conn) protect(on bool) {
	p := g.slots
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case on && g.unauthenticatedEntry != nil:
		p.forget(g)
		g.protected = true
		p.protected++
	case !on && g.protected:
		p.forget(g)
		g.unauthenticatedEntry = p.unauthenticated.PushBack(g)
	}
}

// forget stops counting a connection as unauthenticated. mu must be held.
func (p *Slots) forget(g *Conn) {
	if g.protected {
		g.protected = false
		p.protected--
	}
	if g.unauthenticatedEntry != nil {
		p.unauthenticated.Remove(g.unauthenticatedEntry)
		g.unauthenticatedEntry = nil
	}
}

// wasEvicted reports whether evictOldest closed the connection.
func (p *Slots) wasEvicted(g *Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !g.known && !g.protected && g.unauthenticatedEntry == nil
}

// Known marks the connection as authenticated, so that it counts against Slots.Max. It returns
// false if Slots.Max is already reached, or if the connection was closed to make room for newer
// unauthenticated connections.
func (g *Conn) Known() bool {
	if !g.slots.promote(g) {
		return false
	}
	g.Login.Succeed()
	return true
}

func (p *Slots) promote(g *Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if g.known {
		return true
	}
	if g.unauthenticatedEntry == nil && !g.protected || p.Max > 0 && p.authenticated >= p.Max {
		return false
	}
	p.forget(g)
	g.known = true
	p.authenticated++
	return true
}

func (p *Slots) leave(g *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byAddress[g.From]--; p.byAddress[g.From] == 0 {
		delete(p.byAddress, g.From)
	}
	p.forget(g)
	if g.known {
		p.authenticated--
	}
}
