package lease

import (
	"encoding/binary"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv6"
	"github.com/insomniacslk/dhcp/iana"

	"cairn/platform/clock"
)

// Timing constants from RFC 8415, section 7.6. solicitMax keeps RFC 3315's value of two minutes:
// with RFC 8415's one hour, a machine could lack an address for that long after a router outage.
const (
	solicitMax   = 2 * time.Minute
	renewMin6    = 10 * time.Second
	renewMax6    = 10 * time.Minute
	confirmTime  = 10 * time.Second
	request6Max  = 30 * time.Second
	request6Most = 10 // maximum number of Request messages
	refresh      = 24 * time.Hour
)

// Need says what the router on a link tells hosts to obtain by DHCPv6. Each value includes the
// lower values.
type Need int

// The values of Need.
const (
	Nothing     Need = iota
	Information      // only settings such as name servers; addresses come from SLAAC
	Address          // an address as well as the settings
)

// Client6 is a DHCPv6 client (RFC 8415) that requests an address, or only name servers. Unlike
// Client4, it sends nothing until a router advertises DHCPv6, and it multicasts every message.
type Client6 struct {
	client
	duid dhcpv6.DUID

	need   Need
	offer  netip.Addr
	server dhcpv6.DUID
}

// NewClient6 returns a client for an interface that has no carrier yet. The card parameter is that
// interface's MAC address. The machine parameter is the MAC address from which the DHCPv6 client ID
// (DUID) is derived, and is the same for all interfaces.
func NewClient6(card, machine net.HardwareAddr, random *rand.Rand) *Client6 {
	return &Client6{client: client{card: card, random: random}, duid: &dhcpv6.DUIDLL{HWType: iana.HWTypeEthernet, LinkLayerAddr: machine}}
}

// Connected tells the client that the link has carrier, and what the router tells hosts to obtain
// by DHCPv6. The client remembers the highest Need that it has seen, and ignores a lower value.
func (c *Client6) Connected(now clock.Now, need Need) {
	if need <= c.need && c.state != stopped || max(need, c.need) == Nothing {
		return
	}
	c.need = max(need, c.need)
	if c.lease != nil && c.lease.Address.IsValid() {
		c.enter(rebooting, now)
	} else {
		c.enter(selecting, now)
	}
}

func (c *Client6) enter(s state, now clock.Now) {
	c.state, c.tries, c.due = s, 0, now.Mono
	c.xid, c.began = c.random.Uint32()>>8, now.Mono
}

// Tick returns the payload of the message that is due, or nil. The caller sends it from port 546 to
// ff02::1:2, port 547.
func (c *Client6) Tick(now clock.Now) []byte {
	if c.lease != nil && now.Mono >= c.lease.expire {
		c.lease = nil
		if c.state != stopped {
			c.enter(selecting, now)
		}
	}
	if c.state == stopped || now.Mono < c.due {
		return nil
	}
	switch {
	case c.state == bound && c.need == Information:
		c.enter(selecting, now)
	case c.state == bound:
		c.enter(renewing, now)
	case c.state == renewing && now.Mono >= c.lease.rebind:
		c.enter(rebinding, now)
	case c.state == requesting && c.tries == request6Most:
		c.enter(selecting, now)
	// No server has rejected the previous address within confirmTime, so keep it (RFC 8415, section
	// 18.2.3).
	case c.state == rebooting && now.Mono-c.began >= confirmTime:
		c.state, c.due = bound, max(c.lease.renew, now.Mono)
		return nil
	}
	b := c.message(now)
	c.sent = now.Mono
	c.due = now.Mono + c.pause(now.Mono)
	c.tries++
	return b
}

func (c *Client6) pause(now time.Duration) time.Duration {
	grow := func(low, high time.Duration) time.Duration {
		d := min(low<<min(c.tries, 10), high)
		return d*9/10 + time.Duration(c.random.Int64N(int64(d/5)))
	}
	switch c.state {
	case renewing:
		return min(grow(renewMin6, renewMax6), max(c.lease.rebind-now, 0))
	case rebinding:
		return min(grow(renewMin6, renewMax6), max(c.lease.expire-now, 0))
	case requesting:
		return grow(pauseMin, request6Max)
	case rebooting:
		return min(grow(pauseMin, 4*time.Second), max(c.began+confirmTime-now, 0))
	}
	return grow(pauseMin, solicitMax)
}

