package lease

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/iana"

	"cairn/platform/clock"
)

const (
	// The initial and maximum retransmission delays. RFC 2131 suggests an initial delay of 4 s.
	// This client retries sooner, because a switch may drop the first packets after a cable is
	// plugged in.
	pauseMin = time.Second
	pauseMax = 64 * time.Second
	// rebootTries is how many times the client requests its previous address before it falls back
	// to discovery.
	rebootTries = 3
	// requestTries is how many times the client requests an offered address.
	requestTries = 4
	// renewPause is the minimum retransmission delay while renewing or rebinding (RFC 2131, 4.4.5).
	renewPause = time.Minute
	// timeMin is the minimum lease time. Shorter leases are extended to it.
	timeMin = 10 * time.Second
	// declinePause is the delay between declining an address and the next discovery (RFC 2131, 3.1).
	declinePause = 10 * time.Second
)

// Client4 is a DHCPv4 client. It is not safe for concurrent use.
//
// The client keeps a lease until it expires, a server rejects it, or a new lease replaces it. A
// temporarily unplugged cable or unresponsive server therefore changes nothing.
//
// The client does not request an MTU, because many servers send wrong values. The caller should
// probe a newly granted address with ARP, and call Decline if the address is in use.
type Client4 struct {
	client
	hostName string

	last   netip.Addr // previous address to request again, if valid
	since  time.Duration
	offer  netip.Addr
	server netip.Addr
	denied int // consecutive NAKs
}

// Message is a DHCP message to send from port 68 to port 67.
type Message struct {
	Payload []byte
	From    netip.Addr // invalid if this machine has no address yet
	To      netip.Addr // invalid for a broadcast
}

// NewClient4 returns a client for an interface that has no carrier yet. hostName is sent to the
// server, and may be empty. The parameter named last is the address that the interface had before
// the restart, or the zero value if it had none.
func NewClient4(card net.HardwareAddr, hostName string, last netip.Addr, random *rand.Rand) *Client4 {
	return &Client4{client: client{card: card, random: random}, hostName: hostName, last: last}
}

// Connected tells the client that the interface has carrier. The client then confirms its previous
// address, because the cable may now lead to a different network.
func (c *Client4) Connected(now clock.Now) {
	if c.state != stopped {
		return
	}
	c.since = now.Mono
	if c.last.IsValid() {
		c.enter(rebooting, now)
	} else {
		c.enter(selecting, now)
	}
}

// Silent returns how long the interface has had carrier but no lease.
func (c *Client4) Silent(now clock.Now) time.Duration {
	if c.lease != nil || c.state == stopped {
		return 0
	}
	return now.Mono - c.since
}

// enter switches the client to state s. Every state except "requesting" starts a new DHCP
// transaction.
func (c *Client4) enter(s state, now clock.Now) {
	c.state, c.tries, c.due = s, 0, now.Mono
	if s != requesting {
		c.xid, c.began = c.random.Uint32(), now.Mono
	}
}

// Tick returns the message that is due, or nil.
func (c *Client4) Tick(now clock.Now) *Message {
	if c.lease != nil && now.Mono >= c.lease.expire {
		c.lease, c.since = nil, now.Mono
		if c.state != stopped {
			c.enter(selecting, now)
		}
	}
	if c.state == stopped || now.Mono < c.due {
		return nil
	}
	switch {
	case c.state == bound:
		c.enter(renewing, now)
	case c.state == renewing && now.Mono >= c.lease.rebind:
		c.enter(rebinding, now)
	case c.state == rebooting && c.tries == rebootTries, c.state == requesting && c.tries == requestTries:
		c.enter(selecting, now)
	}
	m := c.message(now)
	c.sent = now.Mono
	c.due = now.Mono + c.pause(now.Mono)
	c.tries++
	return m
}

