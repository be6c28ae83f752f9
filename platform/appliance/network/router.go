package network

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network/lease"
)

// The kernel creates addresses and routes from IPv6 router advertisements itself. It leaves two
// tasks to user space: running DHCPv6 when the advertisement asks for it, and configuring the
// advertised name servers.

// Kernel constants that x/sys lacks.
const (
	inet6Flags     = 1    // IFLA_INET6_FLAGS in linux/if_link.h
	managed        = 0x40 // IF_RA_MANAGED in net/if_inet6.h: addresses come by DHCPv6
	otherConf      = 0x80 // IF_RA_OTHERCONF: other settings come by DHCPv6
	nameServers    = 25   // RDNSS option of an advertisement (RFC 8106)
	searchList     = 31   // DNSSL option: search domains
	optionHeader   = 8    // type, length in units of 8 bytes, 2 reserved, lifetime
	messageHeader  = 16   // struct nduseroptmsg in linux/rtnetlink.h
	infoHeader     = 16   // struct ifinfomsg
	typeBits       = 0x3fff
	searchNamesMax = 16
)

// needs returns what the routers on each link tell hosts to obtain by DHCPv6, keyed by link index.
func needs() (map[int]lease.Need, error) {
	q := nl.NewNetlinkRequest(unix.RTM_GETLINK, unix.NLM_F_DUMP)
	q.AddData(nl.NewIfInfomsg(unix.AF_INET6))
	messages, err := q.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK)
	if err != nil {
		return nil, fmt.Errorf("read the IPv6 router advertisement flags: %w", err)
	}
	found := map[int]lease.Need{}
	for _, m := range messages {
		if len(m) < infoHeader {
			continue
		}
		index := int(binary.NativeEndian.Uint32(m[4:]))
		for _, a := range attributes(m[infoHeader:], unix.IFLA_PROTINFO) {
			for _, flags := range attributes(a, inet6Flags) {
				if len(flags) >= 4 {
					found[index] = needOf(binary.NativeEndian.Uint32(flags))
				}
			}
		}
	}
	return found, nil
}

// attributes returns the values of all netlink attributes of one type.
func attributes(b []byte, kind uint16) (values [][]byte) {
	all, err := nl.ParseRouteAttr(b)
	if err != nil {
		return nil
	}
	for _, a := range all {
		if a.Attr.Type&typeBits == kind {
			values = append(values, a.Value)
		}
	}
	return values
}

func needOf(flags uint32) lease.Need {
	switch {
	case flags&managed != 0:
		return lease.Address
	case flags&otherConf != 0:
		return lease.Information
	}
	return lease.Nothing
}

// announced is a DNS option from a router advertisement.
type announced struct {
	index    int // index of the link that received the advertisement
	kind     byte
	servers  []netip.Addr
	search   []string
	lifetime time.Duration
}

// announcement parses the kernel's message about a router advertisement option. ok is false unless
// it is a DNS option.
func announcement(m syscall.NetlinkMessage) (a announced, ok bool) {
	if m.Header.Type != unix.RTM_NEWNDUSEROPT || len(m.Data) < messageHeader+optionHeader {
		return a, false
	}
	option := m.Data[messageHeader:]
	length := int(option[1]) * 8
	if length < optionHeader || length > len(option) {
		return a, false
	}
	a = announced{index: int(binary.NativeEndian.Uint32(m.Data[4:])), kind: option[0], lifetime: time.Duration(binary.BigEndian.Uint32(option[4:])) * time.Second}
	body := option[optionHeader:length]
	switch a.kind {
	case nameServers:
		for ; len(body) >= 16; body = body[16:] {
			a.servers = append(a.servers, netip.AddrFrom16([16]byte(body)))
		}
	case searchList:
		a.search = domains(body)
	default:
		return a, false
	}
	return a, true
}

// domains parses uncompressed domain names in DNS wire format, followed by zero padding.
func domains(b []byte) (names []string) {
	var labels []string
	for len(b) > 0 && len(names) < searchNamesMax {
		size := int(b[0])
		if size >= len(b) {
			break
		}
		if size > 0 {
			labels = append(labels, string(b[1:1+size]))
		} else if len(labels) > 0 {
			names = append(names, strings.Join(labels, "."))
			labels = nil
		}
		b = b[1+size:]
	}
	return names
}

// applyAdvertisement applies a DNS option from a router advertisement. Routers repeat
// advertisements every few minutes; a repeat only extends the lifetime.
func (n *Network) applyAdvertisement(a announced) {
	for _, p := range n.ports {
		if p.index != a.index {
			continue
		}
		l := lease.Lease{}
		if p.router != nil {
			l = *p.router
		}
		if a.lifetime == 0 {
			a.servers, a.search = nil, nil // a lifetime of 0 withdraws the option
		}
		if a.kind == nameServers {
			l.NameServers = slices.Clone(a.servers)
			for i, s := range l.NameServers {
				if s.IsLinkLocalUnicast() {
					l.NameServers[i] = s.WithZone(p.Name)
				}
			}
		} else {
			l.Search = a.search
		}
		p.routerEnds = n.clock.Now().Mono + a.lifetime
		if !l.Same(p.router) {
			p.router, n.dirty = &l, true
		}
	}
}
