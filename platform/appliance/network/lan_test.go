package network

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"cairn/platform/appliance/network/lease"
	"cairn/platform/appliance/settings"
	"cairn/platform/clock"
	"cairn/platform/loopback"
)

// router is a machine of its own, in a network namespace, that this one is connected to. Its shell
// takes commands. All that it starts ends with it.
type router struct {
	t   *testing.T
	net string // the first three bytes of its network
	pid int    // of its shell, which names its namespace
	in  io.Writer
	out *bufio.Scanner
	log string // what its DHCP server did
}

// connect makes a router whose card lan is the other end of this machine's card.
func connect(t *testing.T, card string) *router { return connectTo(t, card, "192.0.2") }

func connectTo(t *testing.T, card, network string) *router {
	t.Helper()
	if _, err := exec.LookPath("dnsmasq"); err != nil {
		if os.Getenv("CAIRN_DNSMASQ") != "" {
			t.Fatal(err)
		}
		t.Skip("needs dnsmasq; test/suites/dhcp/run installs it")
	}
	c := exec.Command("sh", "-c", `while read -r line; do eval "$line"; echo "end $?"; done`)
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	in, _ := c.StdinPipe()
	out, _ := c.StdoutPipe()
	c.Stderr = os.Stderr
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { in.Close(); c.Process.Kill(); c.Wait() })
	r := &router{t: t, net: network, pid: c.Process.Pid, in: in, out: bufio.NewScanner(out), log: filepath.Join(t.TempDir(), "log")}
	r.run("echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad") // its addresses can be used at once
	loopback.IP(t, "link add "+card+" type veth peer name lan netns "+fmt.Sprint(c.Process.Pid))
	r.run("ip link set lo up && ip link set lan up && ip addr add " + network + ".1/24 dev lan")
	return r
}

func (r *router) run(command string) {
	r.t.Helper()
	fmt.Fprintln(r.in, command)
	for r.out.Scan() {
		if line := r.out.Text(); strings.HasPrefix(line, "end ") {
			if line != "end 0" {
				r.t.Fatalf("%s: %s", command, line)
			}
			return
		}
	}
	r.t.Fatalf("%s: the shell is gone", command)
}

// serve starts dnsmasq, which returns when it is ready.
func (r *router) serve(options string) {
	r.t.Helper()
	r.run("dnsmasq --conf-file=/dev/null --no-resolv --no-hosts --port=0 --user=root --pid-file=" + r.log + ".pid --interface=lan --bind-interfaces --no-ping --log-dhcp " +
		strings.ReplaceAll("--log-facility="+r.log+" --dhcp-leasefile="+r.log+".leases --dhcp-range=192.0.2.50,192.0.2.99,1h "+
			"--dhcp-option=option:router,192.0.2.1 --dhcp-option=option:dns-server,192.0.2.1 --dhcp-option=option:ntp-server,192.0.2.1 --domain=plant.example ", "192.0.2", r.net) + options)
}

// reported returns the messages that the DHCP server logged since the last call.
func (r *router) reported() (messages []string) {
	b, _ := os.ReadFile(r.log)
	for _, word := range strings.Fields(string(b)) {
		if kind, _, _ := strings.Cut(word, "("); strings.HasPrefix(kind, "DHCP") && len(kind) > 5 && strings.HasSuffix(word, "(lan)") {
			messages = append(messages, kind)
		}
	}
	os.Truncate(r.log, 0)
	return messages
}

// later is a clock that a test may put forward.
type later struct {
	clock.Clock
	by atomic.Int64
}

func (l *later) Now() clock.Now {
	n := l.Clock.Now()
	return clock.Now{Mono: n.Mono + time.Duration(l.by.Load()), Wall: n.Wall.Add(time.Duration(l.by.Load()))}
}

// machine is a Network that runs.
type machine struct {
	*Network
	t      *testing.T
	clock  *later
	states chan State
	stop   func()
	speed  int // how much faster its clock runs while it waits
}

