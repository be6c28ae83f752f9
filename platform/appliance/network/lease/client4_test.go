package lease

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"pgregory.net/rapid"

	"cairn/platform/clock"
)

var (
	card  = net.HardwareAddr{2, 0, 0, 0, 0, 1}
	start = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
)

// site runs a client against a server on a virtual clock.
type site struct {
	*Client4
	clock *clock.Virtual
	// respond is the server: nil is silence.
	respond   func(at time.Duration, q *dhcpv4.DHCPv4, m *Message) *dhcpv4.DHCPv4
	requested []dhcpv4.MessageType
	to        []netip.Addr
}

func newSite(last netip.Addr) *site {
	return &site{Client4: NewClient4(card, "press-3", last, rand.New(rand.NewPCG(1, 2))), clock: clock.NewVirtual(start), respond: server}
}

// server gives the address that is asked for, or else 192.0.2.10, for an hour.
func server(_ time.Duration, q *dhcpv4.DHCPv4, _ *Message) *dhcpv4.DHCPv4 {
	kind, address := dhcpv4.MessageTypeAck, q.RequestedIPAddress()
	if q.MessageType() == dhcpv4.MessageTypeDiscover {
		kind = dhcpv4.MessageTypeOffer
	}
	if !q.ClientIPAddr.IsUnspecified() {
		address = q.ClientIPAddr
	}
	if address == nil {
		address = net.IPv4(192, 0, 2, 10)
	}
	return reply(q, kind, dhcpv4.WithYourIP(address), dhcpv4.WithLeaseTime(3600))
}

func reply(q *dhcpv4.DHCPv4, kind dhcpv4.MessageType, more ...dhcpv4.Modifier) *dhcpv4.DHCPv4 {
	r, err := dhcpv4.NewReplyFromRequest(q, append([]dhcpv4.Modifier{dhcpv4.WithMessageType(kind),
		dhcpv4.WithOption(dhcpv4.OptServerIdentifier(net.IPv4(192, 0, 2, 1))), dhcpv4.WithNetmask(net.CIDRMask(24, 32)),
		dhcpv4.WithRouter(net.IPv4(192, 0, 2, 1)), dhcpv4.WithDNS(net.IPv4(192, 0, 2, 1))}, more...)...)
	if err != nil {
		panic(err)
	}
	return r
}

func deny(_ time.Duration, q *dhcpv4.DHCPv4, _ *Message) *dhcpv4.DHCPv4 {
	return reply(q, dhcpv4.MessageTypeNak)
}

func silent(time.Duration, *dhcpv4.DHCPv4, *Message) *dhcpv4.DHCPv4 { return nil }

// run lets time pass.
func (s *site) run(d time.Duration) {
	end := s.clock.Now().Mono + d
	for {
		if m := s.Tick(s.clock.Now()); m != nil {
			q, err := dhcpv4.FromBytes(m.Payload)
			if err != nil {
				panic(err)
			}
			s.requested, s.to = append(s.requested, q.MessageType()), append(s.to, m.To)
			if r := s.respond(s.clock.Now().Mono, q, m); r != nil {
				s.Receive(s.clock.Now(), r.ToBytes())
			}
			continue
		}
		at, ok := s.Due()
		if !ok || at > end {
			s.clock.Advance(end - s.clock.Now().Mono)
			return
		}
		s.clock.Advance(max(at-s.clock.Now().Mono, 1))
	}
}

func (s *site) address() string {
	if s.Lease() == nil {
		return "none"
	}
	return s.Lease().Address.String()
}

const (
	discover = dhcpv4.MessageTypeDiscover
	request  = dhcpv4.MessageTypeRequest
)

func (s *site) check(t *testing.T, address string, requested ...dhcpv4.MessageType) {
	t.Helper()
	if s.address() != address || !slices.Equal(s.requested, requested) {
		t.Errorf("has %s after %v, want %s after %v", s.address(), s.requested, address, requested)
	}
	s.requested, s.to = nil, nil
}

