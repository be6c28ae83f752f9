package discovery

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/miekg/dns"
)

// message is an answer with records in the text form of a zone file.
func message(t testing.TB, lines ...string) *dns.Msg {
	t.Helper()
	m := new(dns.Msg)
	m.Response = true
	for _, line := range lines {
		rr, err := dns.NewRR(line)
		if err != nil {
			t.Fatal(err)
		}
		m.Answer = append(m.Answer, rr)
	}
	b, err := m.Pack()
	if err == nil {
		err = m.Unpack(b)
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestServicesOfAnAnswer(t *testing.T) {
	const srv, a = "n._cairn._tcp.local. 120 SRV 0 0 9601 pi.local. ", "pi.local. 120 A 192.0.2.7"
	for _, test := range []struct {
		name    string
		records []string
		want    string
	}{
		{"whole", []string{srv, a, "pi.local. 120 AAAA fe80::7", `n._cairn._tcp.local. 120 TXT "a=1" "b" "a=2" "=c"`}, "n:9601 192.0.2.7 fe80::7%eth7 a=1 b="},
		{"in another spelling", []string{"N._Cairn._TCP.Local. 120 SRV 0 0 9601 PI.local.", a}, "N:9601 192.0.2.7"},
		{"without an address", []string{srv}, "n:9601 192.0.2.9"},
		{"this machine's own loopback", []string{srv, "pi.local. 120 A 127.0.0.1"}, "n:9601 192.0.2.9"},
		{"another kind", []string{"n._http._tcp.local. 120 SRV 0 0 80 pi.local."}, ""},
		{"a kind below", []string{"n.x._cairn._tcp.local. 120 SRV 0 0 80 pi.local."}, ""},
		{"a dot that ends no label", []string{`n\._cairn._tcp.local. 120 SRV 0 0 80 pi.local.`}, ""},
		{"the kind itself", []string{"_cairn._tcp.local. 120 SRV 0 0 80 pi.local."}, ""},
		{"a goodbye", []string{"n._cairn._tcp.local. 0 SRV 0 0 9601 pi.local."}, ""},
		{"no port", []string{"n._cairn._tcp.local. 120 SRV 0 0 0 pi.local."}, ""},
		{"what a terminal would obey", []string{`\027[2J._cairn._tcp.local. 120 SRV 0 0 9601 pi.local.`}, ""},
		{"text that a terminal would obey", []string{srv, a, `n._cairn._tcp.local. 120 TXT "a=\027[2J" "b=\255" "c=\195\182"`}, "n:9601 192.0.2.7 c=ö"},
	} {
		var got []string
		for _, s := range services(message(t, test.records...), "_cairn._tcp", "eth7", netip.MustParseAddr("192.0.2.9")) {
			got = append(got, fmt.Sprintf("%s:%d %s", s.Instance, s.Port, texts(s.Addresses)))
			for _, key := range slices.Sorted(maps.Keys(s.Text)) {
				got = append(got, key+"="+s.Text[key])
			}
		}
		if text := strings.Join(got, " "); text != test.want {
			t.Errorf("%s: %q, want %q", test.name, text, test.want)
		}
	}
}

// systemd-resolved says where a service is only when it is asked for that too. Who names ever new
// services does not make others ask for ever.
func TestFurtherQuestionsAreBounded(t *testing.T) {
	reply := records("_cairn._tcp.local. 120 PTR n._cairn._tcp.local.", "n._cairn._tcp.local. 120 SRV 0 0 9601 pi.local.")
	r := respond(t, reply)
	find := func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		got := ""
		err := (&Network{links: r.links}).Browse(ctx, "_cairn._tcp", func(s Service) {
			got = s.Instance + " " + texts(s.Addresses)
			cancel()
		})
		if err != nil || got != "n 127.0.0.1" {
			t.Fatalf("found %q, %v", got, err)
		}
	}
	if find(); r.requested.Load() != 2 {
		t.Errorf("%d questions for one service", r.requested.Load())
	}
	r = respond(t, func(q *dns.Msg) (all []*dns.Msg) {
		if q.Question[0].Qtype == dns.TypePTR {
			for i := range 100 {
				all = append(all, records(fmt.Sprintf("_cairn._tcp.local. 120 PTR n%d._cairn._tcp.local.", i))(q)...)
			}
		} else if q.Question[0].Name == fmt.Sprintf("n%d._cairn._tcp.local.", furtherMax-1) { // the last one
			all = reply(new(dns.Msg).SetQuestion(q.Question[0].Name, dns.TypeSRV))
		}
		return all
	})
	if find(); r.requested.Load() > 1+furtherMax {
		t.Errorf("%d questions for 100 services", r.requested.Load())
	}
}

// An address that an answer came from is sure to work here. But one that others can use too is
// better.
func TestAddressesComeInAnOrder(t *testing.T) {
	list := func(text string) (all []netip.Addr) {
		for _, a := range strings.Fields(text) {
			all = append(all, netip.MustParseAddr(a))
		}
		return all
	}
	var s foundService
	for _, test := range []struct{ named, from, want string }{
		{"fe80::1%z 192.0.2.1 192.0.2.2", "fe80::1%z", "192.0.2.1 192.0.2.2 fe80::1%z"},
		{"192.0.2.1", "192.0.2.1", ""},
		{"192.0.2.2", "192.0.2.2", ""},
		{"192.0.2.3", "192.0.2.3", "192.0.2.1 192.0.2.2 192.0.2.3 fe80::1%z"},
		{"192.0.2.3", "192.0.2.99", ""}, // somebody passed it on
		{"192.0.2.4 192.0.2.5", "192.0.2.5", "192.0.2.1 192.0.2.2 192.0.2.3 192.0.2.5 192.0.2.4 fe80::1%z"},
	} {
		got := ""
		if s.learn(list(test.named), netip.MustParseAddr(test.from)) {
			got = texts(s.Addresses)
		}
		if got != test.want {
			t.Errorf("after %q from %s: %q, want %q", test.named, test.from, got, test.want)
		}
	}
}

// A link-local address says nothing to other machines that hear of it. It is given where a moment
// brings no better one.
func TestLinkLocalAddressesAloneWait(t *testing.T) {
	var got []string
	b := &browser{kind: "_cairn._tcp", known: map[string]*foundService{}, found: func(s Service) { got = append(got, s.Instance+" "+texts(s.Addresses)) }}
	report := func(want string, do func()) {
		t.Helper()
		if do(); strings.Join(got, ", ") != want {
			t.Errorf("found %q, want %q", got, want)
		}
		got = nil
	}
	respond := func(instance, address string) func() {
		return func() {
			b.take(&link{zone: "z"}, netip.MustParseAddr("fe80::9%z"), message(t, instance+"._cairn._tcp.local. 120 SRV 0 0 9601 "+instance+".local.", instance+".local. 120 "+address))
		}
	}
	report("", respond("a", "AAAA fe80::1"))
	report("", respond("b", "AAAA fe80::2"))
	report("a 192.0.2.1 fe80::1%z", respond("a", "A 192.0.2.1"))
	report("b fe80::2%z", b.giveAll)
	report("c fe80::3%z", respond("c", "AAAA fe80::3"))
	b.end()
	report("", respond("d", "A 192.0.2.4"))
}

// Who answers with ever new services and addresses fills no memory.
func TestAFloodOfServicesIsBounded(t *testing.T) {
	r := respond(t, func(q *dns.Msg) (all []*dns.Msg) {
		record := func(name string, kind uint16) dns.RR_Header {
			return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: 120}
		}
		service := func(name, host string) dns.RR {
			return &dns.SRV{Hdr: record(name+"."+q.Question[0].Name, dns.TypeSRV), Port: 1, Target: host}
		}
		address := func(host string, last int) dns.RR {
			return &dns.A{Hdr: record(host, dns.TypeA), A: []byte{198, 18, 0, byte(last)}}
		}
		const many, few = "many.local.", "few.local."
		for i := range 20 {
			m := new(dns.Msg).SetReply(q)
			m.Answer = append(m.Answer, service("each", few), address(few, i/19)) // the last one has another address
			for j := range 15 {
				m.Answer = append(m.Answer, service(fmt.Sprintf("n%d", 15*i+j), many), address(many, 2*j), address(many, 2*j+1))
			}
			all = append(all, m)
		}
		return all
	})
	found := map[string]int{}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	err := (&Network{links: r.links}).Browse(ctx, "_cairn._tcp", func(s Service) {
		found[s.Instance] = len(s.Addresses)
		if s.Instance == "each" && len(s.Addresses) == 2 {
			cancel()
		}
	})
	if err != nil || len(found) != servicesMax || found["n0"] != addressesMax || found["each"] != 2 {
		t.Errorf("%d services, %d and %d addresses, %v", len(found), found["n0"], found["each"], err)
	}
}

func FuzzServices(f *testing.F) {
	for _, m := range []*dns.Msg{
		message(f, "n._cairn._tcp.local. 120 SRV 0 0 9601 pi.local.", "pi.local. 120 A 192.0.2.7", `n._cairn._tcp.local. 120 TXT "a=1" "b"`),
		message(f, `\009\.x._cairn._tcp.local. 120 SRV 0 0 9601 pi.local.`),
	} {
		b, err := m.Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		l := &link{group: &net.UDPAddr{Port: port}, zone: "z"}
		from := netip.MustParseAddrPort("[fe80::1%z]:5353")
		m := l.parseResponse(b, from)
		if m == nil {
			return
		}
		for _, s := range services(m, "_cairn._tcp", l.zone, from.Addr()) {
			harm := func(text string) bool { return strings.ContainsFunc(text, unicode.IsControl) }
			if s.Instance == "" || len(s.Instance) > 63 || harm(s.Instance) || s.Port < 1 || len(s.Addresses) == 0 || len(s.Text) > textsMax {
				t.Fatalf("%+v", s)
			}
			for key, value := range s.Text {
				if key == "" || len(key)+len(value) > 255 || harm(key+value) {
					t.Fatalf("%q=%q", key, value)
				}
			}
		}
	})
}
