package link

import (
	"net/netip"
	"time"
)

// Rate limits on TLS handshakes from unknown addresses. A handshake costs several milliseconds on a
// small CPU before the other end is authenticated, so there is a total limit and a limit per
// address. An IPv6 /64, the block that one subscriber receives (RFC 6177), counts as one address.
// Link-local addresses count individually.
const (
	attemptsPerSecond, attemptsAtOnce         = 5, 32
	attemptsPerSecondEach, attemptsAtOnceEach = 1, 8
	attemptsRemembered                        = 1024 // maximum number of addresses tracked
	subscriberBits                            = 64
)

// attempts rate-limits handshakes from unknown addresses. The zero value is ready to use.
type attempts struct {
	all  bucket
	each map[netip.Prefix]bucket
	// seen holds the addresses from which a handshake has succeeded. They are exempt from the
	// limits.
	seen map[netip.Addr]struct{}
}

// bucket is a token bucket. The zero value is full.
type bucket struct {
	used float64
	at   time.Duration
}

func (b *bucket) take(now time.Duration, perSecond, atOnce float64) bool {
	b.used = max(b.used-perSecond*(now-b.at).Seconds(), 0)
	b.at = now
	if b.used+1 > atOnce {
		return false
	}
	b.used++
	return true
}

func sourceOf(from netip.Addr) netip.Prefix {
	bits := from.BitLen()
	if from.Is6() && !from.Is4In6() && !from.IsLinkLocalUnicast() {
		bits = subscriberBits
	}
	p, _ := from.Prefix(bits) // cannot fail: bits never exceeds the address length
	return p
}

// take reports whether an address may start a handshake now, and counts the attempt.
func (a *attempts) take(from netip.Addr, now time.Duration) bool {
	if _, known := a.seen[from.Unmap()]; known {
		return true
	}
	p := sourceOf(from.Unmap())
	if a.each == nil || len(a.each) >= attemptsRemembered {
		a.each = map[netip.Prefix]bucket{}
	}
	one := a.each[p]
	ok := one.take(now, attemptsPerSecondEach, attemptsAtOnceEach) && a.all.take(now, attemptsPerSecond, attemptsAtOnce)
	a.each[p] = one
	return ok
}

// exempt frees an address from the rate limits. It is called when a handshake from that address has
// succeeded.
func (a *attempts) exempt(from netip.Addr) {
	if a.seen == nil || len(a.seen) >= attemptsRemembered {
		a.seen = map[netip.Addr]struct{}{}
	}
	a.seen[from.Unmap()] = struct{}{}
}
