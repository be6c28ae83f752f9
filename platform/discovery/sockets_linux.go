package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
)

// ipMulticastAll is Linux's IP_MULTICAST_ALL, which package syscall does not name.
const ipMulticastAll = 49

// joinGroup opens a socket on port 5353 that sends to an mDNS group on one interface, and receives
// that group's packets from that interface only.
//
// The socket is bound to the group's address, so it never receives unicast packets. It therefore
// steals no packets from Avahi or systemd-resolved, and no host beyond the link can reach it.
// Package net is not used, because it would bind the wildcard address.
func joinGroup(i net.Interface, group net.IP) (*net.UDPConn, error) {
	family, configure := syscall.AF_INET6, configure6
	if group.To4() != nil {
		family, configure = syscall.AF_INET, configure4
	}
	fd, err := syscall.Socket(family, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("join %s on %s: %w", group, i.Name, err)
	}
	file := os.NewFile(uintptr(fd), "mdns")
	defer func() { _ = file.Close() }() // net.FilePacketConn duplicates the descriptor
	var c net.PacketConn
	if err = errors.Join(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1), configure(fd, i.Index)); err == nil {
		c, err = net.FilePacketConn(file)
	}
	if err != nil {
		return nil, fmt.Errorf("join %s on %s: %w", group, i.Name, err)
	}
	return c.(*net.UDPConn), nil
}

// configure4 sets up an IPv4 socket for mDNS. It selects the interface by index, so that no route
// to the multicast group is needed. The TTL of 255 is from RFC 6762, section 11.
func configure4(fd, index int) error {
	group := [4]byte(group4.To4())
	return errors.Join(
		syscall.SetsockoptInt(fd, syscall.IPPROTO_IP, ipMulticastAll, 0),
		syscall.SetsockoptIPMreqn(fd, syscall.IPPROTO_IP, syscall.IP_MULTICAST_IF, &syscall.IPMreqn{Ifindex: int32(index)}),
		syscall.SetsockoptInt(fd, syscall.IPPROTO_IP, syscall.IP_MULTICAST_TTL, 255),
		syscall.SetsockoptInt(fd, syscall.IPPROTO_IP, syscall.IP_TTL, 255),
		syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: group}),
		syscall.SetsockoptIPMreqn(fd, syscall.IPPROTO_IP, syscall.IP_ADD_MEMBERSHIP, &syscall.IPMreqn{Multiaddr: group, Ifindex: int32(index)}))
}

// configure6 sets up an IPv6 socket for mDNS. It binds the socket to the interface by giving the
// bind address a zone, so destination addresses need no zone.
func configure6(fd, index int) error {
	group := [16]byte(group6)
	return errors.Join(
		syscall.SetsockoptInt(fd, syscall.IPPROTO_IPV6, syscall.IPV6_MULTICAST_HOPS, 255),
		syscall.SetsockoptInt(fd, syscall.IPPROTO_IPV6, syscall.IPV6_UNICAST_HOPS, 255),
		syscall.Bind(fd, &syscall.SockaddrInet6{Port: port, Addr: group, ZoneId: uint32(index)}),
		syscall.SetsockoptIPv6Mreq(fd, syscall.IPPROTO_IPV6, syscall.IPV6_JOIN_GROUP, &syscall.IPv6Mreq{Multiaddr: group, Interface: uint32(index)}))
}

func querySocket4(address string, i net.Interface) (*net.UDPConn, error) {
	return listen("udp4", address, func(fd int) error {
		return errors.Join( // Select the interface explicitly, so that no route to the group is needed.
			syscall.SetsockoptIPMreqn(fd, syscall.IPPROTO_IP, syscall.IP_MULTICAST_IF, &syscall.IPMreqn{Ifindex: int32(i.Index)}),
			syscall.SetsockoptInt(fd, syscall.IPPROTO_IP, syscall.IP_MULTICAST_TTL, 255))
	})
}

func querySocket6(address string, _ net.Interface) (*net.UDPConn, error) {
	return listen("udp6", address, func(fd int) error {
		return syscall.SetsockoptInt(fd, syscall.IPPROTO_IPV6, syscall.IPV6_MULTICAST_HOPS, 255)
	})
}

func listen(network, address string, set func(fd int) error) (*net.UDPConn, error) {
	lc := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var err error
		if e := raw.Control(func(fd uintptr) { err = set(int(fd)) }); e != nil {
			return e
		}
		return err
	}}
	c, err := lc.ListenPacket(context.Background(), network, address)
	if err != nil {
		return nil, err
	}
	return c.(*net.UDPConn), nil
}