func startMachine(t *testing.T, dir string, s settings.Network) *machine {
	t.Helper()
	m := &machine{t: t, clock: &later{Clock: clock.System()}, states: make(chan State, 1000)}
	m.run(New(Config{Settings: s, Etc: dir, Leases: filepath.Join(dir, "leases"), Changed: func(s State) { m.states <- s }}))
	return m
}

func (m *machine) run(n *Network) {
	t := m.t
	m.Network = n
	m.Network.clock = m.clock
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	m.stop = func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		done <- nil // it may be called again
	}
	t.Cleanup(m.stop)
}

// await waits until the state is as wanted.
func (m *machine) await(what string, is func(s State) bool) State {
	m.t.Helper()
	began, last := time.Now(), State{}
	timeout := time.After(10 * time.Second)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if m.speed > 1 {
				m.clock.by.Add(int64(m.speed-1) * int64(20*time.Millisecond))
				m.post(func() {})
			}
		case last = <-m.states:
			if is(last) {
				m.t.Logf("%s after %v", what, time.Since(began).Round(time.Millisecond))
				return last
			}
		case <-timeout:
			text, _ := os.ReadFile(filepath.Join(m.config.Etc, "resolv.conf"))
			routes, _ := exec.Command("ip", "-6", "route").CombinedOutput()
			m.t.Fatalf("%s: not after %v\n%+v\n%s%s", what, time.Since(began), last, text, routes)
		}
	}
}

// ipv4 is the first IPv4 address of the first link.
func ipv4(s State) string {
	if len(s.Links) > 0 {
		for _, a := range s.Links[0].Addresses {
			if a.Addr().Is4() {
				return a.String()
			}
		}
	}
	return ""
}

// A machine against a real DHCP server, from the first address to the next start.
func TestDHCPServer(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	r, dir := connect(t, "eth0"), t.TempDir()
	r.serve("")
	m := startMachine(t, dir, settings.Network{HostName: "press-3"})
	s := m.await("an address", func(s State) bool { return strings.HasPrefix(ipv4(s), "192.0.2.") })
	address := ipv4(s)
	if !responded(s) {
		s = m.await("a gateway that answers", func(s State) bool { return responded(s) })
	}
	if got := r.reported(); !slices.Equal(got, []string{"DHCPDISCOVER", "DHCPOFFER", "DHCPREQUEST", "DHCPACK"}) {
		t.Errorf("the server said %v", got)
	}
	if !slices.Equal(s.TimeServers, []string{"192.0.2.1"}) || !s.FromDHCP || len(s.Problems) > 0 {
		t.Errorf("%+v", s)
	}
	if b, _ := os.ReadFile(filepath.Join(dir, "resolv.conf")); string(b) != "nameserver 192.0.2.1\noptions timeout:2 attempts:2\nsearch plant.example\n" {
		t.Errorf("resolv.conf: %s", b)
	}

	// The lease is renewed by a question to its server alone.
	m.clock.by.Add(int64(31 * time.Minute))
	for began, renewed := time.Now(), make(chan bool, 1); ; {
		m.post(func() {
			c := m.ports["eth0"].client
			renewed <- !c.Waiting() && c.Lease().Ends.After(m.clock.Now().Wall.Add(59*time.Minute))
		})
		if <-renewed {
			break
		}
		if time.Since(began) > 10*time.Second {
			t.Fatal("the lease was not renewed")
		}
	}
	if got := r.reported(); !slices.Equal(got, []string{"DHCPREQUEST", "DHCPACK"}) {
		t.Errorf("the server said %v", got)
	}

	// A cable that is pulled leaves the address. Its return is noticed.
	r.run("ip link set lan down")
	s = m.await("no cable", func(s State) bool { return !s.Links[0].Connected })
	if ipv4(s) != address || responded(s) {
		t.Errorf("has %s without a cable: %+v", ipv4(s), responded(s))
	}
	r.run("ip link set lan up")
	m.await("the cable", func(s State) bool { return responded(s) && ipv4(s) == address })

	// The next start asks for the same address at once.
	m.stop()
	loopback.IP(t, "addr flush dev eth0")
	r.reported()
	m = startMachine(t, dir, settings.Network{HostName: "press-3"})
	m.await("the same address", func(s State) bool { return ipv4(s) == address })
	if got := r.reported(); !slices.Equal(got, []string{"DHCPREQUEST", "DHCPACK"}) {
		t.Errorf("the server said %v", got)
	}

	// Fixed addresses replace the lease, and the lease comes back after them.
	fixed := settings.Card{Name: "eth0", Addressing: settings.Addressing{Addresses: []string{"192.0.2.20/24"}, Gateways: []string{"192.0.2.1"}}}
	links := 1
	if exec.Command("ip", "link", "add", "link", "eth0", "name", "try", "type", "vlan", "id", "9").Run() == nil { // not every kernel has VLANs
		loopback.IP(t, "link delete try")
		fixed.VLANs, links = []settings.VLAN{{ID: 7}}, 2
	}
	m.stop()
	m = startMachine(t, dir, settings.Network{Cards: []settings.Card{fixed}})
	s = m.await("a fixed address", func(s State) bool { return ipv4(s) == "192.0.2.20/24" && responded(s) && len(s.Links) == links })
	if s.Links[links-1].Name != []string{"eth0", "eth0.7"}[links-1] || len(s.Problems) > 0 {
		t.Errorf("%+v", s)
	}
	m.stop()
	m = startMachine(t, dir, settings.Network{})
	m.await("the lease again", func(s State) bool { return ipv4(s) == address && len(s.Links) == 1 })
}

