package discovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"cairn/platform/uplinkonly"
)

// Limits of one query.
const (
	// linksMax is the maximum number of network interfaces to query, each over IPv4 and IPv6. The
	// limit drops the interfaces of containers first, because the kernel lists them after the
	// physical interfaces.
	linksMax = 16
	// packetBytesMax is the largest packet that a responder may send (RFC 6762, section 17).
	packetBytesMax = 9000
	// packetsMax is the maximum number of responses about the queried name that are read from one
	// socket.
	packetsMax = 256
)

// repeats are the delays before each retransmission of a query. Packets get lost, especially on
// Wi-Fi. RFC 6762, section 5.2, requires at least one second before the first retransmission.
var repeats = []time.Duration{time.Second, 2 * time.Second}

// link is a socket that sends mDNS queries on one interface, in one address family. Each interface
// and family has two such sockets:
//
//   - One on port 5353 receives multicast responses. These pass a firewall that opens the port,
//     whereas a stateful firewall drops unicast responses, which it cannot match to a multicast
//     query.
//   - One on an ephemeral port receives unicast responses (RFC 6762, section 5.1). It is needed
//     because cairn releases up to commit 1fd5b15 respond only by unicast, and because Wi-Fi loses
//     fewer unicast packets.
type link struct {
	conn  *net.UDPConn
	group *net.UDPAddr // destination of queries
	zone  string       // the interface's name, which link-local IPv6 addresses need
	near  []netip.Prefix
}

// The addresses that every responder listens on (RFC 6762, section 3).
var (
	group4 = net.IPv4(224, 0, 0, 251)
	group6 = net.ParseIP("ff02::fb")
)

const port = 5353

// multicastInterfaces returns up to linksMax interfaces that are up, support multicast and are not
// loopback interfaces.
func multicastInterfaces() ([]net.Interface, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	all = slices.DeleteFunc(all, func(i net.Interface) bool {
		return i.Flags&net.FlagUp == 0 || i.Flags&net.FlagMulticast == 0 || i.Flags&net.FlagLoopback != 0 ||
			uplinkonly.Is(i.Name)
	})
	return all[:min(len(all), linksMax)], nil
}

// openLinks opens the query sockets for each interface and address family. An interface with
// addresses of only one family is queried in that family.
func openLinks() ([]*link, error) {
	interfaces, err := multicastInterfaces()
	if err != nil {
		return nil, err
	}
	var links []*link
	var errs []error
	for _, i := range interfaces {
		near, err := networks(i)
		if err != nil {
			errs = append(errs, err) // the interface was removed
			continue
		}
		for _, open := range []func(net.Interface, []netip.Prefix) (*link, error){openLink4, openLink6} {
			l, err := open(i, near)
			if l != nil {
				links = append(links, l)
			}
			errs = append(errs, err)
		}
		for _, group := range groups(near) {
			c, err := joinGroup(i, group)
			if err == nil {
				links = append(links, &link{conn: c, group: &net.UDPAddr{IP: group, Port: port}, zone: i.Name, near: near})
			}
			errs = append(errs, err)
		}
	}
	if len(links) == 0 {
		return nil, errors.Join(append([]error{errors.New("no network interface is available for mDNS queries")}, errs...)...)
	}
	return links, nil
}

func networks(i net.Interface) ([]netip.Prefix, error) {
	if uplinkonly.Is(i.Name) { // no other machine can connect to its addresses
		return nil, nil
	}
	addresses, err := i.Addrs()
	if err != nil {
		return nil, fmt.Errorf("list addresses of %s: %w", i.Name, err)
	}
	var list []netip.Prefix
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok {
			ip, _ := netip.AddrFromSlice(n.IP)
			bits, _ := n.Mask.Size()
			list = append(list, netip.PrefixFrom(ip.Unmap(), bits))
		}
	}
	return list, nil
}

// openLink4 opens an IPv4 query socket. It returns nil if the interface has no IPv4 address.
func openLink4(i net.Interface, near []netip.Prefix) (*link, error) {
	at := slices.IndexFunc(near, func(p netip.Prefix) bool { return p.Addr().Is4() })
	if at < 0 {
		return nil, nil
	}
	c, err := querySocket4(netip.AddrPortFrom(near[at].Addr(), 0).String(), i)
	if err != nil {
		return nil, fmt.Errorf("open mDNS query socket on %s: %w", i.Name, err)
	}
	return &link{conn: c, group: &net.UDPAddr{IP: group4, Port: port}, zone: i.Name, near: near}, nil
}

