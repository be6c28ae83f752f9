package network

import (
	"encoding/binary"
	"slices"
	"testing"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

func TestUplinkFilter(t *testing.T) {
	vm, err := bpf.NewVM(responsesOnly())
	if err != nil {
		t.Fatal(err)
	}
	const tcp, udp = unix.IPPROTO_TCP, unix.IPPROTO_UDP
	for name, c := range map[string]struct {
		protocol, flags  byte
		from, to         uint16
		fragment, passes bool
	}{
		"SYN":                 {tcp, 0x02, 53, 40000, false, false},
		"SYN with ECN":        {tcp, 0xc2, 50000, 9092, false, false},
		"SYN-ACK":             {tcp, 0x12, 9092, 40000, false, true},
		"RST":                 {tcp, 0x04, 9092, 40000, false, true},
		"TCP fragment":        {tcp, 0x10, 50000, 9092, true, false},
		"DNS response":        {udp, 0, 53, 40000, false, true},
		"NTP response":        {udp, 0, 123, 40000, false, true},
		"DHCP response":       {udp, 0, 67, 68, false, true},
		"mDNS":                {udp, 0, 5353, 5353, false, false},
		"syslog from port 53": {udp, 0, 53, 514, false, false},
		"syslog in fragments": {udp, 0, 50000, 514, true, false},
		"a high UDP port":     {udp, 0, 50000, 40000, false, false},
	} {
		body, ip4, ip6 := make([]byte, 20), make([]byte, ipHeader+4), make([]byte, ip6Header)
		binary.BigEndian.PutUint32(body, uint32(c.from)<<16|uint32(c.to))
		body[13], ip4[0], ip4[9], ip6[6] = c.flags, 0x46, c.protocol, c.protocol
		if c.fragment {
			ip4[6], ip6[6] = 0x20, unix.IPPROTO_FRAGMENT
		}
		for kind, ip := range map[string][]byte{"\x08\x00": ip4, "\x86\xdd": ip6} {
			if verdict, err := vm.Run(slices.Concat(make([]byte, 12), []byte(kind), ip, body)); err != nil || (verdict == 0) != c.passes {
				t.Errorf("%s in %x: verdict %d, %v", name, kind, verdict, err)
			}
		}
	}
}
