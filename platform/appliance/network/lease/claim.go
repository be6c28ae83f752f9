package lease

import (
	"bytes"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"
)

// Timing constants from RFC 3927, section 9. RFC 5227 uses the same values for other addresses.
const (
	probeWait        = time.Second
	probes           = 3
	probeMin         = time.Second
	probeMax         = 2 * time.Second
	announceWait     = 2 * time.Second
	announcements    = 2
	announcePause    = 2 * time.Second
	conflictsMax     = 10
	conflictPause    = time.Minute
	defenceInterval  = 10 * time.Second
	linkLocalPerByte = 256
)

// LinkLocal is the IPv4 link-local range, from which hosts assign themselves addresses.
var LinkLocal = netip.MustParsePrefix("169.254.0.0/16")

// Claim acquires an address without a DHCP server. It probes the link with ARP, and picks another
// address if the address is in use. It gives up an acquired address if a conflict appears later and
// persists.
type Claim struct {
	card      net.HardwareAddr
	random    *rand.Rand
	address   netip.Addr
	sent      int // probes and announcements sent for this address
	due       time.Duration
	conflicts int
	defended  time.Duration // when the address was last defended against a conflict; 0 if never
}

// ARP holds the fields of an ARP packet: the sender's MAC and IP addresses, and the target address.
type ARP struct {
	Card   net.HardwareAddr
	Sender netip.Addr // 0.0.0.0 in a probe
	Target netip.Addr
}

// NewClaim starts claiming the given address. If that address is the zero value, NewClaim picks a
// link-local address. The link-local candidates are derived from the MAC address, so they are the
// same on every boot.
func NewClaim(now time.Duration, card net.HardwareAddr, first netip.Addr, random *rand.Rand) *Claim {
	c := &Claim{card: card, random: random, address: first}
	if !first.IsValid() {
		c.address = c.next()
	}
	c.due = now + c.between(0, probeWait)
	return c
}

func (c *Claim) between(low, high time.Duration) time.Duration {
	return low + time.Duration(c.random.Int64N(int64(high-low)))
}

// next returns the link-local address to try, given the number of conflicts so far. The first and
// last 256 addresses of the range are reserved.
func (c *Claim) next() netip.Addr {
	var seed [8]byte
	copy(seed[:], c.card)
	var s uint64
	for _, b := range seed {
		s = s<<8 | uint64(b)
	}
	n := rand.New(rand.NewPCG(s, uint64(c.conflicts))).IntN(254 * linkLocalPerByte)
	return netip.AddrFrom4([4]byte{169, 254, byte(1 + n/linkLocalPerByte), byte(n % linkLocalPerByte)})
}

// Address returns the address being claimed, and whether it may be used yet.
func (c *Claim) Address() (netip.Addr, bool) {
	return c.address, c.sent > probes
}

// Due returns the time at which to call Tick. ok is false if there is nothing more to send.
func (c *Claim) Due() (at time.Duration, ok bool) { return c.due, c.sent < probes+announcements }

// Tick returns the ARP request to send now, or nil if none is due.
func (c *Claim) Tick(now time.Duration) *ARP {
	if _, more := c.Due(); !more || now < c.due {
		return nil
	}
	c.sent++
	switch {
	case c.sent < probes:
		c.due = now + c.between(probeMin, probeMax)
	case c.sent == probes:
		c.due = now + announceWait
	default:
		c.due = now + announcePause
		return c.announce()
	}
	return &ARP{Card: c.card, Sender: netip.IPv4Unspecified(), Target: c.address}
}

func (c *Claim) announce() *ARP { return &ARP{Card: c.card, Sender: c.address, Target: c.address} }

// Receive handles an ARP request or reply from another machine. It returns an announcement if the
// address must be defended.
func (c *Claim) Receive(now time.Duration, a ARP) *ARP {
	if bytes.Equal(a.Card, c.card) {
		return nil
	}
	_, taken := c.Address()
	probing := a.Sender.IsUnspecified() && a.Target == c.address
	if a.Sender != c.address && (taken || !probing) {
		return nil
	}
	if taken && (c.defended == 0 || now-c.defended > defenceInterval) {
		c.defended = now
		return c.announce()
	}
	c.conflicts++
	c.address, c.sent, c.defended = c.next(), 0, 0
	c.due = now + c.between(0, probeWait)
	if c.conflicts > conflictsMax {
		c.due = now + conflictPause
	}
	return nil
}
