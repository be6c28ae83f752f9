package network

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network/lease"
	"cairn/platform/appliance/settings"
	"cairn/platform/clock"
)

const (
	// dhcpTimeout is how long to wait for a DHCP server before the machine assigns itself an
	// address: the address of its stored lease, or a link-local address.
	dhcpTimeout = 2 * time.Second
	// carrierGrace is how long a link may lack carrier before its routes are removed.
	carrierGrace = 5 * time.Second
)

// port holds the DHCP clients, sockets and leases of one network link.
type port struct {
	found
	mtu         int            // the link's original MTU
	lost        time.Duration  // when the link lost carrier
	storedLease *lease.Lease   // the stored lease from before the restart
	own         *lease.Lease   // a self-assigned link-local address
	router      *lease.Lease   // name servers from IPv6 router advertisements
	granted     []*lease.Lease // the leases applied at the last reconciliation

	routerEnds time.Duration

	client  *lease.Client4 // nil if DHCP is off
	claim   *lease.Claim   // claims an address by ARP; nil while DHCP servers respond
	dhcp    *wire          // open during a DHCP exchange
	arp     *wire          // open while an address is claimed by ARP
	client6 *lease.Client6 // nil if IPv6 autoconfiguration is off
	dhcp6   *net.UDPConn   // open during a DHCPv6 exchange
	renewal net.Conn       // keeps port 68 open for the response to a unicast renewal

	check    *addressCheck // nil unless a newly granted address is being probed
	checked  netip.Addr    // the leased address, once it may be used
	declined int           // consecutive addresses that were in use

	health            map[netip.Addr]*gatewayHealth // of the gateways of all routes
	unreachablePasses int                           // consecutive passes with an unreachable gateway
	witnesses         []netip.Addr                  // neighbours that were known when one last responded
	stall             stall
	tuned             bool // disableFeatures has succeeded since the link came up
}

func (p *port) alive(now clock.Now) bool {
	return p.carrier || p.lost != 0 && now.Mono-p.lost < carrierGrace
}

// current returns the leases that the link should have now.
func (p *port) current() (leases []*lease.Lease) {
	for _, l := range []*lease.Lease{p.current4(), p.current6(), p.router} {
		if l != nil {
			leases = append(leases, l)
		}
	}
	return leases
}

func (p *port) current6() *lease.Lease {
	if p.client6 == nil {
		return nil
	}
	return p.client6.Lease()
}

// current4 returns the link's IPv4 configuration: the DHCP lease or, if there is none, the address
// that the machine has assigned itself.
func (p *port) current4() *lease.Lease {
	if p.client == nil {
		return nil
	}
	if l := p.client.Lease(); l != nil && l.Address.Addr() == p.checked {
		return l
	}
	if p.claim == nil {
		return nil
	}
	a, ok := p.claim.Address()
	switch {
	case !ok:
		return nil
	case p.storedLease != nil && a == p.storedLease.Address.Addr():
		return p.storedLease
	case p.own == nil || p.own.Address.Addr() != a:
		p.own = &lease.Lease{Address: netip.PrefixFrom(a, lease.LinkLocal.Bits())}
	}
	return p.own
}

// tick sends the packets that are due, and returns the time of the next action.
func (n *Network) tick(p *port, now clock.Now) (next time.Duration) {
	next = now.Mono + pollInterval
	if !p.alive(now) && p.lost != 0 {
		p.lost = 0
		n.dirty = true
	} else if !p.carrier && p.lost != 0 {
		next = min(next, p.lost+carrierGrace)
	}
	if p.router != nil && now.Mono >= p.routerEnds {
		p.router = nil
	}
	if p.client != nil {
		next = min(next, n.tick4(p, now))
	}
	if p.client6 != nil {
		if b := p.client6.Tick(now); b != nil {
			n.problem(p.Name+": DHCPv6", n.send6(p, b))
		}
		if at, more := p.client6.Due(); more {
			next = min(next, at)
		}
	}
	if !slices.Equal(p.current(), p.granted) {
		n.dirty = true
	}
	return next
}

// tick4 is the IPv4 part of tick.
func (n *Network) tick4(p *port, now clock.Now) (next time.Duration) {
	next = now.Mono + pollInterval
	if m := p.client.Tick(now); m != nil {
		n.problem(p.Name+": DHCP", n.send(p, m))
	}
	if at, more := n.checkAddress(p, now); more {
		next = min(next, at)
	}
	n.fallBack(p, now)
	if p.claim != nil {
		if a := p.claim.Tick(now.Mono); a != nil {
			n.problem(p.Name+": ARP", p.arp.request(a))
		}
		if at, more := p.claim.Due(); more {
			next = min(next, at)
		}
	} else if p.client.Lease() == nil && p.carrier {
		next = min(next, now.Mono+dhcpTimeout)
	}
	if at, more := p.client.Due(); more {
		next = min(next, at)
	}
	return next
}

// fallBack makes the machine assign itself an address (lease.Claim) while no DHCP server responds,
// and gives that address up when a server grants a lease. It first tries the address of the stored
// lease, if that lease has not expired. This keeps the address stable after a power failure, when
// machines often boot faster than the router.
func (n *Network) fallBack(p *port, now clock.Now) {
	if p.storedLease != nil && !now.Wall.Before(p.storedLease.Ends) {
		if p.current4() == p.storedLease {
			n.dropClaim(p)
		}
		p.storedLease = nil
	}
	if p.client.Lease() != nil {
		n.dropClaim(p)
		return
	}
	if p.claim != nil || p.client.Silent(now) < dhcpTimeout {
		return
	}
	var err error
	if p.arp, err = openWire(p.found, unix.ETH_P_ARP, nil); err != nil {
		n.problem(p.Name+": ARP", err)
		return
	}
	var first netip.Addr
	if p.storedLease != nil {
		first = p.storedLease.Address.Addr()
	}
	p.claim = lease.NewClaim(now.Mono, p.mac, first, n.random)
	n.listen(p.arp.file, func(frame []byte) {
		a, ok := parseARP(frame)
		if !ok || p.claim == nil {
			return
		}
		if defence := p.claim.Receive(n.clock.Now().Mono, a); defence != nil {
			n.problem(p.Name+": ARP", p.arp.request(defence))
		}
	})
}

