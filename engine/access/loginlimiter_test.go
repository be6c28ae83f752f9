package access

import (
	"encoding/binary"
	"net/netip"
	"testing"
	"time"
)

func TestWhoGuessesIsNotHeard(t *testing.T) {
	var g loginLimiter
	here, there := netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("192.0.2.8")
	g.record("anna", here, true, 0)
	heard := 0
	for i := range 1000 { // a hundred a second
		now := time.Duration(i) * 10 * time.Millisecond
		if g.admits("bert", here, now) {
			heard++
			g.record("bert", here, false, now)
		}
	}
	if heard < failuresMax || heard > failuresMax+4 {
		t.Errorf("%d of 1000 guesses within ten seconds are heard", heard)
	}
	now := 10 * time.Second
	if !g.admits("anna", here, now) || !g.admits("bert", there, now) || g.admits("carl", here, now) {
		t.Error("one who has logged in there, or comes from elsewhere, is not heard, or another one is")
	}
	if !g.admits("carl", here, now+failureDecay) {
		t.Error("the address is shut out for ever")
	}
	neighbours := [2]netip.Addr{netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::ffff:2")}
	for range failuresMax {
		g.record("x", neighbours[0], false, now)
	}
	if g.admits("x", neighbours[1], now) {
		t.Error("one network has as many guesses as addresses")
	}
}

// Whoever has many addresses cannot fill the memory.
func TestGuardForgets(t *testing.T) {
	var g loginLimiter
	for i := range 4 * limiterEntriesMax {
		var a [4]byte
		binary.BigEndian.PutUint32(a[:], uint32(i))
		from, now := netip.AddrFrom4(a), time.Duration(i)*time.Microsecond
		g.record("x", from, false, now)
		g.record("x", from, true, now)
	}
	if n, m := len(g.failures), len(g.successes); n > limiterEntriesMax || m > limiterEntriesMax || n == 0 || m == 0 {
		t.Errorf("%d and %d are remembered", n, m)
	}
	for range 3 * limiterEntriesMax { // all at one time
		g.record("y", netip.AddrFrom4([4]byte{1, 2, 3, byte(len(g.failures))}), false, time.Hour)
	}
	if len(g.failures) > limiterEntriesMax {
		t.Errorf("%d at one time", len(g.failures))
	}
}