// The server grants an address that another machine has configured statically.
func TestAddressInUse(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	r := connect(t, "eth0")
	r.serve("--dhcp-sequential-ip")
	// dnsmasq never offers an address of its own interface, but Linux answers ARP for all interfaces.
	r.run("ip addr add 192.0.2.50/32 dev lo")
	m := startMachine(t, t.TempDir(), settings.Network{})
	m.await("the conflict", func(s State) bool {
		if ipv4(s) == "192.0.2.50/24" {
			t.Fatal("the machine uses the address of another")
		}
		return strings.Contains(s.String(), "192.0.2.50 is already in use")
	})
	m.speed = 10
	s := m.await("another address", func(s State) bool { return strings.HasPrefix(ipv4(s), "192.0.2.") })
	if got := r.reported(); ipv4(s) == "192.0.2.50/24" || len(s.Problems) > 0 || !slices.Contains(got, "DHCPDECLINE") {
		t.Errorf("the server said %v; %+v", got, s)
	}
}

// After a power cut, a machine that starts before the router goes on with its last address.
func TestRouterThatStartsLater(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	r, dir := connect(t, "eth0"), t.TempDir()
	m := startMachine(t, dir, settings.Network{})
	m.speed = 10
	m.await("a link-local address", func(s State) bool {
		a, err := netip.ParsePrefix(ipv4(s))
		return err == nil && lease.LinkLocal.Contains(a.Addr()) && s.Links[0].Waiting
	})
	r.serve("")
	s := m.await("the server", func(s State) bool { return strings.HasPrefix(ipv4(s), "192.0.2.") })
	address := ipv4(s)
	m.stop()

	loopback.IP(t, "addr flush dev eth0")
	r.run("kill -9 $(cat " + r.log + ".pid)")
	m = startMachine(t, dir, settings.Network{})
	m.speed = 10
	m.await("the last address", func(s State) bool { return ipv4(s) == address && responded(s) })
}

