package network

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

const (
	// ephemeralPortMin begins the kernel's default range for the ports of outgoing connections.
	ephemeralPortMin = 32768
	socketIDBytes    = 48 // struct inet_diag_sockid
	ip6Header        = 40
	icmpHeader       = 8
)

// socket is a socket as sock_diag(7) describes it. The netlink library cannot abort IPv6 connections,
// and keeps all sockets in memory.
type socket struct {
	family      byte
	id          [socketIDBytes]byte
	local       netip.AddrPort
	remote      endpoint
	retransmits int
}

// diagRequest returns a request with a struct inet_diag_req_v2.
func diagRequest(kind, flags int, protocol byte, s socket) *nl.NetlinkRequest {
	const states = 1<<netlink.TCP_ESTABLISHED | 1<<netlink.TCP_SYN_SENT | 1<<netlink.TCP_LISTEN
	q := nl.NewNetlinkRequest(kind, flags)
	q.AddRawData(append(binary.NativeEndian.AppendUint32([]byte{s.family, protocol, 0, 0}, states), s.id[:]...))
	return q
}

// outboundSockets lists the connected sockets that this machine has opened, except for those that are
// bound to an interface, as probes are.
func outboundSockets(protocol byte) (all []socket, _ error) {
	listening := map[uint16]bool{}
	collect := func(m []byte) bool { // struct inet_diag_msg
		if len(m) < 4+socketIDBytes {
			return true
		}
		s := socket{family: m[0], retransmits: int(m[3]), id: [socketIDBytes]byte(m[4:])}
		size := 16
		if s.family == unix.AF_INET {
			size = 4
		}
		s.local, s.remote = flow(protocol, s.id[4:4+size], s.id[20:20+size], s.id[:4])
		if m[1] == netlink.TCP_LISTEN {
			listening[s.local.Port()] = true
		} else if s.local.Port() >= ephemeralPortMin && binary.NativeEndian.Uint32(s.id[36:]) == 0 {
			all = append(all, s)
		}
		return true
	}
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} {
		q := diagRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP, protocol, socket{family: family})
		if err := q.ExecuteIter(unix.NETLINK_SOCK_DIAG, nl.SOCK_DIAG_BY_FAMILY, collect); err != nil {
			return nil, fmt.Errorf("list the connections for failover: %w", err)
		}
	}
	return slices.DeleteFunc(all, func(s socket) bool { return listening[s.local.Port()] }), nil
}

// abort makes a TCP connection fail with ECONNABORTED.
func (s socket) abort() error {
	_, err := diagRequest(nl.SOCK_DESTROY, unix.NLM_F_ACK, unix.IPPROTO_TCP, s).Execute(unix.NETLINK_SOCK_DIAG, 0)
	if ignoreMissing(err, unix.ENOENT) != nil {
		return fmt.Errorf("move the connection to %s: %w", s.remote, err)
	}
	return nil
}

// flow decodes two addresses and the two ports that begin a TCP or UDP header. It returns zero values for
// anything else.
func flow(protocol byte, from, to, ports []byte) (local netip.AddrPort, remote endpoint) {
	if len(ports) < 4 || (protocol != unix.IPPROTO_TCP && protocol != unix.IPPROTO_UDP) {
		return local, remote
	}
	join := func(address, port []byte) netip.AddrPort {
		a, _ := netip.AddrFromSlice(address)
		return netip.AddrPortFrom(a.Unmap(), binary.BigEndian.Uint16(port))
	}
	return join(from, ports), endpoint{join(to, ports[2:]), protocol == unix.IPPROTO_UDP}
}

// undelivered4 returns the flow that an IPv4 packet reports as unreachable or as looping (RFC 792).
func undelivered4(packet []byte) (local netip.AddrPort, remote endpoint) {
	const unreachable, timeExceeded, fragmentationNeeded = 3, 11, 4
	body := func(ip []byte) []byte {
		if len(ip) < ipHeader {
			return nil
		}
		return ip[min(int(ip[0]&15)*4, len(ip)):]
	}
	m := body(packet)
	if len(m) < icmpHeader+ipHeader || (m[0] != unreachable && m[0] != timeExceeded) || m[1] == fragmentationNeeded {
		return local, remote
	}
	ip := m[icmpHeader:]
	return flow(ip[9], ip[12:16], ip[16:20], body(ip))
}

// undelivered6 is undelivered4 for an ICMPv6 message, which is read without its IP header (RFC 4443).
func undelivered6(m []byte) (local netip.AddrPort, remote endpoint) {
	const unreachable, timeExceeded = 1, 3
	if len(m) < icmpHeader+ip6Header || (m[0] != unreachable && m[0] != timeExceeded) {
		return local, remote
	}
	ip := m[icmpHeader:]
	return flow(ip[6], ip[8:24], ip[24:40], ip[ip6Header:])
}