func (n *Network) dropClaim(p *port) {
	if p.claim != nil {
		_ = p.arp.file.Close() // nothing is buffered
		p.claim, p.arp = nil, nil
	}
}

// send sends a DHCP message, and listens for the response.
func (n *Network) send(p *port, m *lease.Message) error {
	if p.dhcp == nil {
		w, err := openWire(p.found, unix.ETH_P_IP, toClientPort)
		if err != nil {
			return err
		}
		p.dhcp = w
		n.listen(w.file, func(frame []byte) {
			if b := payload(frame); b != nil && p.client != nil {
				p.client.Receive(n.clock.Now(), b)
				n.granted(p)
			}
		})
	}
	if !m.To.IsValid() {
		return p.dhcp.broadcast(m)
	}
	if p.renewal != nil {
		_ = p.renewal.Close()
	}
	c, err := net.DialUDP("udp4", &net.UDPAddr{IP: m.From.AsSlice(), Port: clientPort}, &net.UDPAddr{IP: m.To.AsSlice(), Port: serverPort})
	if err != nil {
		p.renewal = nil
		return err
	}
	p.renewal = c
	_, err = c.Write(m.Payload)
	return err
}

// granted closes the DHCP sockets once the exchange is complete.
func (n *Network) granted(p *port) {
	if !p.client.Waiting() {
		n.closeDHCP(p)
	}
}

func (n *Network) closeDHCP(p *port) {
	if p.renewal != nil {
		_ = p.renewal.Close()
	}
	if p.dhcp != nil {
		_ = p.dhcp.file.Close()
	}
	p.renewal, p.dhcp = nil, nil
}

// servers6 is the multicast group of the DHCPv6 servers on a link.
var servers6 = net.ParseIP("ff02::1:2")

const (
	clientPort6 = 546
	serverPort6 = 547
)

// send6 sends a DHCPv6 message from the link-local address, and listens for the response.
func (n *Network) send6(p *port, payload []byte) error {
	if p.dhcp6 == nil {
		i := slices.IndexFunc(p.all, func(a netip.Prefix) bool { return a.Addr().Is6() && a.Addr().IsLinkLocalUnicast() })
		if i < 0 {
			return errors.New("there is no link-local address yet")
		}
		c, err := net.ListenUDP("udp6", &net.UDPAddr{IP: p.all[i].Addr().AsSlice(), Port: clientPort6, Zone: p.Name})
		if err != nil {
			return err
		}
		p.dhcp6 = c
		n.listen(c, func(payload []byte) { n.receive6(p, payload) })
	}
	_, err := p.dhcp6.WriteTo(payload, &net.UDPAddr{IP: servers6, Port: serverPort6, Zone: p.Name})
	return err
}

func (n *Network) receive6(p *port, payload []byte) {
	if p.client6 == nil {
		return
	}
	if p.client6.Receive(n.clock.Now(), payload); !p.client6.Waiting() {
		n.closeDHCP6(p)
	}
}

func (n *Network) closeDHCP6(p *port) {
	if p.dhcp6 != nil {
		_ = p.dhcp6.Close()
		p.dhcp6 = nil
	}
}

// listen starts a goroutine that reads packets until the socket is closed. For each packet, the
// take callback is called on the Run goroutine.
func (n *Network) listen(socket io.Reader, take func(packet []byte)) {
	n.readers.Go(func() {
		for {
			b := make([]byte, frameMax)
			size, err := socket.Read(b)
			if errors.Is(err, unix.ENETDOWN) { // reported once, when the interface goes down
				continue
			}
			if err != nil || !n.post(func() { take(b[:size]) }) {
				return
			}
		}
	})
}

// follow records a link's observed state in p, and starts or stops the link's DHCP clients.
func (n *Network) follow(p *port, f found, a settings.Addressing, need lease.Need, now clock.Now) {
	if p.carrier && !f.carrier {
		p.lost = now.Mono
	}
	p.found = f
	if !a.UsesDHCP() {
		n.close4(p)
	} else if p.client == nil {
		last := netip.Addr{}
		if p.storedLease = n.saved[p.key()]; p.storedLease != nil {
			last = p.storedLease.Address.Addr()
		}
		p.client = lease.NewClient4(p.mac, n.name, last, n.random)
	}
	if !a.TakesSLAAC() || a.DHCP != nil && !*a.DHCP {
		n.close6(p)
	} else if p.client6 == nil {
		p.client6 = lease.NewClient6(p.mac, n.first, n.random)
	}
	if p.client != nil && f.carrier {
		p.client.Connected(now)
	} else if p.client != nil {
		p.client.Disconnected()
	}
	if p.client6 != nil && f.carrier {
		p.client6.Connected(now, need)
	} else if p.client6 != nil {
		p.client6.Disconnected()
	}
}

// close stops a port's DHCP clients and closes their sockets.
func (n *Network) close(p *port) {
	n.close4(p)
	n.close6(p)
}

func (n *Network) close4(p *port) {
	n.closeDHCP(p)
	n.dropClaim(p)
	p.endCheck()
	p.client, p.checked = nil, netip.Addr{}
}

func (n *Network) close6(p *port) {
	n.closeDHCP6(p)
	p.client6 = nil
}