// Routers say how a machine comes by IPv6 addresses and name servers.
func TestIPv6(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	for _, setting := range []string{"accept_dad", "router_solicitation_delay"} { // both are waiting
		if err := os.WriteFile("/proc/sys/net/ipv6/conf/default/"+setting, []byte("0"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range []struct{ mode, address string }{
		{"slaac", "2001:db8:1:"},              // the machine makes its address itself
		{"slaac,ra-stateless", "2001:db8:1:"}, // and asks for the rest
		{"", "2001:db8:1::"},                  // all comes by DHCPv6
	} {
		r, dir, card := connect(t, fmt.Sprint("eth", i)), t.TempDir(), fmt.Sprint("eth", i)
		r.run("ip -6 addr add 2001:db8:1::1/64 dev lan nodad && echo 1 >/proc/sys/net/ipv6/conf/all/forwarding")
		r.serve("--enable-ra --ra-param=lan,10,1800 --dhcp-option=option6:dns-server,[2001:db8:1::1] --dhcp-range=2001:db8:1::50,2001:db8:1::5f," + strings.Trim(c.mode+",64,1h", ","))
		m := startMachine(t, dir, settings.Network{})
		m.await("IPv6 "+c.mode, func(s State) bool {
			text, _ := os.ReadFile(filepath.Join(dir, "resolv.conf"))
			return len(s.Links) == 1 && strings.Contains(string(text), "nameserver 2001:db8:1::1\n") && len(s.Links[0].Reachable) == 2 &&
				slices.ContainsFunc(s.Links[0].Addresses, func(a netip.Prefix) bool { return strings.HasPrefix(a.String(), c.address) })
		})
		if c.mode == "" && !slices.Contains(r.reported(), "DHCPREPLY") {
			t.Error("no DHCPv6 server was asked")
		}
		m.stop()
		loopback.IP(t, "link delete "+card)
	}
}

// Of two cards, the second one leads on when the first one's cable is pulled. A machine whose cards
// have no hardware addresses of their own keeps those that it gave them.
func TestSecondCard(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	first, second, dir := connect(t, "eth0"), connectTo(t, "eth1", "198.51.100"), t.TempDir()
	first.serve("")
	second.serve("")
	m := &machine{t: t, clock: &later{Clock: clock.System()}, states: make(chan State, 1000)}
	m.run(New(Config{Etc: dir, Machine: "a7", Changed: func(s State) { m.states <- s }}))
	gateways := func(s State, counts ...int) bool {
		return len(s.Links) == 2 && len(s.Links[0].Reachable) == counts[0] && len(s.Links[1].Reachable) == counts[1]
	}
	s := m.await("both", func(s State) bool { return gateways(s, 1, 1) })
	if want := m.stable(found{Link: Link{Name: "eth1"}, random: true}).String(); s.Links[1].MAC != want || s.Links[0].MAC == want {
		t.Errorf("eth1 has %s, want %s", s.Links[1].MAC, want)
	}
	out, err := exec.Command("ip", "route", "get", "203.0.113.1").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "dev eth0") {
		t.Errorf("%s %v", out, err)
	}
	first.run("ip link set lan down")
	m.await("no cable", func(s State) bool { return !s.Links[0].Connected })
	m.speed = 10
	s = m.await("no gateway", func(s State) bool { return len(s.Links[0].Gateways) == 0 })
	if len(s.Links[0].Addresses) == 0 || !responded(s) {
		t.Errorf("%+v", s)
	}
	if out, err = exec.Command("ip", "route", "get", "203.0.113.1").CombinedOutput(); err != nil || !strings.Contains(string(out), "dev eth1") {
		t.Errorf("%s %v", out, err)
	}
}

// A card that is plugged in later is connected, and one that is gone is forgotten.
func TestCardThatComesLater(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	if _, err := exec.LookPath("dnsmasq"); err != nil {
		connect(t, "eth0") // says what is missing
	}
	m := startMachine(t, t.TempDir(), settings.Network{})
	m.await("nothing", func(s State) bool { return len(s.Links) == 0 })
	connect(t, "eth1").serve("")
	m.await("an address", func(s State) bool { return addressed(s) })
	loopback.IP(t, "link delete eth1")
	m.await("nothing", func(s State) bool { return len(s.Links) == 0 && !addressed(s) })
}

func addressed(s State) bool { _, address, _ := s.Reaches(); return address }
func responded(s State) bool { _, _, gateway := s.Reaches(); return gateway }
