package discovery

import (
	"net"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"cairn/platform/loopback"
)

// Behind a firewall only packets to port 5353 arrive. In both families, a query from that port must
// get its response there.
func TestPort5353IsEnough(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	other := newMachine(t)
	other.connect("lan")
	loopback.IP(t, "link set lan up")
	loopback.IP(t, "addr add 192.0.2.1/24 dev lan")
	loopback.IP(t, "-6 addr add fe80::1/64 dev lan nodad")
	other.run(func() {
		loopback.IP(t, "addr add 192.0.2.2/24 dev lan")
		loopback.IP(t, "-6 addr add fe80::2/64 dev lan nodad")
	})
	announceHere(t, nodeService).await(t, announcing)
	var links []*link
	other.run(func() {
		var err error
		if links, err = openLinks(); err != nil {
			t.Error(err)
		}
	})
	links = slices.DeleteFunc(links, func(l *link) bool { return l.conn.LocalAddr().(*net.UDPAddr).Port != port })
	if len(links) != 2 {
		t.Fatalf("%d sockets on port %d, want one for each family", len(links), port)
	}
	b := make([]byte, packetBytesMax)
	for _, l := range links {
		// Announcements have no NSEC record, so only the query can cause one.
		for deadline, found := time.Now().Add(20*time.Second), false; !found; {
			if time.Now().After(deadline) {
				t.Fatalf("no multicast response to %v", l.group)
			}
			_ = l.conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
			n, from, err := l.conn.ReadFromUDPAddrPort(b)
			if err != nil {
				sender{links: []*link{l}, name: testHost, types: []uint16{dns.TypeMX}}.send()
			} else if m := l.parseResponse(b[:n], from); m != nil {
				found = len(m.Answer) == 1 && m.Answer[0].Header().Rrtype == dns.TypeNSEC
			}
		}
	}
}