// message builds the message for the current state.
func (c *Client6) message(now clock.Now) []byte {
	m := &dhcpv6.Message{}
	binary.BigEndian.PutUint16(m.TransactionID[:], uint16(c.xid>>8))
	m.TransactionID[2] = byte(c.xid)
	m.AddOption(dhcpv6.OptClientID(c.duid))
	m.AddOption(dhcpv6.OptElapsedTime(min(now.Mono-c.began, 10*time.Minute)))
	m.AddOption(dhcpv6.OptRequestedOption(dhcpv6.OptionDNSRecursiveNameServer, dhcpv6.OptionDomainSearchList, dhcpv6.OptionNTPServer))
	wanted := netip.Addr{}
	switch c.state {
	case selecting:
		m.MessageType = dhcpv6.MessageTypeSolicit
		if c.need == Information {
			m.MessageType = dhcpv6.MessageTypeInformationRequest
			return m.ToBytes()
		}
	case requesting:
		m.MessageType, wanted = dhcpv6.MessageTypeRequest, c.offer
		m.AddOption(dhcpv6.OptServerID(c.server))
	case rebooting:
		m.MessageType, wanted = dhcpv6.MessageTypeConfirm, c.lease.Address.Addr()
	case renewing:
		m.MessageType, wanted = dhcpv6.MessageTypeRenew, c.lease.Address.Addr()
		m.AddOption(dhcpv6.OptServerID(c.server))
	case rebinding:
		m.MessageType, wanted = dhcpv6.MessageTypeRebind, c.lease.Address.Addr()
	}
	association := &dhcpv6.OptIANA{IaId: c.association()}
	if wanted.IsValid() {
		association.Options.Add(&dhcpv6.OptIAAddress{IPv6Addr: wanted.AsSlice()})
	}
	m.AddOption(association)
	return m.ToBytes()
}

// association returns the identity association ID (IAID), which distinguishes this interface from
// the machine's other interfaces.
func (c *Client6) association() (id [4]byte) {
	copy(id[:], c.card[max(len(c.card)-4, 0):])
	return id
}

// Receive handles the payload of a packet received on port 546. It ignores anything that is not a
// response in the current exchange.
func (c *Client6) Receive(now clock.Now, payload []byte) {
	m, err := dhcpv6.MessageFromBytes(payload)
	if err != nil || !c.Waiting() || c.tries == 0 || uint32(m.TransactionID[0])<<16|uint32(m.TransactionID[1])<<8|uint32(m.TransactionID[2]) != c.xid {
		return
	}
	id, server := m.Options.ClientID(), m.Options.ServerID()
	if server == nil || id != nil && !id.Equal(c.duid) || id == nil && c.need == Address {
		return
	}
	good := m.Options.Status() == nil || m.Options.Status().StatusCode == iana.StatusSuccess
	address, times := c.granted(m)
	switch {
	case m.MessageType == dhcpv6.MessageTypeAdvertise:
		if c.state == selecting && c.need == Address && good && address.IsValid() {
			c.enter(requesting, now)
			c.offer, c.server = address, server
		}
	case m.MessageType != dhcpv6.MessageTypeReply:
	case c.state == rebooting:
		if good {
			c.state, c.due = bound, max(c.lease.renew, now.Mono)
		} else {
			c.lease = nil // the machine is on a different link
			c.enter(selecting, now)
		}
	case c.need == Information && good:
		c.take(m, netip.Prefix{}, [3]time.Duration{refresh, 2 * refresh, 2 * refresh})
	case c.need == Address && c.state != selecting && good && address.IsValid():
		c.server = server
		c.take(m, netip.PrefixFrom(address, 128), times)
	case c.need == Address && c.state != selecting:
		// The server no longer knows the address. Keep it until it expires or is replaced.
		c.enter(selecting, now)
		c.due += pauseMin
	}
}

// take stores the lease from a server's reply. The times array holds the durations until renewal,
// rebinding and expiry.
func (c *Client6) take(m *dhcpv6.Message, address netip.Prefix, times [3]time.Duration) {
	c.lease = &Lease{
		Address: address, NameServers: addressesOf(m.Options.DNS()), TimeServers: addressesOf(m.Options.NTPServers()),
		renew: c.sent + times[0], rebind: c.sent + times[1], expire: c.sent + times[2],
	}
	if search := m.Options.DomainSearchList(); search != nil {
		c.lease.Search = search.Labels
	}
	c.state, c.due = bound, c.lease.renew
}

// granted returns the address in a response, with the durations until renewal, rebinding and
// expiry. The address is invalid if the response has no usable address.
func (c *Client6) granted(m *dhcpv6.Message) (a netip.Addr, times [3]time.Duration) {
	for _, association := range m.Options.IANA() {
		if s := association.Options.Status(); association.IaId != c.association() || s != nil && s.StatusCode != iana.StatusSuccess {
			continue
		}
		for _, o := range association.Options.Addresses() {
			a = addressOf(o.IPv6Addr)
			if !a.Is6() || a.IsLinkLocalUnicast() || o.ValidLifetime <= 0 {
				continue
			}
			total := max(o.ValidLifetime, timeMin)
			times = [3]time.Duration{association.T1, association.T2, total}
			if times[0] <= 0 || times[0] >= times[1] || times[1] >= total {
				times = [3]time.Duration{total / 2, total * 4 / 5, total}
			}
			return a, times
		}
	}
	return netip.Addr{}, times
}
