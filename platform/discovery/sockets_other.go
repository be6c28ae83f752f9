//go:build !linux

package discovery

import (
	"errors"
	"net"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// joinGroup fails, because the system's own responder has port 5353. Nodes answer a query from another
// port by unicast (RFC 6762, section 6.7).
func joinGroup(net.Interface, net.IP) (*net.UDPConn, error) { return nil, errors.ErrUnsupported }

func querySocket4(address string, i net.Interface) (*net.UDPConn, error) {
	return listen("udp4", address, func(c net.PacketConn) error { return ipv4.NewPacketConn(c).SetMulticastInterface(&i) })
}

func querySocket6(address string, i net.Interface) (*net.UDPConn, error) {
	return listen("udp6", address, func(c net.PacketConn) error { return ipv6.NewPacketConn(c).SetMulticastInterface(&i) })
}

func listen(network, address string, configure func(net.PacketConn) error) (*net.UDPConn, error) {
	c, err := net.ListenPacket(network, address)
	if err != nil {
		return nil, err
	}
	if err := configure(c); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c.(*net.UDPConn), nil
}
