package network

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// socketInterval is shorter than the timeout of a DNS query, so that an unanswered one is seen.
	socketInterval = time.Second
	// connectionInterval is longer, because a node may have thousands of TCP connections.
	connectionInterval = 3 * time.Second
	// retransmitsMin consecutive retransmissions make a destination a suspect.
	retransmitsMin = 3
	probeTimeout   = 5 * time.Second

	dnsPort, ntpPort = 53, 123
)

// paths is the state of the search for dead paths, which runs only while some route is redundant.
type paths struct {
	detours
	icmp             []*net.IPConn
	nextUDP, nextTCP time.Duration
	applied          exits // with detours
	links            int   // at the last reconciliation
}

// watchPaths looks for suspects and starts probes. It returns when to call it again.
func (n *Network) watchPaths(ctx context.Context, now time.Duration) time.Duration {
	w := &n.paths
	if !w.exits.redundant() {
		w.close()
		return now + pollInterval
	}
	if now < w.nextUDP {
		return w.nextUDP
	}
	if w.icmp == nil {
		n.listenForErrors()
	}
	w.nextUDP = now + socketInterval
	all, err := outboundSockets(unix.IPPROTO_UDP)
	if err == nil && now >= w.nextTCP {
		var connections []socket
		connections, err = outboundSockets(unix.IPPROTO_TCP)
		all, w.nextTCP = append(all, connections...), now+connectionInterval
	}
	n.problem("sockets", err)
	for _, s := range all {
		w.use(now, s.remote.Addr())
		if s.remote.udp || s.retransmits >= retransmitsMin {
			n.suspect(s.local, s.remote)
		}
	}
	for _, p := range w.due(now) {
		n.readers.Go(func() {
			reached := p.run(func(link string) bool { return p.responds(ctx, link) })
			n.post(func() {
				w.finish(n.clock.Now().Mono, p, reached)
				n.dirty = true
			})
		})
	}
	return w.nextUDP
}

// listenForErrors watches ICMP. A router without an uplink makes a connection fail at once, so the list
// of sockets never shows it.
func (n *Network) listenForErrors() {
	for protocol, parse := range map[string]func([]byte) (netip.AddrPort, endpoint){
		"ip4:1": undelivered4, "ip6:58": undelivered6,
	} {
		if c, err := net.ListenIP(protocol, nil); err == nil { // the kernel may lack IPv6
			n.paths.icmp = append(n.paths.icmp, c)
			n.listen(c, func(packet []byte) { n.suspect(parse(packet)) })
		}
	}
}

func (w *paths) close() {
	for _, c := range w.icmp {
		_ = c.Close() // it is only read
	}
	w.icmp = nil
}

// suspect passes on a failed request of this machine to a server behind a gateway.
func (n *Network) suspect(local netip.AddrPort, e endpoint) {
	known := !e.udp || e.Port() == dnsPort || e.Port() == ntpPort
	if known && local.Port() >= ephemeralPortMin && n.subnetOf(local.Addr()).IsValid() && n.routed(e.Addr()) {
		n.paths.suspect(n.clock.Now().Mono, e)
	}
}

// subnetOf returns the subnet of this machine that contains an address, if there is one.
func (n *Network) subnetOf(address netip.Addr) netip.Prefix {
	for _, p := range n.ports {
		if i := slices.IndexFunc(p.all, func(own netip.Prefix) bool { return own.Contains(address) }); i >= 0 {
			return p.all[i]
		}
	}
	return netip.Prefix{}
}

func (n *Network) routed(address netip.Addr) bool {
	return address.IsGlobalUnicast() && !n.subnetOf(address).IsValid()
}

// run returns the first link through which the endpoint responds, or "". Before it gives up on the first
// link, it tries that again, because the server may have started in the meantime.
func (p probe) run(responds func(link string) bool) string {
	i := slices.IndexFunc(p.links, responds)
	switch {
	case i < 0:
		return ""
	case i > 0 && responds(p.links[0]):
		return p.links[0]
	}
	return p.links[i]
}

// responds opens a TCP connection through a link, or sends a DNS or NTP request.
func (e endpoint) responds(ctx context.Context, link string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		var bound error
		err := raw.Control(func(fd uintptr) { bound = unix.BindToDevice(int(fd), link) })
		return errors.Join(err, bound)
	}}
	c, err := dialer.DialContext(ctx, map[bool]string{false: "tcp", true: "udp"}[e.udp], e.String())
	if err != nil {
		return false
	}
	context.AfterFunc(ctx, func() { c.Close() })
	if !e.udp {
		return true
	}
	request := []byte("\x00\x01\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00" + "\x00\x00\x06\x00\x01") // the root's SOA
	if e.Port() == ntpPort {
		request = make([]byte, 48)
		request[0] = 4<<3 | 3          // version 4, client (RFC 5905, section 7.3)
		_, _ = rand.Read(request[40:]) // the transmit time; never fails
	}
	if _, err = c.Write(request); err == nil {
		_, err = c.Read(request)
	}
	return err == nil
}

// moveConnections aborts the machine's own connections whose route has moved to another network. A
// connection cannot change its source address, so it would hang, or stay on a metered link for ever.
func (n *Network) moveConnections(wanted []Link) {
	w, routes := &n.paths, exitsOf(wanted)
	changed := !slices.Equal(routes, w.applied) && max(len(wanted), w.links) > 1
	w.applied, w.links = routes, len(wanted)
	if !changed {
		return
	}
	all, err := outboundSockets(unix.IPPROTO_TCP)
	for _, s := range all {
		if !n.routed(s.remote.Addr()) {
			continue
		}
		route, unreachable := netlink.RouteGet(s.remote.Addr().AsSlice())
		if unreachable != nil || len(route) == 0 {
			continue
		}
		source, known := netip.AddrFromSlice(route[0].Src)
		source = source.Unmap()
		if known && source != s.local.Addr() && !n.subnetOf(s.local.Addr()).Contains(source) {
			err = errors.Join(err, s.abort())
		}
	}
	n.problem("connections", err)
}
