package discovery

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"cairn/platform/loopback"
)

// machine is another machine on the LAN: a thread in a network namespace of its own.
type machine struct {
	t  *testing.T
	do chan func()
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	m := &machine{t, make(chan func())}
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		for f := range m.do {
			f()
		}
	}()
	t.Cleanup(func() { close(m.do) })
	m.run(func() {
		if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
			t.Error(err)
		}
		loopback.IP(t, "link set lo up")
	})
	return m
}

// run runs f on the machine. Sockets that f itself opens are the machine's.
func (m *machine) run(f func()) {
	done := make(chan struct{})
	m.do <- func() { defer close(done); f() }
	<-done
}

// connect gives both machines an end of a cable, with the same name and without an address.
func (m *machine) connect(name string) {
	m.t.Helper()
	var thread int
	m.run(func() { thread = syscall.Gettid() })
	loopback.IP(m.t, "link add "+name+" type veth peer name far")
	loopback.IP(m.t, "link set far netns "+strconv.Itoa(thread))
	m.run(func() {
		loopback.IP(m.t, "link set far name "+name)
		loopback.IP(m.t, "link set "+name+" up")
	})
}

// find browses on the machine until enough is true for a service, and fails after some time.
func (m *machine) find(kind string, enough func(Service) bool) {
	m.t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	last := "nothing"
	for time.Now().Before(deadline) {
		ctx, cancel := context.WithTimeout(m.t.Context(), 4*time.Second)
		ok := false
		m.run(func() {
			err := new(Network).Browse(ctx, kind, func(s Service) {
				last = s.Instance + " at " + texts(s.Addresses)
				if enough(s) {
					ok = true
					cancel()
				}
			})
			if err != nil { // an IPv6 address takes a second before it can be used
				last = err.Error()
				time.Sleep(50 * time.Millisecond)
			}
		})
		cancel()
		if ok {
			return
		}
	}
	m.t.Fatalf("%s: %s at last", kind, last)
}

// lines are those of a log.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

func (l lines) await(t *testing.T, what string) {
	t.Helper()
	select {
	case line := <-l:
		if !strings.Contains(line, what) {
			t.Fatalf("the log says %q, want %q", line, what)
		}
	case <-time.After(20 * time.Second):
		t.Fatalf("the log does not say %q", what)
	}
}

func announceHere(t *testing.T, services ...Service) lines {
	t.Helper()
	reported := make(lines, 100)
	a := new(Network).Announce("cairn-ab12", slog.New(slog.NewTextHandler(reported, nil)))
	t.Cleanup(func() { _ = a.Close() })
	a.Set(services)
	return reported
}

const announcing, leaving = "announcing this node", "another program uses UDP port 5353"

