// Package floating adds an IPv4 address to a network interface for a few seconds at a time, and tells
// the subnet where that address is. It needs CAP_NET_ADMIN and CAP_NET_RAW.
//
// The address has the prefix length 32, so the kernel adds no route for it, and does not choose it as
// the source of outgoing connections. The package starts no goroutine, and must not decide which
// machine holds the address.
package floating

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"cairn/platform/arp"
)

// Lifetime is how long the kernel keeps the address after Hold, also if the process has crashed.
const Lifetime = 3 * time.Second

const (
	probes    = 2
	probeWait = 150 * time.Millisecond
)

// Address is a floating address on the interface whose subnet contains it.
type Address struct {
	IP        netip.Addr
	Interface string
	MAC       [6]byte
	index     int
}

// MACs returns the MAC addresses with which this machine may answer for the address, beginning with
// the interface's own. By default, Linux answers on every interface.
func (a Address) MACs() []string {
	macs := []string{net.HardwareAddr(a.MAC[:]).String()}
	interfaces, _ := net.Interfaces() // on error, assume that there are no others
	for _, i := range interfaces {
		if mac := i.HardwareAddr.String(); mac != "" && !slices.Contains(macs, mac) {
			macs = append(macs, mac)
		}
	}
	return macs
}

// Hold adds the address, or renews its Lifetime.
func (a Address) Hold() error { return a.explain("add it", netlink.AddrReplace(a.request())) }

// Release removes the address if the interface has it.
func (a Address) Release() error {
	err := netlink.AddrDel(a.request())
	if errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.ENODEV) {
		return nil
	}
	return a.explain("change the addresses", err)
}

// Announce sends a gratuitous ARP request (RFC 5227, section 2.3).
func (a Address) Announce() error {
	return a.withSocket(func(socket *os.File) error {
		_, err := socket.Write(arp.Packet{Card: a.MAC[:], Sender: a.IP, Target: a.IP}.Request())
		return err
	})
}

// Probe returns the MAC address of a machine that has the address and is not known, or "" if none
// responds (RFC 5227, section 2.1). It takes 300 ms, and changes no ARP cache.
func (a Address) Probe(known func(mac string) bool) (other string, err error) {
	err = a.withSocket(func(socket *os.File) error {
		frame := make([]byte, arp.FrameBytes)
		for range probes {
			_, err := socket.Write(arp.Packet{Card: a.MAC[:], Sender: netip.IPv4Unspecified(), Target: a.IP}.Request())
			for err = errors.Join(err, socket.SetReadDeadline(time.Now().Add(probeWait))); err == nil; {
				var n int
				n, err = socket.Read(frame)
				if p, ok := arp.Parse(frame[:n]); ok && p.Sender == a.IP && !known(p.Card.String()) {
					other = p.Card.String()
				}
			}
			if !errors.Is(err, os.ErrDeadlineExceeded) {
				return err
			}
		}
		return nil
	})
	return other, err
}

func (a Address) request() (netlink.Link, *netlink.Addr) {
	const seconds = int(Lifetime / time.Second)
	return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: a.index, Name: a.Interface}},
		&netlink.Addr{IPNet: &net.IPNet{IP: a.IP.AsSlice(), Mask: net.CIDRMask(32, 32)}, ValidLft: seconds, PreferedLft: seconds}
}

func (a Address) explain(what string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrPermission), errors.Is(err, syscall.EAFNOSUPPORT):
		return fmt.Errorf("%s on %s: %w; the process needs CAP_NET_ADMIN, CAP_NET_RAW and packet sockets (with the packages, see /usr/share/cairn/floating-ip.conf)", what, a.Interface, err)
	}
	return fmt.Errorf("%s on %s: %w", what, a.Interface, err)
}
