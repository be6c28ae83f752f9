package network

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network/lease"
	"cairn/platform/uplinkonly"
)

// found is the state of a network link as read from the kernel.
type found struct {
	Link
	index    int
	mac      net.HardwareAddr
	carrier  bool
	random   bool           // the hardware has no permanent MAC address, so each boot gets a random address
	all      []netip.Prefix // all addresses, including those not set by this package
	gateways []netip.Addr   // gateways of all default routes
	routers  []netip.Addr   // those from IPv6 router advertisements
}

// ours is the netlink route protocol with which this package marks the routes that it creates.
const ours = unix.RTPROT_STATIC

// observe reads the wired interfaces and then their VLANs, each sorted by name. Bridge ports are
// skipped, because they have no addresses of their own.
func observe() ([]found, error) {
	all, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	var links []found
	names := map[int]string{} // physical interfaces, by index
	add := func(l netlink.Link, parent string, vlan int) {
		a := l.Attrs()
		links = append(links, found{
			Link: Link{
				Name: a.Name, MAC: a.HardwareAddr.String(), Parent: parent, VLAN: vlan, MTU: a.MTU, Up: a.Flags&net.FlagUp != 0,
				SLAAC: ipv6Switch(a.Name, acceptRA), noRouters: !ipv6Switch(a.Name, acceptRouters), UplinkOnly: a.Alias == uplinkonly.Alias,
			},
			index: a.Index, mac: a.HardwareAddr, carrier: a.RawFlags&unix.IFF_LOWER_UP != 0 && a.Flags&net.FlagUp != 0,
			// The kernel records a permanent address only if the driver finds one in the hardware
			// (register_netdevice).
			random: parent == "" && len(a.PermHWAddr) == 0,
		})
	}
	slices.SortFunc(all, func(a, b netlink.Link) int { return cmp.Compare(a.Attrs().Name, b.Attrs().Name) })
	for _, l := range all {
		// Containers and tests use veth devices in place of physical interfaces.
		if a := l.Attrs(); (l.Type() == "device" || l.Type() == "veth") && a.EncapType == "ether" && a.MasterIndex == 0 && !isWireless(a.Name) {
			names[a.Index] = a.Name
			add(l, "", 0)
		}
	}
	for _, l := range all {
		if v, ok := l.(*netlink.Vlan); ok && names[v.ParentIndex] != "" && v.MasterIndex == 0 {
			add(l, names[v.ParentIndex], v.VlanId)
		}
	}
	byIndex := func(index int) *found {
		if i := slices.IndexFunc(links, func(f found) bool { return f.index == index }); i >= 0 {
			return &links[i]
		}
		return nil
	}
	addresses, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range addresses {
		if f := byIndex(a.LinkIndex); f != nil {
			f.addAddress(a)
		}
	}
	routes, err := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Table: unix.RT_TABLE_MAIN}, netlink.RT_FILTER_TABLE)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	for _, r := range routes {
		if f := byIndex(r.LinkIndex); f != nil {
			f.addRoute(r)
		}
	}
	return links, nil
}

// addAddress records an address. IPv6 addresses that the kernel creates itself (link-local
// addresses, and non-permanent addresses from router advertisements) are left out of Addresses.
// The node's floating address (platform/floating) is ignored, or the next plan would delete it.
func (f *found) addAddress(a netlink.Addr) {
	p := prefixOf(a.IPNet)
	if p.Addr().Is4() && p.IsSingleIP() && a.Flags&unix.IFA_F_PERMANENT == 0 {
		return
	}
	f.all = append(f.all, p)
	if p.Addr().Is4() || a.Flags&unix.IFA_F_PERMANENT != 0 && !p.Addr().IsLinkLocalUnicast() {
		f.Addresses = append(f.Addresses, p)
	}
}

func (f *found) addRoute(r netlink.Route) {
	via, _ := netip.AddrFromSlice(r.Gw)
	via = via.Unmap()
	to := everywhere(via)
	if r.Dst != nil {
		to = prefixOf(r.Dst)
	}
	if to.Bits() == 0 && via.IsValid() && !slices.Contains(f.gateways, via) {
		f.gateways = append(f.gateways, via)
	}
	if to.Bits() == 0 && via.IsValid() && r.Protocol == unix.RTPROT_RA {
		f.routers = append(f.routers, via)
	}
	if r.Protocol == ours {
		f.Routes = append(f.Routes, Route{lease.Route{To: to, Via: via}, r.Priority})
	}
}