// Names and text arrive as they were given, whatever they hold.
func TestAnnouncedServicesAreFound(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	other := newMachine(t)
	other.connect("lan")
	loopback.IP(t, "link set lan up")
	loopback.IP(t, "addr add 192.0.2.1/24 dev lan")
	other.run(func() { loopback.IP(t, "addr add 192.0.2.2/24 dev lan") })
	text := map[string]string{"cluster": `a\b=c`, "empty": "", "long": strings.Repeat("x", 300)}
	reported := announceHere(t,
		Service{Kind: "_cairn._tcp", Instance: `Küche 1.2 "a\b"`, Port: 9601, Text: text},
		Service{Kind: "_kafka._tcp", Instance: "kitchen", Port: 9092, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.77")}},
		Service{Kind: "_cairn._tcp", Port: 1})
	reported.await(t, "cannot announce a service")
	reported.await(t, announcing)
	other.find("_cairn._tcp", func(s Service) bool {
		if s.Instance != `Küche 1.2 "a\b"` || s.Port != 9601 || s.Kind != "_cairn._tcp" {
			t.Errorf("found %+v", s)
		}
		if v, ok := s.Text["empty"]; !ok || v != "" || s.Text["cluster"] != `a\b=c` || len(s.Text["long"]) != 250 || !strings.HasPrefix(s.Text["addresses"], "192.0.2.1") {
			t.Errorf("text %q", s.Text)
		}
		return slices.Contains(s.Addresses, netip.MustParseAddr("192.0.2.1"))
	})
	other.find("_kafka._tcp", func(s Service) bool { return texts(s.Addresses) == "192.0.2.77" })
	other.run(func() {
		if got := lookup(t, &Network{system: unknown}, "CAIRN-ab12.local"); !strings.HasPrefix(got, "192.0.2.1") {
			t.Errorf("cairn-ab12.local is %q", got)
		}
	})
}

// A switch may need 40 s before its link is up. A cable without IPv6 and one without IPv4 serve
// too.
func TestInterfacesComeAndGo(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	reported := announceHere(t, Service{Kind: "_cairn._tcp", Instance: "one", Port: 9601})
	other := newMachine(t)
	other.connect("four")
	if err := os.WriteFile("/proc/sys/net/ipv6/conf/four/disable_ipv6", []byte("1"), 0); err != nil {
		t.Fatal(err)
	}
	other.run(func() { loopback.IP(t, "addr add 192.0.2.2/24 dev four") })
	loopback.IP(t, "addr add 192.0.2.1/24 dev four")
	loopback.IP(t, "link set four up")
	reported.await(t, announcing)
	other.find("_cairn._tcp", func(s Service) bool { return texts(s.Addresses[:1]) == "192.0.2.1" })
	loopback.IP(t, "link del four")
	other.connect("six")
	loopback.IP(t, "link set six up")
	other.find("_cairn._tcp", func(s Service) bool { return s.Addresses[0].IsLinkLocalUnicast() && s.Addresses[0].Zone() == "six" })
}

// Unicast packets of the port would go astray beside Avahi.
func TestNothingIsAnsweredBesideAnotherProgram(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	loopback.IP(t, "link add lan type veth peer name nobody")
	loopback.IP(t, "addr add 192.0.2.1/24 dev lan")
	loopback.IP(t, "link set lan up")
	bind := func(family int, to syscall.Sockaddr) (end func()) {
		fd, err := syscall.Socket(family, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
		if err == nil {
			err = errors.Join(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1), syscall.Bind(fd, to))
		}
		if err != nil {
			t.Fatal(err)
		}
		return func() { _ = syscall.Close(fd) }
	}
	first := bind(syscall.AF_INET, &syscall.SockaddrInet4{Port: port})
	reported := announceHere(t, Service{Kind: "_cairn._tcp", Instance: "one", Port: 9601})
	reported.await(t, leaving)
	first()
	reported.await(t, announcing)
	defer bind(syscall.AF_INET, &syscall.SockaddrInet4{Port: port, Addr: [4]byte(group4.To4())})() // gets no unicast packets: it is in nobody's way
	later := bind(syscall.AF_INET6, &syscall.SockaddrInet6{Port: port})
	reported.await(t, leaving)
	later()
	reported.await(t, announcing)
}

// However many interfaces there are, a question is answered once, and only if it came by multicast:
// others might come from anywhere.
func TestAQuestionIsAnsweredOnce(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	other := newMachine(t)
	for i, name := range []string{"one", "two", "three"} {
		other.connect(name)
		loopback.IP(t, "link set "+name+" up")
		loopback.IP(t, "addr add 192.0."+strconv.Itoa(i)+".1/24 dev "+name)
		other.run(func() { loopback.IP(t, "addr add 192.0."+strconv.Itoa(i)+".2/24 dev "+name) })
	}
	loopback.IP(t, "-6 addr add 2001:db8::1/64 dev two nodad")
	other.run(func() { loopback.IP(t, "-6 addr add 2001:db8::2/64 dev two nodad") })
	announceHere(t, Service{Kind: "_cairn._tcp", Instance: "one", Port: 9601}, Service{Kind: "_kafka._tcp", Instance: "one", Port: 9092},
		Service{Kind: "_zookeeper._tcp", Instance: "one", Port: 2181}).await(t, announcing)
	other.find("_cairn._tcp", func(Service) bool { return true })
	for _, family := range []struct {
		network, from string
		unicast       []string
		multicast     *net.UDPAddr
	}{
		{"udp4", "192.0.1.2:0", []string{"192.0.1.1:5353", "192.0.2.1:5353"}, &net.UDPAddr{IP: group4, Port: port}},
		{"udp6", "[2001:db8::2]:0", []string{"[2001:db8::1]:5353"}, &net.UDPAddr{IP: group6, Port: port, Zone: "two"}},
	} {
		var c *net.UDPConn
		other.run(func() {
			var err error
			if c, err = listen(family.network, family.from, func(int) error { return nil }); err != nil {
				t.Error(err)
			}
			if family.network == "udp6" { // the group's zone is an interface of that machine
				i, err := net.InterfaceByName("two")
				if err != nil {
					t.Error(err)
				}
				family.multicast.Zone = strconv.Itoa(i.Index)
			}
		})
		request := func(kind string, to *net.UDPAddr) {
			b, err := new(dns.Msg).SetQuestion(domain(kind), dns.TypePTR).Pack()
			if err == nil {
				_, err = c.WriteToUDP(b, to)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		b := make([]byte, packetBytesMax)
		respond := func(timeout time.Duration) (string, error) {
			_ = c.SetReadDeadline(time.Now().Add(timeout))
			n, err := c.Read(b)
			if err != nil {
				return "", err
			}
			m := new(dns.Msg)
			if err := m.Unpack(b[:n]); err != nil || len(m.Answer) == 0 {
				t.Fatalf("%v in %x", err, b[:n])
			}
			return m.Answer[0].Header().Name, nil
		}
		const early = "_zookeeper._tcp"
		for range 100 { // the kernel drops packets until it has noticed that a link is up
			request(early, family.multicast)
			if _, err := respond(200 * time.Millisecond); err == nil {
				break
			}
		}
		for _, to := range family.unicast {
			request("_cairn._tcp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort(to)))
		}
		request("_cairn._tcp", family.multicast)
		request("_kafka._tcp", family.multicast)
		var got []string
		for !slices.Contains(got, domain("_kafka._tcp")) {
			name, err := respond(20 * time.Second)
			if err != nil {
				t.Fatalf("%s: %v after answers about %v", family.network, err, got)
			}
			if name != domain(early) {
				got = append(got, name)
			}
		}
		if len(got) != 2 {
			t.Errorf("%s: answers about %v", family.network, got)
		}
		_ = c.Close()
	}
}
