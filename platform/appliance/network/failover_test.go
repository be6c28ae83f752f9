package network

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"

	"cairn/platform/appliance/settings"
	"cairn/platform/loopback"
)

func linkWith(name string, carrier bool, addresses ...string) found {
	f := found{Link: Link{Name: name}, carrier: carrier}
	for _, a := range addresses {
		f.Addresses = append(f.Addresses, netip.MustParsePrefix(a))
	}
	return f
}

func TestPlace(t *testing.T) {
	for _, c := range []struct {
		name  string
		links []found
		want  string
	}{
		{"both cables", []found{linkWith("a", true, "192.0.2.1/24", "2001:db8::1/64"), linkWith("b", true, "192.0.2.2/24")}, "192.0.2.1@a 192.0.2.2@b "},
		{"one cable", []found{linkWith("a", false, "192.0.2.1/24"), linkWith("b", true, "192.0.2.2/24")}, "192.0.2.1@b 192.0.2.2@b "},
		{"no cable", []found{linkWith("a", false, "192.0.2.1/24"), linkWith("b", false, "192.0.2.2/24")}, ""},
		{"another network", []found{linkWith("a", false, "192.0.2.1/24"), linkWith("b", true, "198.51.100.2/24")}, "198.51.100.2@b "},
		{"link-local", []found{linkWith("a", false, "169.254.1.1/16"), linkWith("b", true, "169.254.1.2/16")}, "169.254.1.2@b "},
	} {
		got := ""
		for _, p := range chooseLinks(c.links) {
			got += fmt.Sprintf("%s@%s ", p.address, p.link)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAnnouncer(t *testing.T) {
	first, second := linkWith("a", true, "192.0.2.1/24"), linkWith("b", true, "192.0.2.2/24")
	var a announcer
	var now time.Duration
	for _, step := range []struct {
		name  string
		links []found
		want  int
	}{
		{"a single card", []found{first}, 0},
		{"a second card appears", []found{first, second}, announceCount},
		{"nothing changes", []found{first, second}, 0},
		{"the first card is removed", []found{second}, announceCount},
	} {
		sent := 0
		for end := now + time.Minute; now < end; now += time.Second {
			if a.observe(now, step.links); a.tick(now) != nil {
				sent++
			}
		}
		if sent != step.want {
			t.Errorf("%s: %d announcements, want %d", step.name, sent, step.want)
		}
	}
}

// With two cards in one network, both addresses stay reachable when either cable is pulled, even
// for a peer that has cached the dead card for both.
func TestTwoCardsInOneNetwork(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	if _, err := exec.LookPath("ping"); err != nil && os.Getenv("CAIRN_DNSMASQ") == "" {
		t.Skip("needs ping; test/suites/dhcp/run installs it")
	}
	r := connect(t, "eth0")
	r.run("ip link add switch type bridge && ip link set switch address 02:00:00:00:00:01 up && ip addr flush dev lan && ip link set lan master switch")
	r.run("ip addr add 192.0.2.1/24 dev switch")
	// The peer never doubts an entry within the test, so only an announcement can change it.
	r.run("ip ntable change name arp_cache dev switch base_reachable 3600000 delay_probe 3600000")
	loopback.IP(t, fmt.Sprint("link add eth1 type veth peer name lan1 netns ", r.pid))
	r.run("ip link set lan1 master switch up")
	addresses := []string{"192.0.2.10", "192.0.2.11"}
	var cards []settings.Card
	for i, a := range addresses {
		cards = append(cards, settings.Card{Name: fmt.Sprint("eth", i), Addressing: settings.Addressing{Addresses: []string{a + "/24"}}})
	}
	m := startMachine(t, t.TempDir(), settings.Network{Cards: cards})
	m.speed = 10
	s := m.await("both cards", func(s State) bool {
		return len(s.Links) == 2 && s.Links[0].Connected && s.Links[1].Connected && len(s.Links[1].Addresses) > 0
	})
	for i, cable := range []string{"lan", "lan1"} {
		m.awaitAnnouncements()
		for _, a := range addresses {
			r.run(fmt.Sprintf("ip neigh replace %s lladdr %s nud reachable dev switch", a, s.Links[i].MAC))
		}
		r.run("ip link set " + cable + " down")
		m.await("no cable", func(s State) bool { return !s.Links[i].Connected })
		for _, a := range addresses {
			r.run("ping -q -c 1 -i 0.2 -w 10 " + a + " >/dev/null")
		}
		r.run("ip link set " + cable + " up")
		m.await("the cable", func(s State) bool { return s.Links[i].Connected })
	}
}

// awaitAnnouncements advances the machine's clock until it has nothing more to announce.
func (m *machine) awaitAnnouncements() {
	m.t.Helper()
	for range 1000 {
		pending := make(chan bool, 1)
		m.clock.by.Add(int64(announceInterval))
		m.post(func() {
			_, more := m.announcer.due()
			pending <- more
		})
		if !<-pending {
			return
		}
	}
	m.t.Fatal("the announcements do not end")
}
