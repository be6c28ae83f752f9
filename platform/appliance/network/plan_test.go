package network

import (
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/platform/appliance/network/lease"
	"cairn/platform/appliance/settings"
)

func leased(address, gateway string) *lease.Lease {
	via := netip.MustParseAddr(gateway)
	return &lease.Lease{Address: netip.MustParsePrefix(address), NameServers: []netip.Addr{via}, Search: []string{"lan"},
		Routes: []lease.Route{{To: everywhere(via), Via: via}}}
}

func device(name string, last byte) found {
	return found{Link: Link{Name: name, MTU: 1500, SLAAC: true}, mac: net.HardwareAddr{2, 0, 0, 0, 0, last}}
}

// carry returns what the kernel has after the steps.
func carry(have []Link, steps []Step) []Link {
	have = slices.Clone(have)
	for _, s := range steps {
		i := slices.IndexFunc(have, func(l Link) bool { return l.Name == s.link.Name })
		if s.do == create {
			have = append(have, Link{Name: s.link.Name, Parent: s.link.Parent, VLAN: s.link.VLAN, MTU: 1500, SLAAC: true})
			continue
		}
		l := &have[i]
		switch s.do {
		case setMAC:
			l.MAC = s.link.MAC
		case setMTU:
			l.MTU = s.link.MTU
		case setSLAAC:
			l.SLAAC = s.link.SLAAC
		case setUp:
			l.Up = true
		case addAddress:
			l.Addresses = append(slices.Clone(l.Addresses), s.address)
		case deleteAddress:
			l.Addresses = without(l.Addresses, []netip.Prefix{s.address})
		case addRoute:
			l.Routes = append(slices.Clone(l.Routes), s.route)
		case deleteRoute:
			l.Routes = without(l.Routes, []Route{s.route})
		case remove:
			have = slices.Delete(have, i, i+1)
		}
	}
	return have
}

// A machine's life, as the commands that each change leads to.
func TestPlan(t *testing.T) {
	cards := []found{device("eth0", 1)}
	have := []Link{cards[0].Link}
	alive := func(l ...*lease.Lease) linkFacts { return linkFacts{leases: l, mtu: 1500, alive: true} }
	off := false
	fixed := settings.Network{Cards: []settings.Card{{Name: "eth0", MTU: 9000, Addressing: settings.Addressing{SLAAC: &off, Addresses: []string{"192.0.2.50/24"}, Gateways: []string{"192.0.2.1"}},
		VLANs: []settings.VLAN{{ID: 20, Addressing: settings.Addressing{Addresses: []string{"198.51.100.5/24"}}}}}}}
	for _, c := range []struct {
		when     string
		settings settings.Network
		grants   map[string]linkFacts
		steps    string
	}{
		{"no lease yet", settings.Network{}, map[string]linkFacts{"eth0": {mac: "02:00:00:00:00:07", alive: true}}, `
			ip link set eth0 address 02:00:00:00:00:07
			ip link set eth0 up`},
		{"a lease", settings.Network{}, map[string]linkFacts{"eth0": alive(leased("192.0.2.10/24", "192.0.2.1"))}, `
			ip address replace 192.0.2.10/24 dev eth0
			ip route replace 0.0.0.0/0 via 192.0.2.1 metric 100 dev eth0`},
		{"nothing new", settings.Network{}, map[string]linkFacts{"eth0": alive(leased("192.0.2.10/24", "192.0.2.1"))}, ""},
		{"the cable is pulled", settings.Network{}, map[string]linkFacts{"eth0": {leases: []*lease.Lease{leased("192.0.2.10/24", "192.0.2.1")}, mtu: 1500}}, `
			ip route delete 0.0.0.0/0 via 192.0.2.1 metric 100 dev eth0`},
		{"another network", settings.Network{}, map[string]linkFacts{"eth0": alive(leased("203.0.113.7/24", "203.0.113.1"))}, `
			ip address replace 203.0.113.7/24 dev eth0
			ip route replace 0.0.0.0/0 via 203.0.113.1 metric 100 dev eth0
			ip address delete 192.0.2.10/24 dev eth0`},
		{"fixed addresses", fixed, map[string]linkFacts{"eth0": alive(), "eth0.20": alive()}, `
			ip link set eth0 mtu 9000
			sysctl net.ipv6.conf.eth0.accept_ra=0
			ip address replace 192.0.2.50/24 dev eth0
			ip route replace 0.0.0.0/0 via 192.0.2.1 metric 100 dev eth0
			ip route delete 0.0.0.0/0 via 203.0.113.1 metric 100 dev eth0
			ip address delete 203.0.113.7/24 dev eth0
			ip link add link eth0 name eth0.20 type vlan id 20
			ip link set eth0.20 mtu 9000
			ip link set eth0.20 up
			ip address replace 198.51.100.5/24 dev eth0.20`},
		{"and undone", settings.Network{}, map[string]linkFacts{"eth0": alive()}, `
			ip link set eth0 mtu 1500
			sysctl net.ipv6.conf.eth0.accept_ra=1
			ip route delete 0.0.0.0/0 via 192.0.2.1 metric 100 dev eth0
			ip address delete 192.0.2.50/24 dev eth0
			ip link delete eth0.20`},
	} {
		steps := plan(have, want(c.settings, cards, c.grants))
		var got, wanted []string
		for _, s := range steps {
			got = append(got, s.String())
		}
		for line := range strings.Lines(c.steps) {
			if line = strings.TrimSpace(line); line != "" {
				wanted = append(wanted, line)
			}
		}
		if !slices.Equal(got, wanted) {
			t.Errorf("%s:\n%s\nwant:\n%s", c.when, strings.Join(got, "\n"), strings.Join(wanted, "\n"))
		}
		have = carry(have, steps)
		if again := plan(have, want(c.settings, cards, c.grants)); len(again) > 0 {
			t.Errorf("%s: not done after its steps: %v", c.when, again)
		}
	}
}

