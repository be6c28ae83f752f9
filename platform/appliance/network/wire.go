package network

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network/lease"
	"cairn/platform/arp"
)

// Header lengths and DHCP ports.
const (
	etherHeader = 14
	ipHeader    = 20
	udpHeader   = 8
	frameMax    = 1 << 11
	clientPort  = 68
	serverPort  = 67
)

// wire is a packet socket that sends and receives Ethernet frames of one protocol on an interface.
// It works without an IP address.
type wire struct {
	file *os.File
	card net.HardwareAddr
}

// toClientPort is a BPF filter that accepts only UDP packets to port 68, excluding non-initial
// fragments. Without it, every packet that the interface receives would wake this process.
var toClientPort = []unix.SockFilter{
	{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: etherHeader + 9}, // the protocol
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.IPPROTO_UDP, Jf: 6},
	{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: etherHeader + 6}, // the fragment offset
	{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: 0x1fff, Jt: 4},
	{Code: unix.BPF_LDX | unix.BPF_B | unix.BPF_MSH, K: etherHeader}, // the header's length
	{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_IND, K: etherHeader + 2},
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: clientPort, Jf: 1},
	{Code: unix.BPF_RET | unix.BPF_K, K: frameMax},
	{Code: unix.BPF_RET | unix.BPF_K, K: 0},
}

// openWire opens a packet socket on an interface for a protocol such as unix.ETH_P_ARP. filter may
// be nil.
func openWire(f found, protocol uint16, filter []unix.SockFilter) (*wire, error) {
	// With protocol 0 the socket receives nothing until bind, so no packet can bypass the filter.
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err == nil && filter != nil {
		err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
	}
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: bigEndian(protocol), Ifindex: f.index})
	}
	if err != nil {
		if fd >= 0 {
			_ = unix.Close(fd) // nothing was written to it
		}
		return nil, fmt.Errorf("open a packet socket on %s: %w", f.Name, err)
	}
	return &wire{file: os.NewFile(uintptr(fd), f.Name), card: f.mac}, nil
}

func bigEndian(v uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, v))
}

// frame returns the header of a broadcast Ethernet frame.
func (w *wire) frame(protocol uint16) []byte {
	b := append([]byte{255, 255, 255, 255, 255, 255}, w.card...)
	return binary.BigEndian.AppendUint16(b, protocol)
}

// broadcast sends a DHCP message to all servers on the link.
func (w *wire) broadcast(m *lease.Message) error {
	from := netip.IPv4Unspecified()
	if m.From.IsValid() {
		from = m.From
	}
	_, err := w.file.Write(append(w.frame(unix.ETH_P_IP), packet(from, m.Payload)...))
	return err
}

// packet wraps a payload in UDP and IP headers, as a broadcast from port 68 to port 67.
func packet(from netip.Addr, payload []byte) []byte {
	b := make([]byte, ipHeader+udpHeader, ipHeader+udpHeader+len(payload))
	source, length := from.As4(), udpHeader+len(payload)
	copy(b[12:], source[:])
	copy(b[16:], []byte{255, 255, 255, 255})
	udp := b[ipHeader:]
	binary.BigEndian.PutUint16(udp, clientPort)
	binary.BigEndian.PutUint16(udp[2:], serverPort)
	binary.BigEndian.PutUint16(udp[4:], uint16(length))
	b = append(b, payload...)
	udp = b[ipHeader:]
	// The UDP checksum also covers the addresses, the protocol and the length.
	if binary.BigEndian.PutUint16(udp[6:], checksum(unix.IPPROTO_UDP+uint32(length), b[12:])); udp[6] == 0 && udp[7] == 0 {
		udp[6], udp[7] = 255, 255 // 0 would mean "no checksum"
	}
	b[0], b[8], b[9] = 0x45, 64, unix.IPPROTO_UDP // IPv4 with a 5-word header; TTL 64
	binary.BigEndian.PutUint16(b[2:], uint16(len(b)))
	binary.BigEndian.PutUint16(b[10:], checksum(0, b[:ipHeader]))
	return b
}

// checksum is the Internet checksum (RFC 1071).
func checksum(sum uint32, b []byte) uint16 {
	for ; len(b) > 1; b = b[2:] {
		sum += uint32(b[0])<<8 | uint32(b[1])
	}
	if len(b) > 0 {
		sum += uint32(b[0]) << 8
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

// payload returns the UDP payload of a frame that passed toClientPort, or nil if the frame is
// malformed. It does not verify the UDP checksum, because checksum offload leaves that unset in
// packets from a server on the same host.
func payload(frame []byte) []byte {
	if len(frame) < etherHeader+ipHeader {
		return nil
	}
	ip := frame[etherHeader:]
	header, total := int(ip[0]&15)*4, int(binary.BigEndian.Uint16(ip[2:]))
	if header < ipHeader || total > len(ip) || total < header+udpHeader {
		return nil
	}
	udp := ip[header:total]
	length := int(binary.BigEndian.Uint16(udp[4:]))
	if length < udpHeader || length > len(udp) {
		return nil
	}
	return udp[udpHeader:length]
}

// request sends an ARP request (RFC 826).
func (w *wire) request(a *lease.ARP) error {
	_, err := w.file.Write(arp.Packet(*a).Request())
	return err
}

// parseARP parses an ARP request or reply.
func parseARP(frame []byte) (a lease.ARP, ok bool) {
	p, ok := arp.Parse(frame)
	return lease.ARP(p), ok
}