// pause returns the delay before the next retransmission.
func (c *Client4) pause(now time.Duration) time.Duration {
	until := func(end time.Duration) time.Duration { return min(max((end-now)/2, renewPause), max(end-now, 0)) }
	switch c.state {
	case renewing:
		return until(c.lease.rebind)
	case rebinding:
		return until(c.lease.expire)
	}
	return c.jitter(min(pauseMin<<min(c.tries, 6), pauseMax))
}

// jitter randomizes a delay, so that machines powered on together do not retransmit in step.
func (c *Client4) jitter(d time.Duration) time.Duration {
	return d*3/4 + time.Duration(c.random.Int64N(int64(d/2)))
}

// message builds the message for the current state, with the fields from table 5 of RFC 2131.
func (c *Client4) message(now clock.Now) *Message {
	d := &dhcpv4.DHCPv4{
		OpCode: dhcpv4.OpcodeBootRequest, HWType: iana.HWTypeEthernet, ClientHWAddr: c.card,
		NumSeconds: uint16(min((now.Mono-c.began)/time.Second, 1<<16-1)),
		Options: dhcpv4.OptionsFromList(
			dhcpv4.OptMessageType(dhcpv4.MessageTypeRequest),
			c.identifier(),
			dhcpv4.OptMaxMessageSize(1500),
			dhcpv4.OptParameterRequestList(dhcpv4.OptionSubnetMask, dhcpv4.OptionClasslessStaticRoute, dhcpv4.OptionRouter,
				dhcpv4.OptionDomainNameServer, dhcpv4.OptionDomainName, dhcpv4.OptionDNSDomainSearchList, dhcpv4.OptionNTPServers),
		),
	}
	binary.BigEndian.PutUint32(d.TransactionID[:], c.xid)
	if c.hostName != "" {
		d.UpdateOption(dhcpv4.OptHostName(c.hostName))
	}
	request := func(a netip.Addr) {
		if a.IsValid() {
			d.UpdateOption(dhcpv4.OptRequestedIPAddress(a.AsSlice()))
		}
	}
	m := &Message{}
	switch c.state {
	case selecting:
		d.UpdateOption(dhcpv4.OptMessageType(dhcpv4.MessageTypeDiscover))
		request(c.last)
	case rebooting:
		request(c.last)
	case requesting:
		request(c.offer)
		d.UpdateOption(dhcpv4.OptServerIdentifier(c.server.AsSlice()))
	case renewing:
		m.To = c.lease.Server
		fallthrough
	case rebinding:
		m.From = c.lease.Address.Addr()
		d.ClientIPAddr = m.From.AsSlice()
	}
	m.Payload = d.ToBytes()
	return m
}

// Decline gives up the lease because another machine uses its address, and returns the message that
// tells the server. It returns nil if there is no lease.
func (c *Client4) Decline(now clock.Now) *Message {
	if c.lease == nil {
		return nil
	}
	d := &dhcpv4.DHCPv4{
		OpCode: dhcpv4.OpcodeBootRequest, HWType: iana.HWTypeEthernet, ClientHWAddr: c.card,
		Options: dhcpv4.OptionsFromList(
			dhcpv4.OptMessageType(dhcpv4.MessageTypeDecline), c.identifier(),
			dhcpv4.OptRequestedIPAddress(c.lease.Address.Addr().AsSlice()), dhcpv4.OptServerIdentifier(c.lease.Server.AsSlice()),
		),
	}
	binary.BigEndian.PutUint32(d.TransactionID[:], c.xid)
	c.lease, c.last, c.since = nil, netip.Addr{}, now.Mono
	if c.state != stopped {
		c.enter(selecting, now)
		c.due += declinePause
	}
	return &Message{Payload: d.ToBytes()}
}

// identifier returns the client ID, which is the MAC address. It survives a reinstall, and routers
// key their address reservations on it.
func (c *Client4) identifier() dhcpv4.Option {
	return dhcpv4.OptClientIdentifier(append([]byte{byte(iana.HWTypeEthernet)}, c.card...))
}

