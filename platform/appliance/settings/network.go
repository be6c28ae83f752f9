package settings

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Limits of the settings. Like other resolvers, Go's uses at most three name servers.
const (
	mtuMin         = 1280 // the minimum for IPv6
	mtuMax         = 9216
	vlanMax        = 4094
	NameServersMax = 3
	SearchMax      = 6
	CardNameMax    = 15 // IFNAMSIZ without the terminating zero
)

// Network holds a machine's network settings. In TOML:
//
//	[network]
//	host-name = "press-3"
//
//	[[network.card]]
//	name = "eth0"
//	addresses = ["192.168.1.20/24"]
//	gateways = ["192.168.1.1"]
//	name-servers = ["192.168.1.1"]
//
//	[[network.card.vlan]]
//	id = 20
type Network struct {
	// HostName defaults to a name derived from the first interface's MAC address.
	HostName string `json:"HostName" toml:"host-name"`
	// TimeServers replace the NTP servers from DHCP and the default public server.
	TimeServers []string `json:"TimeServers" toml:"time-servers"`
	// Cards configures network interfaces. Interfaces that are not listed use DHCP and SLAAC.
	Cards []Card `json:"Cards" toml:"card"`
	// StallRecovery resets an interface on which nothing responds, and later reboots. It defaults to on.
	StallRecovery *bool `json:"StallRecovery" toml:"stall-recovery"`
}

// Card holds the settings of a network interface, selected by its name or its MAC address.
type Card struct {
	Name string `json:"Name" toml:"name"`
	MAC  string `json:"MAC" toml:"mac"`
	MTU  int    `json:"MTU" toml:"mtu"` // 0 keeps the interface's default
	// EEE and Offloads, if false, disable Energy-Efficient Ethernet and segmentation offloads.
	EEE      *bool `json:"EEE" toml:"eee"`
	Offloads *bool `json:"Offloads" toml:"offloads"`
	Addressing
	VLANs []VLAN `json:"VLANs" toml:"vlan"`
}

// VLAN is a virtual LAN (IEEE 802.1Q) on an interface.
type VLAN struct {
	ID int `json:"ID" toml:"id"`
	Addressing
}

// Addressing says how an interface or a VLAN gets its addresses.
type Addressing struct {
	// DHCP defaults to on, unless there is a static IPv4 address.
	DHCP *bool `json:"DHCP" toml:"dhcp"`
	// SLAAC is IPv6 autoconfiguration. It defaults to on.
	SLAAC     *bool    `json:"SLAAC" toml:"slaac"`
	Addresses []string `json:"Addresses" toml:"addresses"` // static addresses, in CIDR notation
	Gateways  []string `json:"Gateways" toml:"gateways"`   // at most one each for IPv4 and IPv6
	// NameServers and Search override the values from DHCP.
	NameServers []string `json:"NameServers" toml:"name-servers"`
	Search      []string `json:"Search" toml:"search"`
	// Metric orders the routes of different interfaces: the lowest is preferred.
	Metric *int `json:"Metric" toml:"metric"`
	// DefaultRoute, if false, limits the interface to its subnets and Routes.
	DefaultRoute *bool   `json:"DefaultRoute" toml:"default-route"`
	Routes       []Route `json:"Routes" toml:"routes"`
	// UplinkOnly closes all ports on the interface, and hides its addresses from the cluster.
	UplinkOnly bool `json:"UplinkOnly" toml:"uplink-only"`
}

