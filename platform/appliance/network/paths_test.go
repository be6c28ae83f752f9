package network

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/settings"
	"cairn/platform/loopback"
)

func staticCard(name, net4, net6 string) settings.Card {
	return settings.Card{Name: name, Addressing: settings.Addressing{
		Addresses: []string{net4 + ".9/24", net6 + "::9/64"}, Gateways: []string{net4 + ".1", net6 + "::1"},
	}}
}

// inside calls f in the router's network namespace, to which the sockets that f opens then belong.
func (r *router) inside(f func() error) error {
	enter := func(name string) error {
		namespace, err := os.Open(name)
		if err != nil {
			return err
		}
		return errors.Join(unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET), namespace.Close())
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, _ := os.Open("/proc/thread-self/ns/net")
	defer home.Close()
	if err := enter(fmt.Sprintf("/proc/%d/ns/net", r.pid)); err != nil {
		r.t.Fatal(err)
	}
	return errors.Join(f(), enter(fmt.Sprint("/proc/self/fd/", home.Fd())))
}

var servers = []string{"203.0.113.1", "2001:db8:f::1"}

// twoUplinks returns two routers, each of which also has the addresses of servers and listens on port 80.
func twoUplinks(t *testing.T) (routers []*router, s settings.Network) {
	os.WriteFile(ipv6Conf+"/default/accept_dad", []byte("0"), 0o644)
	for i, net4 := range []string{"192.0.2", "198.51.100"} {
		name, net6 := fmt.Sprint("eth", i), fmt.Sprint("2001:db8:", i+1)
		r := connectTo(t, name, net4)
		r.run("ip addr add " + net6 + "::1/64 dev lan && ip addr add " + servers[0] + " dev lo && ip addr add " + servers[1] + " dev lo")
		r.run("echo 1 >/proc/sys/net/ipv4/ip_forward && echo 1 >/proc/sys/net/ipv6/conf/all/forwarding")
		var l net.Listener
		if err := r.inside(func() (err error) { l, err = net.Listen("tcp", ":80"); return err }); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		routers, s.Cards = append(routers, r), append(s.Cards, staticCard(name, net4, net6))
	}
	return routers, s
}

func allResponse(s State) bool {
	return len(s.Links) == 2 && len(s.Links[0].Reachable)+len(s.Links[1].Reachable) == 4 && len(s.Problems) == 0
}

func dial(address string) (net.Conn, error) {
	return net.DialTimeout("tcp", net.JoinHostPort(address, "80"), 5*time.Second)
}

// The first router reports a server as unreachable. Connections move to the second link, and back.
func TestRejectedPath(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	routers, s := twoUplinks(t)
	routers[0].run("echo 0 >/proc/sys/net/ipv4/icmp_ratelimit")
	m := startMachine(t, t.TempDir(), s)
	m.await("both gateways", allResponse)
	for _, server := range servers {
		m.speed = 1
		routers[0].run("ip addr del " + server + " dev lo 2>/dev/null")
		if _, err := dial(server); err == nil {
			t.Fatal("the first link is not preferred")
		}
		m.await("a detour", func(s State) bool { return strings.Contains(s.Routing(), "route "+server+"/") })
		c, err := dial(server)
		if err != nil {
			t.Fatal(err)
		}
		routers[0].run("ip addr add " + server + " dev lo")
		m.speed = 50
		m.await("its end", func(s State) bool { return len(s.Failures) == 0 && allResponse(s) })
		if _, err := c.Write([]byte("x")); !errors.Is(err, unix.ECONNABORTED) {
			t.Errorf("the connection to %s stays on the second link: %v", server, err)
		}
	}
}

// A client behind the second gateway gets responses, except while that link is for the uplink only.
func TestClientsOfTheSecondNetwork(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	routers, s := twoUplinks(t)
	l, err := net.Listen("tcp", ":40000")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, closed := range []bool{true, false} {
		s.Cards[1].UplinkOnly = closed
		m := startMachine(t, t.TempDir(), s)
		m.await("both gateways", func(s State) bool { return allResponse(s) && s.Links[1].UplinkOnly == closed })
		for i, own := range []string{"198.51.100.9:40000", "[2001:db8:2::9]:40000"} {
			if _, err := dial(s.Cards[1].Gateways[i]); err != nil {
				t.Error(err)
			}
			client := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(servers[i])}, Timeout: 5 * time.Second}
			if closed {
				client.Timeout = 300 * time.Millisecond
			}
			if err := routers[1].inside(func() error { _, err := client.Dial("tcp", own); return err }); (err != nil) != closed {
				t.Errorf("%s with uplink-only = %v: %v", own, closed, err)
			}
		}
		m.stop()
	}
}

// Metrics and default-route also apply to the routes from IPv6 router advertisements.
func TestTwoIPv6Routers(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	os.WriteFile(ipv6Conf+"/default/router_solicitation_delay", []byte("0"), 0o644)
	routers, _ := twoUplinks(t)
	for i, r := range routers {
		r.serve(fmt.Sprintf("--enable-ra --ra-param=lan,10,1800 --dhcp-range=2001:db8:%d::,slaac", i+1))
	}
	for _, c := range []struct {
		eth1   settings.Addressing
		routes int
		source string
	}{{settings.Addressing{Metric: new(5)}, 2, "[2001:db8:2:"}, {settings.Addressing{Metric: new(5), DefaultRoute: new(false)}, 1, "[2001:db8:1:"}} {
		m := startMachine(t, t.TempDir(), settings.Network{Cards: []settings.Card{{Name: "eth1", Addressing: c.eth1}}})
		m.await("the routes", func(s State) bool {
			return strings.Count(s.Routing(), "::/0") == c.routes && strings.Count(s.String(), "2001:db8:") == 2 && len(s.Problems) == 0
		})
		if conn, err := dial(servers[1]); err != nil || !strings.HasPrefix(conn.LocalAddr().String(), c.source) {
			t.Errorf("no connection from %s: %v", c.source, err)
		}
		m.stop()
	}
}
