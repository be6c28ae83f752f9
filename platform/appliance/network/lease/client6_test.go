package lease

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv6"
	"github.com/insomniacslk/dhcp/iana"

	"cairn/platform/clock"
)

// site6 runs a client against a server on a virtual clock.
type site6 struct {
	*Client6
	clock     *clock.Virtual
	address   string // that the server gives
	silent    bool
	moved     bool // the link is not the one of the address
	requested []dhcpv6.MessageType
}

func newSite6() *site6 {
	return &site6{Client6: NewClient6(card, card, rand.New(rand.NewPCG(1, 2))), clock: clock.NewVirtual(start), address: "2001:db8::7"}
}

func (s *site6) respond(b []byte) {
	q, err := dhcpv6.MessageFromBytes(b)
	if err != nil {
		panic(err)
	}
	if s.requested = append(s.requested, q.MessageType); s.silent {
		return
	}
	r := &dhcpv6.Message{MessageType: dhcpv6.MessageTypeReply, TransactionID: q.TransactionID}
	r.AddOption(dhcpv6.OptClientID(q.Options.ClientID()))
	r.AddOption(dhcpv6.OptServerID(&dhcpv6.DUIDLL{HWType: iana.HWTypeEthernet, LinkLayerAddr: neighbour}))
	r.AddOption(dhcpv6.OptDNS(net.ParseIP("2001:db8::1")))
	switch q.MessageType {
	case dhcpv6.MessageTypeSolicit:
		r.MessageType = dhcpv6.MessageTypeAdvertise
	case dhcpv6.MessageTypeConfirm:
		if s.moved {
			r.AddOption(&dhcpv6.OptStatusCode{StatusCode: iana.StatusNotOnLink})
		}
	}
	if a := q.Options.OneIANA(); a != nil && q.MessageType != dhcpv6.MessageTypeConfirm {
		r.AddOption(&dhcpv6.OptIANA{IaId: a.IaId, Options: dhcpv6.IdentityOptions{Options: dhcpv6.Options{
			&dhcpv6.OptIAAddress{IPv6Addr: net.ParseIP(s.address), PreferredLifetime: time.Hour, ValidLifetime: time.Hour}}}})
	}
	s.Receive(s.clock.Now(), r.ToBytes())
}

func (s *site6) run(d time.Duration) {
	end := s.clock.Now().Mono + d
	for {
		if b := s.Tick(s.clock.Now()); b != nil {
			s.respond(b)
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

func (s *site6) check(t *testing.T, when, address string, requested ...dhcpv6.MessageType) {
	t.Helper()
	got := netip.Prefix{}
	if s.Lease() != nil {
		got = s.Lease().Address
	}
	if want, _ := netip.ParsePrefix(address); got != want || !slices.Equal(s.requested, requested) {
		t.Errorf("%s: has %v after %v, want %v after %v", when, got, s.requested, want, requested)
	}
	s.requested = nil
}

func TestAddress6(t *testing.T) {
	s := newSite6()
	s.Connected(s.clock.Now(), Nothing)
	s.run(time.Hour)
	s.check(t, "no router says so", "")
	s.Connected(s.clock.Now(), Address)
	s.run(0)
	s.check(t, "an address", "2001:db8::7/128", dhcpv6.MessageTypeSolicit, dhcpv6.MessageTypeRequest)
	s.Connected(s.clock.Now(), Nothing) // said less by the next router
	s.run(31 * time.Minute)
	s.check(t, "renewal", "2001:db8::7/128", dhcpv6.MessageTypeRenew)

	s.Disconnected()
	s.run(time.Minute)
	s.Connected(s.clock.Now(), Address)
	s.run(time.Second)
	s.check(t, "the cable was pulled", "2001:db8::7/128", dhcpv6.MessageTypeConfirm)
	s.Disconnected()
	s.moved, s.address = true, "2001:db8:2::7"
	s.Connected(s.clock.Now(), Address)
	s.run(time.Second)
	s.check(t, "another link", "2001:db8:2::7/128", dhcpv6.MessageTypeConfirm, dhcpv6.MessageTypeSolicit, dhcpv6.MessageTypeRequest)

	s.silent = true
	s.run(59 * time.Minute)
	if s.Lease() == nil || !slices.Contains(s.requested, dhcpv6.MessageTypeRebind) || len(s.requested) > 25 {
		t.Errorf("before the end: %v after %v", s.Lease(), s.requested)
	}
	s.run(2 * time.Minute)
	if s.Lease() != nil {
		t.Errorf("after the end: %v", s.Lease())
	}
	s.silent = false
	s.run(3 * time.Minute)
	if s.Lease() == nil {
		t.Error("does not come back")
	}
}

// Where the router gives the addresses, only name servers are asked for.
func TestInformation6(t *testing.T) {
	s := newSite6()
	s.Connected(s.clock.Now(), Information)
	s.run(time.Hour)
	if l := s.Lease(); l == nil || len(l.NameServers) != 1 {
		t.Fatalf("%+v", l)
	}
	s.check(t, "information", "", dhcpv6.MessageTypeInformationRequest)
	s.Connected(s.clock.Now(), Address) // the router was set up anew
	s.run(time.Second)
	s.check(t, "an address", "2001:db8::7/128", dhcpv6.MessageTypeSolicit, dhcpv6.MessageTypeRequest)
}

// receiveAny gives a client an answer to its question that may hold anything.
func receiveAny(b []byte) {
	for _, need := range []Need{Information, Address} {
		s := newSite6()
		s.silent = true
		s.Connected(s.clock.Now(), need)
		first := s.Tick(s.clock.Now())
		if len(b) > 4 {
			b = slices.Concat(b[:1], first[1:4], b[4:]) // the transaction
		}
		s.Receive(s.clock.Now(), b)
		s.run(time.Minute)
	}
}