// Receive handles the payload of a packet received on port 68. It ignores anything that is not a
// response in the current exchange.
func (c *Client4) Receive(now clock.Now, payload []byte) {
	d, err := dhcpv4.FromBytes(payload)
	if err != nil || d.OpCode != dhcpv4.OpcodeBootReply || !bytes.Equal(d.ClientHWAddr, c.card) ||
		binary.BigEndian.Uint32(d.TransactionID[:]) != c.xid || c.tries == 0 {
		return
	}
	if c.state == selecting {
		offer, server := addressOf(d.YourIPAddr), addressOf(d.ServerIdentifier())
		if d.MessageType() == dhcpv4.MessageTypeOffer && offer.IsValid() && server.IsValid() {
			c.offer, c.server = offer, server
			c.enter(requesting, now)
		}
		return
	}
	if c.state == stopped || c.state == bound {
		return
	}
	switch d.MessageType() {
	case dhcpv4.MessageTypeAck:
		if l := c.granted(now, d); l != nil {
			c.lease, c.last, c.denied = l, l.Address.Addr(), 0
			c.state, c.due = bound, l.renew
		}
	case dhcpv4.MessageTypeNak:
		if c.lease != nil {
			c.lease, c.since = nil, now.Mono
		}
		c.last = netip.Addr{}
		c.enter(selecting, now)
		if c.denied++; c.denied > 1 { // back off from a server that rejects its own offers
			c.due += c.jitter(min(pauseMin<<min(c.denied, 6), pauseMax))
		}
	}
}

// granted parses the lease in an ACK. It returns nil if the lease is unusable.
func (c *Client4) granted(now clock.Now, d *dhcpv4.DHCPv4) *Lease {
	address, total := addressOf(d.YourIPAddr), d.IPAddressLeaseTime(0)
	if !address.Is4() || total == 0 {
		return nil
	}
	mask := d.SubnetMask()
	if mask == nil {
		mask = net.IP(address.AsSlice()).DefaultMask()
	}
	ones, size := mask.Size()
	if size != 32 || ones == 0 { // reject a /0 mask, which would leave no destination for a gateway
		return nil
	}
	total = max(total, timeMin)
	l := &Lease{
		Address: netip.PrefixFrom(address, ones), Routes: routesOf(d),
		NameServers: addressesOf(d.DNS()), TimeServers: addressesOf(d.NTPServers()),
		Server: addressOf(d.ServerIdentifier()), Ends: now.Wall.Add(total).Round(0),
		// Count the lease time from when the request was sent, because it is unknown when the
		// server started the lease.
		expire: c.sent + total,
	}
	if !l.Server.IsValid() {
		return nil
	}
	if search := d.DomainSearch(); search != nil {
		l.Search = search.Labels
	} else if name := d.DomainName(); name != "" {
		l.Search = []string{name}
	}
	renew, rebind := d.IPAddressRenewalTime(total/2), d.IPAddressRebindingTime(total*7/8)
	if renew <= 0 || renew >= rebind || rebind >= total {
		renew, rebind = total/2, total*7/8
	}
	l.renew, l.rebind = c.sent+renew, c.sent+rebind
	return l
}

// routesOf returns the routes in a DHCP ACK. If the ACK has classless static routes, its router
// option is ignored (RFC 3442).
func routesOf(d *dhcpv4.DHCPv4) (routes []Route) {
	for _, r := range d.ClasslessStaticRoute() {
		to, _ := netip.AddrFromSlice(r.Dest.IP.To4())
		ones, _ := r.Dest.Mask.Size()
		routes = append(routes, Route{To: netip.PrefixFrom(to, ones).Masked(), Via: addressOf(r.Router)})
	}
	if len(routes) > 0 {
		return routes
	}
	for _, router := range addressesOf(d.Router()) {
		return []Route{{To: netip.PrefixFrom(netip.IPv4Unspecified(), 0), Via: router}} // the first router is preferred
	}
	return nil
}
