package discovery

import (
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// station runs a responder on one interface, in one address family. It owns the socket, a goroutine
// that reads it, and a timer for delayed responses.
type station struct {
	conn  *net.UDPConn
	group *net.UDPAddr
	done  chan struct{} // closed when the reader has ended

	mu        sync.Mutex // protects what follows; held during sends
	responder responder
	near      []netip.Prefix
	timer     *time.Timer
}

// openStation starts an mDNS responder on one interface. The responder has no records yet.
func openStation(i net.Interface, group net.IP) (*station, error) {
	conn, err := joinGroup(i, group)
	if err != nil {
		return nil, err
	}
	s := &station{conn: conn, group: &net.UDPAddr{IP: group, Port: port}, done: make(chan struct{})}
	s.timer = time.AfterFunc(time.Hour, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.flush()
	})
	s.timer.Stop()
	go s.read()
	return s, nil
}

// set replaces the DNS records that the responder serves, and its list of the interface's subnets.
func (s *station) set(z zone, near []netip.Prefix) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.near = near
	s.send(s.group, s.responder.set(z, time.Now())...)
	s.flush()
}

// close withdraws the DNS records and stops the responder.
func (s *station) close() {
	s.set(nil, nil)
	_ = s.conn.Close() // UDP has nothing to flush
	<-s.done
}

func (s *station) read() {
	defer close(s.done)
	b := make([]byte, packetBytesMax)
	for {
		n, from, err := s.conn.ReadFromUDPAddrPort(b)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if m := new(dns.Msg); err == nil && !isResponse(b[:n]) && m.Unpack(b[:n]) == nil {
			s.handle(m, from)
		}
	}
}

func (s *station) handle(m *dns.Msg, from netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := query{Msg: m, legacy: from.Port() != port, onLink: onLink(s.near, from.Addr()), jitter: rand.N(jitterMax)}
	s.send(&net.UDPAddr{IP: from.Addr().AsSlice(), Port: int(from.Port())}, s.responder.receive(q, time.Now())...)
	s.flush()
}

// flush multicasts the responses that are due, and sets the timer for the remaining responses. The
// caller holds mu.
func (s *station) flush() {
	due, next := s.responder.due(time.Now())
	s.send(s.group, due...)
	if !next.IsZero() {
		s.timer.Reset(time.Until(next))
	}
}

// send writes the messages to an address. It ignores errors, because the interface may just have
// been removed, and queriers retry anyway.
func (s *station) send(to *net.UDPAddr, messages ...*dns.Msg) {
	for _, m := range messages {
		if b, err := m.Pack(); err == nil {
			_ = s.conn.SetWriteDeadline(time.Now().Add(sendTimeout))
			_, _ = s.conn.WriteToUDP(b, to)
		}
	}
}

// sendTimeout limits how long a send blocks on a full socket buffer, as on a stalled interface.
const sendTimeout = 100 * time.Millisecond

// isResponse reads the QR bit of a packet, which is cheaper than parsing it.
func isResponse(packet []byte) bool { return len(packet) > 2 && packet[2]&0x80 != 0 }
