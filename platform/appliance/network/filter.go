package network

import (
	"encoding/binary"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"cairn/platform/uplinkonly"
)

// program is a classic BPF program, or a part of one that ends in a verdict.
type program = []bpf.Instruction

var (
	pass = program{bpf.RetConstant{Val: uint32(netlink.TC_ACT_OK)}}
	drop = program{bpf.RetConstant{Val: uint32(netlink.TC_ACT_SHOT)}}
)

// when runs the parts if the loaded value passes a test.
func when(test bpf.JumpTest, value uint32, parts ...program) program {
	body := slices.Concat(parts...)
	return append(program{bpf.JumpIf{Cond: test, Val: value, SkipFalse: uint8(len(body))}}, body...)
}

// responsesOnly is the packet filter of an uplink-only interface. It is in the kernel, so it covers every
// listener on every address. It passes ARP, ICMP, DHCP, responses from DNS and NTP servers, and TCP
// segments that open no connection. A load beyond the end passes a packet, so it drops TCP fragments.
func responsesOnly() program {
	const syn, ack, moreFragments, fragmentOffset = 0x02, 0x10, 0x2000, 0x1fff
	is := func(value uint32, parts ...program) program { return when(bpf.JumpEqual, value, parts...) }
	ip := func(at uint32, size int) program { return program{bpf.LoadAbsolute{Off: etherHeader + at, Size: size}} }
	// Register X holds the length of the IP header.
	body := func(at uint32, size int) program { return program{bpf.LoadIndirect{Off: etherHeader + at, Size: size}} }
	tcp := slices.Concat(body(13, 1), when(bpf.JumpBitsSet, ack, pass), when(bpf.JumpBitsSet, syn, drop), pass)
	udp := slices.Concat(
		body(2, 2), is(clientPort, pass), is(clientPort6, pass), when(bpf.JumpLessThan, ephemeralPortMin, drop),
		body(0, 2), is(dnsPort, pass), is(ntpPort, pass), drop)
	return slices.Concat(
		program{bpf.LoadAbsolute{Off: etherHeader - 2, Size: 2}},
		is(unix.ETH_P_ARP, pass),
		is(unix.ETH_P_IP, program{bpf.LoadMemShift{Off: etherHeader}}, ip(9, 1),
			is(unix.IPPROTO_ICMP, pass),
			is(unix.IPPROTO_TCP, ip(6, 2), when(bpf.JumpBitsSet, moreFragments|fragmentOffset, drop), tcp),
			is(unix.IPPROTO_UDP, ip(6, 2), when(bpf.JumpBitsSet, fragmentOffset, pass), udp),
			drop),
		is(unix.ETH_P_IPV6, program{bpf.LoadConstant{Dst: bpf.RegX, Val: ip6Header}}, ip(6, 1),
			is(unix.IPPROTO_ICMPV6, pass),
			is(unix.IPPROTO_TCP, tcp),
			is(unix.IPPROTO_UDP, udp),
			is(unix.IPPROTO_HOPOPTS, body(0, 1), is(unix.IPPROTO_ICMPV6, pass), drop), // multicast listener queries
			drop),
		drop)
}

// skipVLANs passes the frames of VLANs, which have settings and filters of their own.
func skipVLANs() program {
	const idBits = 0xfff
	return slices.Concat(
		program{bpf.LoadExtension{Num: bpf.ExtVLANTagPresent}},
		when(bpf.JumpEqual, 1, program{bpf.LoadExtension{Num: bpf.ExtVLANTag}}, when(bpf.JumpBitsSet, idBits, pass)))
}

// filterLink installs or removes the filter, as tc-bpf(8) does. The link has its mark only while it has
// the filter.
func filterLink(l netlink.Link, on bool) error {
	const handle, priority = 0xffff0000, 1
	index := l.Attrs().Index
	ingress := &netlink.Ingress{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: index, Handle: handle, Parent: netlink.HANDLE_INGRESS}}
	if !on {
		if err := netlink.LinkSetAlias(l, ""); err != nil {
			return err
		}
		return netlink.QdiscDel(ingress)
	}
	code, err := bpf.Assemble(slices.Concat(skipVLANs(), responsesOnly()))
	if err != nil {
		return err
	}
	encoded, err := binary.Append(nil, binary.NativeEndian, code)
	if err != nil {
		return err
	}
	if err := netlink.QdiscReplace(ingress); err != nil {
		return err
	}
	q := nl.NewNetlinkRequest(unix.RTM_NEWTFILTER, unix.NLM_F_CREATE|unix.NLM_F_REPLACE|unix.NLM_F_ACK)
	info := netlink.MakeHandle(priority, bigEndian(unix.ETH_P_ALL))
	q.AddData(&nl.TcMsg{Ifindex: int32(index), Handle: 1, Parent: handle, Info: info})
	q.AddData(nl.NewRtAttr(nl.TCA_KIND, nl.ZeroTerminated("bpf")))
	options := nl.NewRtAttr(nl.TCA_OPTIONS, nil)
	options.AddRtAttr(nl.TCA_BPF_OPS_LEN, nl.Uint16Attr(uint16(len(code))))
	options.AddRtAttr(nl.TCA_BPF_OPS, encoded)
	options.AddRtAttr(nl.TCA_BPF_FLAGS, nl.Uint32Attr(nl.TCA_BPF_FLAG_ACT_DIRECT))
	q.AddData(options)
	if _, err := q.Execute(unix.NETLINK_ROUTE, 0); err != nil {
		return err
	}
	return netlink.LinkSetAlias(l, uplinkonly.Alias)
}
