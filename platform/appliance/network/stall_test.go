package network

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/settings"
	"cairn/platform/clock"
	"cairn/platform/loopback"
)

func TestSilenceLeadsToResetsAndAReboot(t *testing.T) {
	const resets = "[3 6 12 24 48 96 156]"
	for name, c := range map[string]struct {
		before, then observation
		resets       string
		reboot       int
	}{
		"a stall":           {observation{true, true, 3}, observation{true, false, 3}, resets, 15},
		"after that reboot": {observation{}, observation{true, false, 2}, resets, 0},
		"a laptop has left": {observation{true, true, 1}, observation{true, false, 1}, resets, 0},
		"a peer responds":   {observation{true, true, 3}, observation{true, true, 3}, "[]", 0},
		"no cable":          {observation{true, true, 3}, observation{false, false, 3}, "[]", 0},
		"an empty network":  {observation{}, observation{true, false, 0}, "[]", 0},
	} {
		var s stall
		var minutes []int
		reboot := 0
		s.observe(0, c.before)
		for minute := range 180 {
			now := time.Duration(minute) * time.Minute
			reset, hopeless := s.observe(now, c.then)
			if reset {
				minutes = append(minutes, minute)
				s.observe(now+time.Second, observation{})
			}
			if hopeless && reboot == 0 {
				reboot = minute
			}
		}
		if fmt.Sprint(minutes) != c.resets || reboot != c.reboot {
			t.Errorf("%s: resets at %v, and a reboot at %d", name, minutes, reboot)
		}
	}
}

func TestStalledInterfaceIsReset(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	r, card := connect(t, "eth0"), staticCard("eth0", "192.0.2", "2001:db8:1")
	r.run("ip addr add 2001:db8:1::1/64 dev lan")
	card.Offloads, card.EEE = new(false), new(false)
	m := &machine{t: t, clock: &later{Clock: clock.System()}, states: make(chan State, 1000)}
	m.run(New(Config{
		Settings: settings.Network{Cards: []settings.Card{card}}, Etc: t.TempDir(), Changed: func(s State) { m.states <- s },
		Stalled: func(link string) { m.states <- State{HostName: "stalled " + link} },
	}))
	m.await("the gateway", responded)
	tso := []uint32{unix.ETHTOOL_GTSO, 1}
	if err := ethtool("eth0", tso); err != nil || tso[1] != 0 {
		t.Errorf("segmentation offload is still on: %v", err)
	}
	r.run("ip addr flush dev lan")
	loopback.IP(t, "neigh flush dev eth0")
	m.speed = 500
	m.await("a reset", func(s State) bool { return strings.Contains(s.String(), "no cable; was reset") })
	m.await("the request for a reboot", func(s State) bool { return s.HostName == "stalled eth0" })
	m.speed = 10
	r.run("ip addr add 192.0.2.1/24 dev lan")
	m.await("the gateway again", func(s State) bool { return responded(s) && len(s.Problems) == 0 })
}