// Of two cards the first one that has a link leads to the world.
func TestTwoCards(t *testing.T) {
	cards := []found{device("eth0", 1), device("eth1", 2)}
	a, b := leased("192.0.2.10/24", "192.0.2.1"), leased("198.51.100.10/24", "198.51.100.1")
	both := want(settings.Network{}, cards, map[string]linkFacts{"eth0": {leases: []*lease.Lease{a}, alive: true}, "eth1": {leases: []*lease.Lease{b}, alive: true}})
	if both[0].Routes[0].Metric >= both[1].Routes[0].Metric {
		t.Errorf("routes %v and %v", both[0].Routes, both[1].Routes)
	}
	if got, want := resolver(both), "nameserver 192.0.2.1\nnameserver 198.51.100.1\noptions timeout:2 attempts:2\nsearch lan\n"; got != want {
		t.Errorf("resolv.conf: %s", got)
	}
	one := want(settings.Network{}, cards, map[string]linkFacts{"eth0": {leases: []*lease.Lease{a}}, "eth1": {leases: []*lease.Lease{b}, alive: true}})
	if len(one[0].Routes) > 0 || len(one[0].Addresses) != 1 || len(one[1].Routes) != 1 {
		t.Errorf("%+v", one)
	}
}

func TestSettingsByHardwareAddress(t *testing.T) {
	s := settings.Network{Cards: []settings.Card{{MAC: "02-00-00-00-00-02", Addressing: settings.Addressing{Addresses: []string{"192.0.2.9/24"}, NameServers: []string{"192.0.2.3"}}}}}
	links := want(s, []found{device("eth0", 1), device("eth1", 2)}, nil)
	if len(links[0].Addresses) != 0 || len(links[1].Addresses) != 1 || len(links[1].NameServers) != 1 {
		t.Errorf("%+v", links)
	}
	if name := vlanName("enx0200000000012", 4094); len(name) > settings.CardNameMax || !strings.HasSuffix(name, ".4094") {
		t.Errorf("a VLAN is named %s", name)
	}
}

// Settings that are undone leave the card to a new process, which has to bring the MTU back.
func TestMTUOfTheProcessBefore(t *testing.T) {
	t.Setenv(mtuVariable+"eth7", "") // restored afterwards
	if mtu := originalMTU(Link{Name: "eth7", MTU: 1500}); mtu != 1500 {
		t.Errorf("a new card: %d", mtu)
	}
	if mtu := originalMTU(Link{Name: "eth7", MTU: 9000}); mtu != 1500 {
		t.Errorf("a card that settings have changed: %d", mtu)
	}
	if mtu := originalMTU(Link{Name: "eth7.20", Parent: "eth7", MTU: 9000}); mtu != 0 {
		t.Errorf("a VLAN: %d", mtu)
	}
}

// What fails again and again in the same way is one state, and is reported once.
func TestFileThatCannotBeWritten(t *testing.T) {
	n := New(Config{Etc: filepath.Join(t.TempDir(), "missing")})
	n.write("hosts", "text")
	first := n.problems["hosts"]
	if n.write("hosts", "text"); first == "" || n.problems["hosts"] != first {
		t.Errorf("%q, then %q", first, n.problems["hosts"])
	}
}
