// Package arp encodes and parses Ethernet frames of ARP for IPv4 (RFC 826). It does no I/O.
package arp

import (
	"net"
	"net/netip"
	"slices"
)

const (
	etherHeader = 14
	// FrameBytes is the length of a frame without padding.
	FrameBytes = etherHeader + 28
)

// Packet is a request or a reply.
type Packet struct {
	Card   net.HardwareAddr // the sender's
	Sender netip.Addr       // 0.0.0.0 in a probe
	Target netip.Addr
}

// Request returns the packet as a broadcast request.
func (p Packet) Request() []byte {
	return slices.Concat([]byte{255, 255, 255, 255, 255, 255}, []byte(p.Card), []byte{8, 6},
		[]byte{0, 1, 8, 0, 6, 4, 0, 1}, // Ethernet, IPv4, a request
		[]byte(p.Card), p.Sender.Unmap().AsSlice(), make([]byte, 6), p.Target.Unmap().AsSlice())
}

// Parse parses a request or a reply. The result's Card borrows from the frame.
func Parse(frame []byte) (p Packet, ok bool) {
	if len(frame) < FrameBytes {
		return p, false
	}
	b := frame[etherHeader:]
	if [6]byte(b) != [6]byte{0, 1, 8, 0, 6, 4} {
		return p, false
	}
	return Packet{Card: b[8:14], Sender: netip.AddrFrom4([4]byte(b[14:])), Target: netip.AddrFrom4([4]byte(b[24:]))}, true
}
