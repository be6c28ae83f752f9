package discovery

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// stubResponder answers on loopback as a neighbour does on the link.
type stubResponder struct {
	conn      *net.UDPConn
	requested atomic.Int32
	// respond makes the packets for a question.
	respond func(q *dns.Msg) []*dns.Msg
}

func respond(t *testing.T, reply func(q *dns.Msg) []*dns.Msg) *stubResponder {
	t.Helper()
	c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	r := &stubResponder{conn: c, respond: reply}
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.serve()
	}()
	t.Cleanup(func() { _ = c.Close(); <-done })
	return r
}

func (r *stubResponder) serve() {
	b := make([]byte, packetBytesMax)
	for {
		n, from, err := r.conn.ReadFromUDP(b)
		if err != nil {
			return
		}
		q := new(dns.Msg)
		if q.Unpack(b[:n]) != nil {
			continue
		}
		r.requested.Add(1)
		for _, m := range r.respond(q) {
			out, err := m.Pack()
			if err == nil {
				_, _ = r.conn.WriteToUDP(out, from)
			}
		}
	}
}

// links asks the responder alone.
func (r *stubResponder) links() ([]*link, error) {
	c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}
	return []*link{{conn: c, group: r.conn.LocalAddr().(*net.UDPAddr), zone: "eth7", near: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/8")}}}, nil
}

// records answers a question of the right type with records in the text form of a zone file.
func records(lines ...string) func(*dns.Msg) []*dns.Msg {
	return func(q *dns.Msg) []*dns.Msg {
		m := new(dns.Msg).SetReply(q)
		for _, line := range lines {
			rr, err := dns.NewRR(line)
			if err != nil {
				panic(err)
			}
			if rr.Header().Rrtype == q.Question[0].Qtype {
				m.Answer = append(m.Answer, rr)
			}
		}
		if len(m.Answer) == 0 {
			return nil // as responders do
		}
		return []*dns.Msg{m}
	}
}

func unknown(context.Context, string) ([]netip.Addr, error) {
	return nil, &net.DNSError{Err: "no such host", IsNotFound: true}
}

func texts(addresses []netip.Addr) string {
	var list []string
	for _, a := range addresses {
		list = append(list, a.String())
	}
	return strings.Join(list, " ")
}

func lookup(t *testing.T, n *Network, host string) string {
	t.Helper()
	found, err := n.Lookup(t.Context(), host)
	if err != nil {
		t.Fatal(err)
	}
	return texts(found)
}

func TestNeighboursAreAskedForLocalNames(t *testing.T) {
	r := respond(t, records("pi-1.local. 120 A 192.0.2.7", "PI-1.local. 120 AAAA fe80::7", "pi-1.local. 120 AAAA 2001:db8::7", "pi-2.local. 120 A 192.0.2.8"))
	n := &Network{system: unknown, links: r.links}
	const want = "192.0.2.7 2001:db8::7 fe80::7%eth7" // what most machines reach comes first
	if got := lookup(t, n, "Pi-1.local"); got != want {
		t.Errorf("found %q, want %q", got, want)
	}
	requested := r.requested.Load()
	if got := lookup(t, n, "pi-1.LOCAL."); got != want || r.requested.Load() != requested {
		t.Errorf("a name in another spelling: %q, asked %d times more", got, r.requested.Load()-requested)
	}
	for _, host := range []string{"pi-1.lan", "local", "pi-1.local.lan"} {
		if found, err := n.Lookup(t.Context(), host); err == nil || r.requested.Load() != requested {
			t.Errorf("%s was asked of the neighbours: %v %v", host, found, err)
		}
	}
}

func TestTheSystemsAnswerCounts(t *testing.T) {
	t.Parallel()
	r := respond(t, records("kafka.corp.local. 120 A 192.0.2.66"))
	n := &Network{links: r.links, system: func(context.Context, string) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr("192.0.2.1")}, nil
	}}
	if got := lookup(t, n, "kafka.corp.local"); got != "192.0.2.1" || r.requested.Load() != 0 {
		t.Errorf("%q, and the neighbours were asked %d times", got, r.requested.Load())
	}
	hangs := &Network{links: r.links, system: func(ctx context.Context, _ string) ([]netip.Addr, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	if got := lookup(t, hangs, "kafka.corp.local"); got != "192.0.2.66" {
		t.Errorf("with a DNS server that does not answer: %q", got)
	}
}

// What is no answer to the question, or sends clients to their own machine, is left out.
func TestAnswersAreHostileInput(t *testing.T) {
	for _, test := range []struct {
		name    string
		records []string
		change  func(*dns.Msg)
	}{
		{"another name", []string{"pi-2.local. 120 A 192.0.2.7"}, nil},
		{"this machine", []string{"pi-1.local. 120 A 127.0.0.1", "pi-1.local. 120 AAAA ::1", "pi-1.local. 120 AAAA ::ffff:127.0.0.1"}, nil},
		{"everybody", []string{"pi-1.local. 120 A 0.0.0.0", "pi-1.local. 120 A 224.0.0.1"}, nil},
		{"a goodbye", []string{"pi-1.local. 0 A 192.0.2.7"}, nil},
		{"another class", []string{"pi-1.local. 120 CH A 192.0.2.7"}, nil},
		{"a question", []string{"pi-1.local. 120 A 192.0.2.7"}, func(m *dns.Msg) { m.Response = false }},
		{"a refusal", []string{"pi-1.local. 120 A 192.0.2.7"}, func(m *dns.Msg) { m.Rcode = dns.RcodeRefused }},
	} {
		l := &link{zone: "eth7", group: &net.UDPAddr{Port: port}, near: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/24")}}
		q := new(dns.Msg).SetQuestion("pi-1.local.", dns.TypeA)
		m := new(dns.Msg).SetReply(q)
		for _, line := range test.records {
			rr, err := dns.NewRR(line)
			if err != nil {
				t.Fatal(err)
			}
			m.Answer = append(m.Answer, rr)
		}
		if test.change != nil {
			test.change(m)
		}
		b, err := m.Pack()
		if err != nil {
			t.Fatal(err)
		}
		if got := l.parseResponse(b, netip.MustParseAddrPort("192.0.2.9:5353")); got != nil {
			if found := addresses(got, "pi-1.local.", l.zone); len(found) > 0 {
				t.Errorf("%s: %v", test.name, found)
			}
		}
	}
}

func TestAnswersComeFromNeighbours(t *testing.T) {
	m := new(dns.Msg).SetReply(new(dns.Msg).SetQuestion("pi-1.local.", dns.TypeA))
	b, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	l := &link{group: &net.UDPAddr{Port: port}, near: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/24")}}
	for from, want := range map[string]bool{
		"192.0.2.9:5353": true, "169.254.3.4:5353": true, "[fe80::1%eth7]:5353": true, "[::ffff:192.0.2.9]:5353": true,
		"192.0.2.9:53": false, "198.51.100.1:5353": false, "[2001:db8::1]:5353": false,
	} {
		if got := l.parseResponse(b, netip.MustParseAddrPort(from)) != nil; got != want {
			t.Errorf("an answer from %s is taken: %v", from, got)
		}
	}
}

func TestAFloodOfAnswersIsBounded(t *testing.T) {
	r := respond(t, func(q *dns.Msg) (all []*dns.Msg) {
		for i := range 100 {
			m := new(dns.Msg).SetReply(q)
			for j := range 100 {
				m.Answer = append(m.Answer, &dns.A{
					Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 1 << 31},
					A:   net.IPv4(198, 18, byte(i), byte(j)),
				})
			}
			all = append(all, m)
		}
		return all
	})
	n := &Network{system: unknown, links: r.links}
	for i := range namesMax + 10 {
		host := strings.Repeat("a", 1+i%60) + strings.Repeat("b", i/60) + ".local"
		if i > 3 {
			n.links = func() ([]*link, error) { return nil, errors.New("none") }
		}
		found, err := n.Lookup(t.Context(), host)
		if i == 0 && (err != nil || len(found) != addressesMax) {
			t.Errorf("%d addresses, %v", len(found), err)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.names) > namesMax {
		t.Errorf("%d names are remembered", len(n.names))
	}
}

// Who moved to another address is found there, and one who does not answer by multicast is tried
// where it was.
func TestDialLooksAgainWhereNobodyIs(t *testing.T) {
	t.Parallel()
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Addr().String())
	var at atomic.Value
	at.Store("127.0.0.2") // refuses
	n := &Network{links: func() ([]*link, error) { return nil, errors.New("none") }, system: func(context.Context, string) ([]netip.Addr, error) {
		text := at.Load().(string)
		if text == "" {
			return nil, errors.New("nobody knows it")
		}
		return []netip.Addr{netip.MustParseAddr(text)}, nil
	}}
	dial := func() error {
		c, err := n.DialContext(t.Context(), "tcp", "pi-1.local:"+port)
		if err == nil {
			_ = c.Close()
		}
		return err
	}
	if dial() == nil {
		t.Fatal("connected to nobody")
	}
	at.Store("127.0.0.1")
	deadline := time.Now().Add(20 * time.Second)
	for dial() != nil {
		if time.Now().After(deadline) {
			t.Fatal("not found at its new address")
		}
		time.Sleep(5 * time.Millisecond)
	}
	at.Store("")
	n.mu.Lock()
	n.names["pi-1.local"].until = time.Time{}
	n.mu.Unlock()
	for range 3 {
		if err := dial(); err != nil {
			t.Fatalf("not tried where it was: %v", err)
		}
	}
}

func TestDialTakesTheFirstAddressThatAnswers(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Addr().String())
	c, err := dialAny(t.Context(), "tcp", []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.1")}, port)
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Close()
	if _, err := dialAny(t.Context(), "tcp", []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3")}, port); err == nil ||
		!strings.Contains(err.Error(), "127.0.0.2") {
		t.Errorf("%v, want the error of the first address", err)
	}
}

func FuzzAnswer(f *testing.F) {
	m := new(dns.Msg).SetReply(new(dns.Msg).SetQuestion("a.local.", dns.TypeA))
	rr, _ := dns.NewRR("a.local. 120 A 192.0.2.7")
	m.Answer = append(m.Answer, rr)
	b, _ := m.Pack()
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		l := &link{group: &net.UDPAddr{Port: port}, zone: "z"}
		m := l.parseResponse(b, netip.MustParseAddrPort("[fe80::1%z]:5353"))
		if m == nil {
			return
		}
		if found := addresses(m, "a.local.", l.zone); slices.ContainsFunc(found, netip.Addr.IsLoopback) {
			t.Fatal(found)
		}
	})
}

// A dial between nodes is given a tenth of a second at first. What it begins goes on, so that a
// later one finds the answer.
func TestASearchOutlivesWhoAsked(t *testing.T) {
	requested, response := make(chan struct{}), make(chan struct{})
	n := &Network{links: func() ([]*link, error) { return nil, errors.New("none") }, system: func(context.Context, string) ([]netip.Addr, error) {
		close(requested) // panics when the name is looked for twice
		<-response
		return []netip.Addr{netip.MustParseAddr("192.0.2.1")}, nil
	}}
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-requested; cancel() }()
	if found, err := n.Lookup(ctx, "pi-1.local"); !errors.Is(err, context.Canceled) {
		t.Fatalf("%v %v", found, err)
	}
	close(response)
	if got := lookup(t, n, "pi-1.local"); got != "192.0.2.1" {
		t.Error(got)
	}
}
