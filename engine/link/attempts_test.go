package link

import (
	"net/netip"
	"testing"
	"time"
)

// However many strangers knock, and from however many addresses, few handshakes begin; nodes of the
// cluster are not held up by them.
func TestUnauthenticatedPeersBeginFewHandshakes(t *testing.T) {
	for name, address := range map[string]func(i int) netip.Addr{
		"one address": func(int) netip.Addr { return netip.MustParseAddr("192.0.2.1") },
		"one customer's IPv6": func(i int) netip.Addr {
			return netip.AddrFrom16([16]byte{0x20, 1, 13: byte(i >> 16), 14: byte(i >> 8), 15: byte(i)})
		},
		"as many as there may be": func(i int) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}) },
	} {
		t.Run(name, func(t *testing.T) {
			var a attempts
			node := netip.MustParseAddr("::ffff:10.0.0.2")
			a.exempt(node.Unmap())
			begun := 0
			const seconds, perSecond = 60, 200
			for i := range seconds * perSecond {
				now := time.Duration(i) * time.Second / perSecond
				if a.take(address(i), now) {
					begun++
				}
				if !a.take(node, now) {
					t.Fatal("a node is held up")
				}
			}
			least, most := seconds*attemptsPerSecondEach, attemptsAtOnce+seconds*attemptsPerSecond
			if begun < least || begun > most || name != "as many as there may be" && begun > attemptsAtOnceEach+seconds*attemptsPerSecondEach {
				t.Errorf("%d handshakes in a minute", begun)
			}
			if !a.take(address(0), time.Hour) {
				t.Error("nobody is let in an hour later")
			}
		})
	}
}