func TestFirstAddress(t *testing.T) {
	s := newSite(netip.Addr{})
	s.run(time.Hour)
	s.check(t, "none") // the card has no link
	s.Connected(s.clock.Now())
	s.run(0)
	s.check(t, "192.0.2.10/24", discover, request)
	l := s.Lease()
	if len(l.Routes) != 1 || l.Routes[0].Via.String() != "192.0.2.1" || l.Ends != start.Add(2*time.Hour) {
		t.Errorf("%+v", l)
	}
}

// A lease is renewed at its half by its own server, and by any at seven eighths.
func TestRenewal(t *testing.T) {
	s := newSite(netip.Addr{})
	s.Connected(s.clock.Now())
	s.run(0)
	s.check(t, "192.0.2.10/24", discover, request)
	s.run(31 * time.Minute)
	if s.to[0].String() != "192.0.2.1" {
		t.Errorf("asks %v", s.to[0])
	}
	s.check(t, "192.0.2.10/24", request)

	// Its own server is gone, and another one answers who asks all.
	s.respond = func(_ time.Duration, q *dhcpv4.DHCPv4, m *Message) *dhcpv4.DHCPv4 {
		if m.To.IsValid() {
			return nil
		}
		return server(0, q, m)
	}
	s.run(54 * time.Minute)
	if s.to[len(s.to)-1].IsValid() {
		t.Errorf("asks %v", s.to)
	}
	if s.address() != "192.0.2.10/24" || s.state != bound {
		t.Errorf("has %s in state %d", s.address(), s.state)
	}
	s.respond = silent
	s.run(57 * time.Minute)
	if s.address() == "none" {
		t.Error("gave up its address early")
	}
	s.run(time.Minute)
	if s.address() != "none" {
		t.Error("has an address that ran out")
	}
}

// A cable that is pulled for a while changes nothing. The link may then be to another network.
func TestLinkLoss(t *testing.T) {
	s := newSite(netip.Addr{})
	s.Connected(s.clock.Now())
	s.run(time.Second)
	s.Disconnected()
	s.run(10 * time.Minute)
	s.check(t, "192.0.2.10/24", discover, request)
	s.Connected(s.clock.Now())
	s.run(time.Second)
	s.check(t, "192.0.2.10/24", request)

	s.Disconnected()
	s.Connected(s.clock.Now())
	s.respond = silent
	s.run(time.Minute)
	if s.address() != "192.0.2.10/24" {
		t.Error("a silent server took the address")
	}
	s.respond = server
	s.run(2 * time.Minute)
	if s.requested = nil; s.state != bound {
		t.Errorf("state %d", s.state)
	}

	s.Disconnected()
	s.Connected(s.clock.Now())
	s.respond = func(at time.Duration, q *dhcpv4.DHCPv4, m *Message) *dhcpv4.DHCPv4 {
		if a := q.RequestedIPAddress(); a != nil && a.Equal(net.IPv4(192, 0, 2, 10)) {
			return deny(at, q, m)
		}
		return reply(q, server(at, q, m).MessageType(), dhcpv4.WithYourIP(net.IPv4(198, 51, 100, 7)), dhcpv4.WithLeaseTime(3600))
	}
	s.run(time.Second)
	s.check(t, "198.51.100.7/24", request, discover, request)

	s.Disconnected()
	s.run(time.Hour)
	s.check(t, "none") // it ran out meanwhile
}

// A machine that restarts asks for the address that it had.
func TestRestart(t *testing.T) {
	s := newSite(netip.MustParseAddr("192.0.2.77"))
	s.Connected(s.clock.Now())
	s.run(0)
	s.check(t, "192.0.2.77/24", request)
}

// A server that is silent for ten minutes is asked ever more rarely, and then gives an address.
func TestSilentServer(t *testing.T) {
	s := newSite(netip.MustParseAddr("192.0.2.77"))
	s.respond = silent
	s.Connected(s.clock.Now())
	s.run(10 * time.Minute)
	if n := len(s.requested); n < 10 || n > 25 || s.Silent(s.clock.Now()) != 10*time.Minute {
		t.Errorf("asked %d times in %v", n, s.Silent(s.clock.Now()))
	}
	s.respond = server
	s.run(81 * time.Second)
	if s.address() != "192.0.2.77/24" || s.Silent(s.clock.Now()) != 0 {
		t.Errorf("has %s", s.address())
	}
}

