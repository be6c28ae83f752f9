package lease

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"testing"
	"time"
)

var neighbour = net.HardwareAddr{2, 0, 0, 0, 0, 9}

// settle lets a claim run until it has nothing more to send. others answer its packets.
func settle(c *Claim, now time.Duration, others func(now time.Duration, a ARP) *ARP) (time.Duration, int) {
	sent := 0
	for {
		at, more := c.Due()
		if !more {
			return now, sent
		}
		now = max(now, at)
		if a := c.Tick(now); a != nil {
			sent++
			if r := others(now, *a); r != nil {
				c.Receive(now, *r)
			}
		}
	}
}

func nobody(time.Duration, ARP) *ARP { return nil }

func newClaim(first string) *Claim {
	a, _ := netip.ParseAddr(first)
	return NewClaim(time.Second, card, a, rand.New(rand.NewPCG(1, 2)))
}

func TestClaim(t *testing.T) {
	c := newClaim("")
	if _, ok := c.Address(); ok {
		t.Error("has an address before it asked")
	}
	now, sent := settle(c, time.Second, nobody)
	first, ok := c.Address()
	if !ok || !LinkLocal.Contains(first) || sent != probes+announcements || now > 12*time.Second {
		t.Errorf("%v after %v and %d packets", first, now, sent)
	}
	again := newClaim("")
	settle(again, time.Second, nobody)
	if a, _ := again.Address(); a != first {
		t.Errorf("takes %v, and %v the next time", first, a)
	}
	last := newClaim("192.0.2.10")
	settle(last, time.Second, nobody)
	if a, _ := last.Address(); a.String() != "192.0.2.10" {
		t.Errorf("takes %v", a)
	}
}

// An address that a neighbour has, or probes for at the same time, is left to it.
func TestClaimOfATakenAddress(t *testing.T) {
	for name, respond := range map[string]func(a ARP) *ARP{
		"has it":     func(a ARP) *ARP { return &ARP{neighbour, a.Target, netip.IPv4Unspecified()} },
		"probes too": func(a ARP) *ARP { return &ARP{neighbour, netip.IPv4Unspecified(), a.Target} },
	} {
		c := newClaim("192.0.2.10")
		settle(c, time.Second, func(_ time.Duration, a ARP) *ARP {
			if a.Target.String() == "192.0.2.10" {
				return respond(a)
			}
			return nil
		})
		if a, ok := c.Address(); !ok || !LinkLocal.Contains(a) {
			t.Errorf("%s: takes %v", name, a)
		}
	}
}

// An address is defended once, and given up if the other machine stays.
func TestDefence(t *testing.T) {
	c := newClaim("")
	now, _ := settle(c, time.Second, nobody)
	a, _ := c.Address()
	other := ARP{neighbour, a, a}
	if r := c.Receive(now, other); r == nil || r.Sender != a {
		t.Errorf("defends by %v", r)
	}
	if r := c.Receive(now+time.Minute, other); r == nil {
		t.Error("gives up after a minute of peace")
	}
	c.Receive(now+time.Minute+time.Second, other)
	if b, ok := c.Address(); ok || b == a {
		t.Errorf("still has %v", b)
	}
	// A question for the address is no conflict, and neither is an own packet.
	settle(c, now+2*time.Minute, nobody)
	b, _ := c.Address()
	for _, harmless := range []ARP{{neighbour, netip.MustParseAddr("169.254.7.7"), b}, {neighbour, netip.IPv4Unspecified(), b}, {card, b, b}} {
		if r := c.Receive(now+time.Hour, harmless); r != nil {
			t.Errorf("%v counts as a conflict", harmless)
		}
	}
}

// A link on which every address is taken is not flooded.
func TestClaimWhereAllIsTaken(t *testing.T) {
	c := newClaim("")
	sent := 0
	for now := time.Second; now < time.Hour; now += 100 * time.Millisecond {
		if a := c.Tick(now); a != nil {
			sent++
			c.Receive(now, ARP{neighbour, a.Target, a.Target})
		}
	}
	if sent > conflictsMax+62 || sent < 30 {
		t.Errorf("%d packets in an hour", sent)
	}
}