func prefixOf(n *net.IPNet) netip.Prefix {
	a, _ := netip.AddrFromSlice(n.IP)
	ones, _ := n.Mask.Size()
	return netip.PrefixFrom(a.Unmap(), ones)
}

func netOf(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

func isWireless(name string) bool {
	_, err := os.Stat(filepath.Join("/sys/class/net", name, "phy80211"))
	return err == nil
}

// Switches of a link's IPv6 configuration.
const (
	ipv6Conf      = "/proc/sys/net/ipv6/conf"
	acceptRA      = "accept_ra"
	acceptRouters = "accept_ra_defrtr"
)

// ipv6Switch reports whether a switch is on. Without IPv6 it returns true, the default, because there is
// nothing to disable.
func ipv6Switch(link, name string) bool {
	b, err := os.ReadFile(filepath.Join(ipv6Conf, link, name))
	return err != nil || strings.TrimSpace(string(b)) != "0"
}

func setIPv6Switch(link, name string, on bool) error {
	err := os.WriteFile(filepath.Join(ipv6Conf, link, name), []byte{'0' + byte(number(on))}, 0o644)
	return ignoreMissing(err, fs.ErrNotExist)
}

// forgetRouters deletes the default routes that a link has from router advertisements.
func forgetRouters(l netlink.Link) error {
	routes, err := netlink.RouteList(l, netlink.FAMILY_V6)
	for _, r := range routes {
		if r.Protocol == unix.RTPROT_RA && (r.Dst == nil || prefixOf(r.Dst).Bits() == 0) {
			err = errors.Join(err, ignoreMissing(netlink.RouteDel(&r), unix.ESRCH))
		}
	}
	return err
}

// apply carries out the steps. A link whose packet filter fails is not configured further.
func apply(steps []Step) error {
	var errs []error
	unfiltered := ""
	for _, s := range steps {
		if s.link.Name == unfiltered {
			continue
		}
		if err := s.apply(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s, err))
			if s.do == setFilter {
				unfiltered = s.link.Name
			}
		}
	}
	return errors.Join(errs...)
}

func (s Step) apply() error {
	if s.do == create {
		parent, err := netlink.LinkByName(s.link.Parent)
		if err != nil {
			return err
		}
		return netlink.LinkAdd(&netlink.Vlan{LinkAttrs: netlink.LinkAttrs{Name: s.link.Name, ParentIndex: parent.Attrs().Index}, VlanId: s.link.VLAN})
	}
	l, err := netlink.LinkByName(s.link.Name)
	if err != nil {
		return err
	}
	switch s.do {
	case setMAC:
		mac, err := net.ParseMAC(s.link.MAC)
		if err != nil {
			return err
		}
		return netlink.LinkSetHardwareAddr(l, mac)
	case setMTU:
		return netlink.LinkSetMTU(l, s.link.MTU)
	case setSLAAC:
		return setIPv6Switch(s.link.Name, acceptRA, s.link.SLAAC)
	case setRouters:
		return errors.Join(setIPv6Switch(s.link.Name, acceptRouters, !s.link.noRouters), forgetRouters(l))
	case setFilter:
		return filterLink(l, s.link.UplinkOnly)
	case setUp:
		return netlink.LinkSetUp(l)
	case addAddress:
		return netlink.AddrReplace(l, &netlink.Addr{IPNet: netOf(s.address)})
	case deleteAddress:
		return ignoreMissing(netlink.AddrDel(l, &netlink.Addr{IPNet: netOf(s.address)}), unix.EADDRNOTAVAIL)
	case addRoute:
		return netlink.RouteReplace(s.route.request(l))
	case deleteRoute:
		return ignoreMissing(netlink.RouteDel(s.route.request(l)), unix.ESRCH)
	}
	return netlink.LinkDel(l)
}

// ignoreMissing returns nil if a delete failed because its target no longer exists. The kernel
// deletes routes along with their address, and addresses along with their interface.
func ignoreMissing(err, missing error) error {
	if errors.Is(err, missing) {
		return nil
	}
	return err
}

// request converts the route for netlink. IPv4 gateways are marked as on-link, because some
// providers assign a /32 address whose gateway is outside the subnet.
func (r Route) request(l netlink.Link) *netlink.Route {
	q := &netlink.Route{LinkIndex: l.Attrs().Index, Dst: netOf(r.To), Priority: r.Metric, Protocol: ours, Table: unix.RT_TABLE_MAIN}
	if r.Via.IsValid() {
		q.Gw = r.Via.AsSlice()
		if r.Via.Is4() {
			q.Flags = int(netlink.FLAG_ONLINK)
		}
	} else {
		q.Scope = netlink.SCOPE_LINK
	}
	return q
}
