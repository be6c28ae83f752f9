package network

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"cairn/platform/appliance/network/lease"
	"cairn/platform/appliance/settings"
)

// threeNetworks returns the desired links of a machine with three gateways.
func threeNetworks(s settings.Network, failed ...netip.Addr) []Link {
	var cards []found
	facts := map[string]linkFacts{}
	for i := range 3 {
		cards = append(cards, device(fmt.Sprint("eth", i), byte(i)))
		l := leased(fmt.Sprintf("10.0.%d.9/24", i), fmt.Sprintf("10.0.%d.1", i))
		facts[cards[i].Name] = linkFacts{leases: []*lease.Lease{l}, alive: true, several: true, failed: failed}
	}
	return want(s, cards, facts)
}

func chosen(links []Link, address string) string {
	return exitsOf(links).to(netip.MustParseAddr(address))[0].link
}

func TestSettingsChooseRoutesAndNameServers(t *testing.T) {
	plant := []settings.Route{{To: "172.20.0.0/16"}}
	for _, c := range []struct {
		eth0, eth1 settings.Addressing
		failed     string
		want       string // the links to the internet and to the plant, and the name servers
	}{
		{want: "eth0 eth0 [10.0.0.1 10.0.1.1 10.0.2.1]"},
		{failed: "10.0.0.1", want: "eth1 eth1 [10.0.1.1 10.0.2.1 10.0.0.1]"},
		{eth0: settings.Addressing{Metric: new(2)}, eth1: settings.Addressing{Metric: new(1)}, want: "eth1 eth1 [10.0.1.1 10.0.0.1 10.0.2.1]"},
		{eth0: settings.Addressing{UplinkOnly: true}, want: "eth1 eth1 [10.0.1.1 10.0.2.1 10.0.0.1]"},
		{eth0: settings.Addressing{DefaultRoute: new(false), Routes: plant}, want: "eth1 eth0 [10.0.1.1 10.0.2.1 10.0.0.1]"},
		{
			eth0: settings.Addressing{Routes: []settings.Route{{To: "172.20.0.0/16", Via: "10.0.0.2"}}}, eth1: settings.Addressing{Routes: plant},
			failed: "10.0.0.2", want: "eth0 eth1 [10.0.0.1 10.0.1.1 10.0.2.1]",
		},
		{eth0: settings.Addressing{NameServers: []string{"::2", "::3", "::4"}}, want: "eth0 eth0 [::2 ::3 10.0.1.1]"},
	} {
		failed, _ := netip.ParseAddr(c.failed)
		links := threeNetworks(settings.Network{Cards: []settings.Card{{Name: "eth0", Addressing: c.eth0}, {Name: "eth1", Addressing: c.eth1}}}, failed)
		if got := fmt.Sprintf("%s %s %s", chosen(links, "203.0.113.1"), chosen(links, "172.20.0.1"), nameServersOf(links)); got != c.want {
			t.Errorf("%s, want %s", got, c.want)
		}
	}
}

// world runs detours against paths that a test breaks.
type world struct {
	detours
	now    time.Duration
	links  []Link
	dead   map[string]bool // by link and server
	probes int
}

func (w *world) run(span time.Duration, servers ...string) {
	for end := w.now + span; w.now < end; w.now += 5 * time.Second {
		w.links = threeNetworks(settings.Network{})
		w.steer(w.links)
		for _, server := range servers {
			e := endpoint{AddrPort: netip.MustParseAddrPort(server + ":9092")}
			w.use(w.now, e.Addr())
			if w.dead[chosen(w.links, server)+server] {
				w.suspect(w.now, e)
			}
		}
		for _, p := range w.due(w.now) {
			w.probes++
			w.finish(w.now, p, p.run(func(link string) bool { return !w.dead[link+p.Addr().String()] }))
		}
	}
}

func TestEveryReachableServerIsReached(t *testing.T) {
	servers, links := []string{"203.0.113.1", "203.0.113.2", "203.0.113.3", "192.168.7.1"}, []string{"eth0", "eth1", "eth2"}
	for seed := range uint64(40) {
		w, random := world{dead: map[string]bool{}}, rand.New(rand.NewPCG(seed, 0))
		for range 8 {
			for i := range len(links) * len(servers) {
				w.dead[links[i%3]+servers[i/3]] = random.IntN(2) == 0
			}
			w.run(time.Minute, servers...)
			for _, s := range servers {
				if link := chosen(w.links, s); w.dead[link+s] && slices.ContainsFunc(links, func(l string) bool { return !w.dead[l+s] }) {
					t.Fatalf("seed %d: %s stays on %s", seed, s, link)
				}
			}
		}
		clear(w.dead)
		w.run((passesMax+2)*probeInterval, servers...)
		w.probes = 0
		w.run(time.Minute, servers...)
		if got := exitsOf(w.links); !slices.Equal(got, exitsOf(threeNetworks(settings.Network{}))) || w.probes > 0 {
			t.Fatalf("seed %d: healthy paths have the routes %v, and %d probes", seed, got, w.probes)
		}
	}
}

func TestOnlyALostInternetMovesTheDefaultRoute(t *testing.T) {
	const a, b, other, plant = "203.0.113.1", "203.0.113.2", "203.0.113.9", "192.168.7.1"
	w := world{dead: map[string]bool{"eth0" + a: true}}
	expect := func(span time.Duration, want string, servers ...string) {
		t.Helper()
		w.run(span, servers...)
		if got := chosen(w.links, a) + chosen(w.links, other) + chosen(w.links, plant); got != want {
			t.Errorf("at %v: %s, want %s", w.now, got, want)
		}
	}
	expect(time.Minute, "eth1eth0eth0", a, b)
	w.dead["eth0"+b] = true
	expect(time.Minute, "eth1eth1eth0", a, b)
	clear(w.dead)
	expect(probeInterval, "eth1eth1eth0", a, b)
	expect(passesMin*probeInterval, "eth0eth0eth0", a, b)
	w.dead["eth0"+a] = true
	expect(time.Minute, "eth1eth0eth0", a)
	expect(forgetAfter+time.Minute, "eth0eth0eth0")
}

func TestForgedErrorsCauseFewProbes(t *testing.T) {
	var w world
	for i := range 1000 {
		if i%500 == 0 {
			w.run(time.Second)
		}
		w.suspect(w.now, endpoint{AddrPort: netip.AddrPortFrom(netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}), 1)})
	}
	w.run(time.Second)
	if w.probes != targetsMax || len(w.targets) != targetsMax {
		t.Errorf("%d probes of %d targets", w.probes, len(w.targets))
	}
}

func FuzzICMPErrors(f *testing.F) {
	ip := packet(netip.MustParseAddr("192.0.2.9"), nil)
	f.Add(slices.Concat(ip[:ipHeader], []byte{3, 0, 0, 0, 0, 0, 0, 0}, ip))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, parse := range []func([]byte) (netip.AddrPort, endpoint){undelivered4, undelivered6} {
			if local, remote := parse(b); local.IsValid() != remote.IsValid() {
				t.Errorf("%v to %v", local, remote)
			}
		}
	})
}