var label = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?$`)

// Check validates the settings and returns all errors, joined.
func (s Network) Check() error {
	var errs []error
	fault := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if s.HostName != "" && !label.MatchString(s.HostName) {
		fault("host-name %q must be 1 to 63 letters, digits and hyphens, and must not start or end with a hyphen", s.HostName)
	}
	for _, server := range s.TimeServers {
		host, _, err := net.SplitHostPort(server)
		if err != nil {
			host = server
		}
		if _, err := netip.ParseAddr(host); err != nil && !IsDomain(host) {
			fault("time server %q must be a name or an address, such as \"ntp.example.org\"", server)
		}
	}
	cards, addresses := map[string]bool{}, map[netip.Addr]string{}
	for i, c := range s.Cards {
		at := fmt.Sprintf("card %d", i+1)
		mac, err := net.ParseMAC(c.MAC)
		switch {
		case (c.Name == "") == (c.MAC == ""):
			fault("%s needs either a name, such as name = \"eth0\", or a hardware address, such as mac = \"52:54:00:12:34:56\"", at)
		case c.Name != "":
			if at = "card " + c.Name; len(c.Name) > CardNameMax || strings.ContainsAny(c.Name, "/: \t\n") {
				fault("card name %q must have at most %d characters, and no slash, colon or space", c.Name, CardNameMax)
			}
		case err != nil || len(mac) != 6:
			fault("mac %q must be six bytes, such as \"52:54:00:12:34:56\"", c.MAC)
		default:
			at = "card " + mac.String()
		}
		if cards[at] {
			fault("%s is listed twice; put all of its settings into one [[network.card]]", at)
		}
		cards[at] = true
		if c.MTU != 0 && (c.MTU < mtuMin || c.MTU > mtuMax) {
			fault("%s: mtu %d must be from %d to %d", at, c.MTU, mtuMin, mtuMax)
		}
		errs = append(errs, c.check(at, addresses)...)
		ids := map[int]bool{}
		for _, v := range c.VLANs {
			of := fmt.Sprintf("%s, vlan %d", at, v.ID)
			if v.ID < 1 || v.ID > vlanMax {
				fault("%s: the id of a VLAN must be from 1 to %d", of, vlanMax)
			}
			if ids[v.ID] {
				fault("%s is listed twice", of)
			}
			ids[v.ID] = true
			errs = append(errs, v.check(of, addresses)...)
		}
	}
	return errors.Join(errs...)
}

// check validates the addressing of an interface or VLAN. The taken map holds the addresses already
// in use, each with its interface; check adds the new addresses to that map.
func (a Addressing) check(at string, taken map[netip.Addr]string) (errs []error) {
	fault := func(format string, args ...any) { errs = append(errs, fmt.Errorf(at+": "+format, args...)) }
	var networks []netip.Prefix
	for _, text := range a.Addresses {
		if single, err := netip.ParseAddr(text); err == nil {
			length := 24
			if single.Is6() {
				length = 64
			}
			fault("address %q lacks a prefix length: write it as in \"%s/%d\"", text, text, length)
			continue
		}
		p, err := netip.ParsePrefix(text)
		switch {
		case err != nil || p.Addr().Zone() != "":
			fault("address %q must have the form \"192.168.1.20/24\" or \"2001:db8::20/64\"", text)
			continue
		case !isHost(p):
			fault("address %q is not a valid host address; a subnet's first and last addresses are reserved", text)
		case taken[p.Addr()] != "":
			fault("address %s is already used by %s", p.Addr(), taken[p.Addr()])
		}
		taken[p.Addr()] = at
		networks = append(networks, p)
	}
	a.checkRoutes(fault, networks)
	families := map[bool]bool{}
	for _, text := range a.Gateways {
		g, err := netip.ParseAddr(text)
		within := func(p netip.Prefix) bool { return p.Contains(g) && p.Addr() != g }
		switch {
		case err != nil:
			fault("gateway %q must be an address, such as \"192.168.1.1\"", text)
		case families[g.Is4()]:
			fault("gateway %s is a second gateway for its address family; only one each for IPv4 and IPv6 is allowed", g)
		case !slices.ContainsFunc(networks, within) && !g.IsLinkLocalUnicast():
			fault("gateway %s must be in the subnet of one of the addresses %q", g, a.Addresses)
		}
		families[g.Is4()] = true
	}
	if len(a.NameServers) > NameServersMax {
		fault("%d name servers are listed, but at most %d are allowed", len(a.NameServers), NameServersMax)
	}
	for _, text := range a.NameServers {
		if _, err := netip.ParseAddr(text); err != nil {
			fault("name server %q must be an address, such as \"192.168.1.1\"", text)
		}
	}
	if len(a.Search) > SearchMax {
		fault("%d search domains are listed, but at most %d are allowed", len(a.Search), SearchMax)
	}
	for _, domain := range a.Search {
		if !IsDomain(domain) {
			fault("search domain %q must be a domain name, such as \"plant.example\"", domain)
		}
	}
	return errs
}

// isHost reports whether p's address is a valid host address in its subnet.
func isHost(p netip.Prefix) bool {
	a := p.Addr()
	if a.IsUnspecified() || a.IsMulticast() || a.IsLoopback() || a.Is4In6() || p.Bits() == 0 {
		return false
	}
	// IPv6 subnets, and IPv4 /31 and /32 subnets (RFC 3021), reserve no addresses
	if a.Is6() || p.Bits() >= 31 {
		return true
	}
	last := a.Next()
	return a != p.Masked().Addr() && p.Contains(last)
}

// IsDomain reports whether name is a syntactically valid domain name.
func IsDomain(name string) bool {
	name = strings.TrimSuffix(name, ".")
	return len(name) <= 253 && !slices.ContainsFunc(strings.Split(name, "."), func(l string) bool { return !label.MatchString(l) })
}

// UsesDHCP reports whether DHCPv4 is enabled.
func (a Addressing) UsesDHCP() bool {
	if a.DHCP != nil {
		return *a.DHCP
	}
	return !slices.ContainsFunc(a.Addresses, func(text string) bool { p, err := netip.ParsePrefix(text); return err == nil && p.Addr().Is4() })
}

// TakesSLAAC reports whether IPv6 autoconfiguration is on.
func (a Addressing) TakesSLAAC() bool { return a.SLAAC == nil || *a.SLAAC }

// Of returns the settings of the interface with the given name or MAC address, or the defaults.
func (s Network) Of(name string, mac net.HardwareAddr) Card {
	for _, c := range s.Cards {
		if m, err := net.ParseMAC(c.MAC); c.Name == name || err == nil && m.String() == mac.String() {
			return c
		}
	}
	return Card{}
}