// openLink6 opens an IPv6 query socket. It returns nil if the interface has no link-local IPv6
// address.
func openLink6(i net.Interface, near []netip.Prefix) (*link, error) {
	at := slices.IndexFunc(near, func(p netip.Prefix) bool { return p.Addr().Is6() && p.Addr().IsLinkLocalUnicast() })
	if at < 0 {
		return nil, nil
	}
	c, err := querySocket6(netip.AddrPortFrom(near[at].Addr().WithZone(i.Name), 0).String(), i)
	if err != nil {
		return nil, fmt.Errorf("open mDNS query socket on %s: %w", i.Name, err)
	}
	return &link{conn: c, group: &net.UDPAddr{IP: group6, Port: port, Zone: i.Name}, zone: i.Name, near: near}, nil
}

// responseHandler is called for one mDNS response at a time, with the socket that received the
// response and the sender's address. It returns true to end the query.
type responseHandler func(by *link, from netip.Addr, response *dns.Msg) (enough bool)

// sendQuery sends an mDNS query on all the given sockets and passes each response to the take
// callback, until ctx is done or the callback returns true. It then closes the sockets.
func sendQuery(ctx context.Context, links []*link, name string, types []uint16, take responseHandler) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() {
		for _, l := range links {
			_ = l.conn.Close() // stops the link's reader goroutine
		}
	})
	var reading sync.WaitGroup
	var mu sync.Mutex // serializes calls of the take callback
	for _, l := range links {
		reading.Go(func() {
			l.readResponses(name, func(from netip.Addr, m *dns.Msg) {
				mu.Lock()
				defer mu.Unlock()
				if ctx.Err() == nil && take(l, from, m) {
					cancel()
				}
			})
		})
	}
	l := sender{links: links, name: name, types: types}
	l.send()
	for _, pause := range repeats {
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
			l.send()
		case <-ctx.Done():
		}
		timer.Stop()
	}
	<-ctx.Done()
	reading.Wait()
}

// sender sends an mDNS query once on each of its sockets. Each record type gets its own packet,
// because minimal responders answer only the first question in a packet.
type sender struct {
	links []*link
	name  string
	types []uint16
}

func (s sender) send() {
	for _, kind := range s.types {
		m := new(dns.Msg).SetQuestion(s.name, kind)
		m.Id, m.RecursionDesired = 0, false // RFC 6762, section 18
		b, err := m.Pack()
		if err != nil {
			return // invalid name; Lookup has already rejected such names
		}
		for _, l := range s.links {
			_, _ = l.conn.WriteToUDP(b, l.group) // fails if the interface was just removed
		}
	}
}

// readResponses calls f for each response that mentions name, until the socket is closed or
// packetsMax such responses have arrived. Port 5353 also receives the unrelated traffic of all
// hosts, which is neither parsed nor counted.
func (l *link) readResponses(name string, f func(from netip.Addr, m *dns.Msg)) {
	b := make([]byte, packetBytesMax)
	if _, err := dns.PackDomainName(name, b, 0, nil, false); err != nil {
		return
	}
	// Packets are filtered by the name's first label before they are parsed. A response about the
	// name contains that label in full at least once, even with DNS name compression.
	first := lowerASCII(nil, b[:1+b[0]])
	var lower []byte
	for count := 0; count < packetsMax; {
		n, from, err := l.conn.ReadFromUDPAddrPort(b)
		if err != nil {
			return
		}
		if lower = lowerASCII(lower[:0], b[:n]); !isResponse(b[:n]) || !bytes.Contains(lower, first) {
			continue
		}
		count++
		if m := l.parseResponse(b[:n], from); m != nil {
			f(from.Addr().Unmap(), m)
		}
	}
}

// lowerASCII appends b in lower case. Unlike bytes.ToLower it leaves invalid UTF-8 as it is.
func lowerASCII(to, b []byte) []byte {
	for _, c := range b {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		to = append(to, c)
	}
	return to
}

// parseResponse parses a packet. It returns nil unless the packet is a successful response from a
// host on the local link (RFC 6762, section 11).
func (l *link) parseResponse(b []byte, from netip.AddrPort) *dns.Msg {
	if from.Port() != uint16(l.group.Port) || !onLink(l.near, from.Addr()) {
		return nil
	}
	m := new(dns.Msg)
	if err := m.Unpack(b); err != nil || !m.Response || m.Opcode != dns.OpcodeQuery || m.Rcode != dns.RcodeSuccess {
		return nil
	}
	return m
}