// A server that offers and then denies is not asked in a tight loop.
func TestDenial(t *testing.T) {
	s := newSite(netip.Addr{})
	s.respond = func(at time.Duration, q *dhcpv4.DHCPv4, m *Message) *dhcpv4.DHCPv4 {
		if q.MessageType() == discover {
			return server(at, q, m)
		}
		return deny(at, q, m)
	}
	s.Connected(s.clock.Now())
	s.run(10 * time.Minute)
	if n := len(s.requested); n > 50 || s.address() != "none" {
		t.Errorf("asked %d times, has %s", n, s.address())
	}
}

// Answers to other machines, to earlier questions and without what a lease needs are ignored.
func TestStrangeAnswers(t *testing.T) {
	for name, spoil := range map[string]func(r *dhcpv4.DHCPv4){
		"for another card":     func(r *dhcpv4.DHCPv4) { r.ClientHWAddr = net.HardwareAddr{2, 0, 0, 0, 0, 2} },
		"another exchange":     func(r *dhcpv4.DHCPv4) { r.TransactionID[0]++ },
		"a question":           func(r *dhcpv4.DHCPv4) { r.OpCode = dhcpv4.OpcodeBootRequest },
		"no address":           func(r *dhcpv4.DHCPv4) { r.YourIPAddr = net.IPv4zero },
		"a multicast address":  func(r *dhcpv4.DHCPv4) { r.YourIPAddr = net.IPv4(224, 0, 0, 1) },
		"no server identifier": func(r *dhcpv4.DHCPv4) { r.DeleteOption(dhcpv4.OptionServerIdentifier) },
	} {
		s := newSite(netip.Addr{})
		s.respond = func(at time.Duration, q *dhcpv4.DHCPv4, m *Message) *dhcpv4.DHCPv4 {
			r := server(at, q, m)
			spoil(r)
			return r
		}
		s.Connected(s.clock.Now())
		s.run(time.Minute)
		if s.address() != "none" || slices.Contains(s.requested, request) {
			t.Errorf("%s: has %s after %v", name, s.address(), s.requested)
		}
	}
}

// Whatever servers and cables do, no address is held beyond its time, and no question floods the
// link.
func TestAnyWeather(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newSite(netip.Addr{})
		var until time.Duration // of the last lease given
		moods := []func(time.Duration, *dhcpv4.DHCPv4, *Message) *dhcpv4.DHCPv4{server, silent, deny}
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			mood := rapid.SampledFrom(moods).Draw(t, "mood")
			s.respond = func(at time.Duration, q *dhcpv4.DHCPv4, m *Message) *dhcpv4.DHCPv4 {
				r := mood(at, q, m)
				if r != nil && r.MessageType() == dhcpv4.MessageTypeAck {
					until = at + time.Hour
				}
				return r
			}
			if rapid.Bool().Draw(t, "cable") {
				s.Connected(s.clock.Now())
			} else {
				s.Disconnected()
			}
			passes := time.Duration(rapid.IntRange(0, 7200).Draw(t, "seconds")) * time.Second
			s.requested = nil
			s.run(passes)
			if most := 20 + int(passes/(30*time.Second)); len(s.requested) > most {
				t.Fatalf("%d questions in %v", len(s.requested), passes)
			}
			if s.Lease() != nil && s.clock.Now().Mono >= until {
				t.Fatalf("holds %v after its time", s.Lease())
			}
		}
	})
}

// Packets from the network, for both clients.
func FuzzReceive(f *testing.F) {
	s := newSite(netip.Addr{})
	s.Connected(s.clock.Now())
	q, _ := dhcpv4.FromBytes(s.Tick(s.clock.Now()).Payload)
	f.Add(server(0, q, nil).ToBytes())
	f.Add([]byte{2, 0, 0, 0, 0, 3, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		receiveAny(b)
		s := newSite(netip.Addr{})
		s.respond = silent
		s.Connected(s.clock.Now())
		s.Tick(s.clock.Now())
		s.Receive(s.clock.Now(), b)
		s.run(time.Minute)
	})
}
