package floating

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"cairn/platform/uplinkonly"
)

// Locate finds a connected Ethernet interface for an address. It refuses an address that the machine
// has for another purpose.
func Locate(ip netip.Addr) (found Address, _ error) {
	all, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return found, fmt.Errorf("list the addresses: %w", err)
	}
	for _, a := range all {
		own, _ := netip.AddrFromSlice(a.IP.To4())
		bits, _ := a.Mask.Size()
		switch subnet := netip.PrefixFrom(own, bits); {
		case own == ip && (bits < 32 || a.Flags&syscall.IFA_F_PERMANENT != 0):
			return Address{}, errors.New("it is one of this machine's own addresses")
		case own == ip || !subnet.Contains(ip) || found.index != 0:
		case !subnet.Contains(ip.Prev()) || !subnet.Contains(ip.Next()):
			return Address{}, fmt.Errorf("it is the network or broadcast address of %s", subnet.Masked())
		default:
			i, err := net.InterfaceByIndex(a.LinkIndex)
			if err == nil && i.Flags&net.FlagRunning != 0 && len(i.HardwareAddr) == len(found.MAC) && !uplinkonly.Is(i.Name) {
				found = Address{ip, i.Name, [6]byte(i.HardwareAddr), i.Index}
			}
		}
	}
	if found.index == 0 {
		return found, errors.New("no connected Ethernet interface has an address in its subnet")
	}
	return found, nil
}

// withSocket calls use with a packet socket for ARP frames.
func (a Address) withSocket(use func(*os.File) error) error {
	fd, err := syscall.Socket(syscall.AF_PACKET, syscall.SOCK_RAW|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		return a.explain("open a packet socket", err)
	}
	socket := os.NewFile(uintptr(fd), a.Interface)
	protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, syscall.ETH_P_ARP))
	err = errors.Join(syscall.Bind(fd, &syscall.SockaddrLinklayer{Protocol: protocol, Ifindex: a.index}), socket.SetWriteDeadline(time.Now().Add(Lifetime)))
	if err == nil {
		err = use(socket)
	}
	return a.explain("send ARP", errors.Join(err, socket.Close()))
}
