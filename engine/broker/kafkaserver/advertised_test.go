package kafkaserver

import (
	"maps"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/platform/loopback"
)

func TestClientsAreToldWhatTheyCanUse(t *testing.T) {
	for _, test := range []struct{ local, others, want string }{
		{"192.0.2.1", "", "192.0.2.1"},
		{"::ffff:192.0.2.1", "", "192.0.2.1"},
		{"2001:db8::1", "", "2001:db8::1"},
		{"fe80::1%eth0", "fe80::1 2001:db8::1 192.0.2.1 192.0.2.2", "192.0.2.1"},
		{"fe80::1%eth0", "169.254.1.1 192.0.2.1", "192.0.2.1"},
		{"fe80::1%eth0", "fe80::1 2001:db8::1", "2001:db8::1"},
		{"fe80::1%eth0", "fe80::1 169.254.1.1", "169.254.1.1"},
		{"fe80::1%eth0", "fe80::1", "fe80::1%eth0"},
		{"fe80::1%eth0", "", "fe80::1%eth0"},
	} {
		got := advertisedHost(netip.MustParseAddr(test.local), func(zone string) (list []netip.Addr) {
			if zone != "eth0" {
				t.Errorf("%s: asks for the addresses of %q", test.local, zone)
			}
			for _, text := range strings.Fields(test.others) {
				list = append(list, netip.MustParseAddr(text))
			}
			return list
		})
		if got != test.want {
			t.Errorf("%s of an interface with %s: told %s, want %s", test.local, test.others, got, test.want)
		}
	}
}

// A broker that listens on every interface is told under the host at which this node reaches it,
// never as 0.0.0.0.
func TestOtherBrokersHaveAHost(t *testing.T) {
	r := newRig(t, func(c *rigConfig) {
		c.config.PeerHost = func(broker int32, _ string) string {
			return map[int32]string{2: "two.example", 3: "three.example"}[broker]
		}
	})
	for id, host := range map[int32]string{2: "0.0.0.0", 3: "::", 4: "0.0.0.0", 5: "", 6: "six.example"} {
		r.broker(id, host, 9092)
	}
	reported := map[int32]string{}
	for _, b := range query(r.dial(), 1, kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()).Brokers {
		reported[b.NodeID] = b.Host
	}
	want := map[int32]string{rigBroker: "127.0.0.1", 2: "two.example", 3: "three.example", 6: "six.example"}
	if !maps.Equal(reported, want) {
		t.Errorf("told %v, want %v", reported, want)
	}
}

// Who resolves raspberrypi.local may come by its link-local IPv6 address, and is told another one
// of the same interface.
func TestClientsThatComeByALinkLocalAddress(t *testing.T) {
	if !loopback.InNamespace(t) {
		return
	}
	for _, line := range []string{
		"link add e0 type veth peer name e1", "link set e1 up", "link set e0 up", "-6 addr flush dev e0", "-6 addr add fe80::7/64 dev e0 nodad", "addr add 192.0.2.7/24 dev e0",
	} {
		loopback.IP(t, line)
	}
	r := newRig(t, withListener(ListenerConfig{Name: "PLAINTEXT", Address: "[::]:0"}))
	_, port, _ := net.SplitHostPort(r.address)
	nc, err := net.Dial("tcp", "[fe80::7%e0]:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	reported := query(&client{t: t, conn: nc}, 1, kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()).Brokers
	if len(reported) != 1 || reported[0].Host != "192.0.2.7" {
		t.Errorf("told %+v", reported)
	}
}
