package packet

import "cairn/engine/format/mqtttopic"

// The flags of CONNECT (section 3.1.2.3).
const (
	connectReserved   = 0x01
	connectClean      = 0x02
	connectWill       = 0x04
	connectWillQoS    = 0x18
	connectWillRetain = 0x20
	connectPassword   = 0x40
	connectUser       = 0x80
	// levelBridge is a bit of the protocol level, which Mosquitto sets with try_private.
	levelBridge = 0x80
)

// Connect is a CONNECT packet. A number is zero if its property is absent.
type Connect struct {
	Version Version `json:"Version"`
	// Bridge asks for the options No Local and Retain As Published in MQTT 3.
	Bridge         bool     `json:"Bridge"`
	Clean          bool     `json:"Clean"`
	HasUser        bool     `json:"HasUser"`
	HasPassword    bool     `json:"HasPassword"`
	ClientID       string   `json:"ClientID"`
	User           string   `json:"User"`
	Password       string   `json:"Password"`
	KeepAlive      uint16   `json:"KeepAlive"` // seconds
	ReceiveMax     uint16   `json:"ReceiveMax"`
	AliasMax       uint16   `json:"AliasMax"`
	PacketBytesMax uint32   `json:"PacketBytesMax"`
	SessionExpiry  uint32   `json:"SessionExpiry"` // seconds
	WillDelay      uint32   `json:"WillDelay"`     // seconds
	Will           *Publish `json:"Will"`
}

// ParseConnect parses a CONNECT. After an error, Version is the version in which to respond.
func ParseConnect(f Frame) (c Connect, err error) {
	r := reader{b: f.Body}
	r.require(f.Type == CONNECT, ProtocolError)
	name, level := r.text(), r.u8()
	v := level &^ levelBridge
	r.require(name == "MQTT" || name == "MQIsdp", ProtocolError)
	r.require(v >= V31 && v <= V5 && (v == V31) == (name == "MQIsdp"), UnsupportedVersion)
	if r.err != nil {
		return Connect{Version: V311}, r.err
	}
	flags := r.u8()
	r.require(v == V31 || f.Flags == 0 && flags&connectReserved == 0, Malformed)
	c = Connect{
		Version: v, Bridge: level != v && v != V5, KeepAlive: r.u16(),
		Clean: flags&connectClean != 0, HasUser: flags&connectUser != 0, HasPassword: flags&connectPassword != 0,
	}
	l := r.properties(v, connectProperties)
	c.SessionExpiry, c.PacketBytesMax = l.numbers[propSessionExpiry], l.numbers[propPacketMax]
	c.ReceiveMax, c.AliasMax = uint16(l.numbers[propReceiveMax]), uint16(l.numbers[propAliasMax])
	c.ClientID = r.text()
	c.Will, c.WillDelay = r.will(v, flags)
	r.require(v == V5 || c.HasUser || !c.HasPassword, Malformed)
	// In MQTT 3.1, the packet's length takes precedence over these two flags.
	if c.HasUser = c.HasUser && (v != V31 || len(r.b) > 0); c.HasUser {
		c.User = r.text()
	}
	if c.HasPassword = c.HasPassword && (v != V31 || len(r.b) > 0); c.HasPassword {
		c.Password = string(r.binary())
	}
	r.require(len(r.b) == 0, Malformed)
	r.require(!l.seen.has(propAuthMethod), BadAuthentication)
	r.require(!l.seen.has(propAuthData), ProtocolError)
	r.require(c.ClientID != "" || v == V5 || v == V311 && c.Clean, InvalidClientID)
	return c, r.err
}

func (r *reader) will(v Version, flags byte) (will *Publish, delay uint32) {
	if flags&connectWill == 0 {
		r.require(v == V31 || flags&(connectWillQoS|connectWillRetain) == 0, Malformed)
		return nil, 0
	}
	l := r.properties(v, forwardedProperties|1<<propMessageExpiry|1<<propWillDelay)
	will = &Publish{
		Topic: r.text(), Payload: r.binary(), QoS: flags & connectWillQoS >> 3, Retain: flags&connectWillRetain != 0,
		Properties: l.forwarded, Expiry: l.numbers[propMessageExpiry],
	}
	r.require(will.QoS <= 2, Malformed)
	r.require(mqtttopic.CheckName(will.Topic) == nil, ProtocolError)
	return will, l.numbers[propWillDelay]
}

// AppendConnect appends a CONNECT.
func AppendConnect(b []byte, c *Connect) []byte {
	name := "MQTT"
	if c.Version == V31 {
		name = "MQIsdp"
	}
	flags := bit(c.Clean, connectClean) | bit(c.HasUser, connectUser) | bit(c.HasPassword, connectPassword)
	if c.Will != nil {
		flags |= connectWill | c.Will.QoS<<3 | bit(c.Will.Retain, connectWillRetain)
	}
	body := appendUint16(append(appendString(nil, name), c.Version|bit(c.Bridge, levelBridge), flags), c.KeepAlive)
	list := appendLong(appendLong(nil, propSessionExpiry, c.SessionExpiry), propPacketMax, c.PacketBytesMax)
	list = appendShort(appendShort(list, propReceiveMax, c.ReceiveMax), propAliasMax, c.AliasMax)
	body = appendString(appendProperties(body, c.Version, list), c.ClientID)
	if w := c.Will; w != nil {
		list = append(appendLong(appendLong(nil, propWillDelay, c.WillDelay), propMessageExpiry, w.Expiry), w.Properties...)
		body = appendString(appendString(appendProperties(body, c.Version, list), w.Topic), w.Payload)
	}
	if c.HasUser {
		body = appendString(body, c.User)
	}
	if c.HasPassword {
		body = appendString(body, c.Password)
	}
	return Append(b, CONNECT, body...)
}

func bit(set bool, mask byte) byte {
	if set {
		return mask
	}
	return 0
}

// Connack is a CONNACK packet. Properties with a zero value are not sent.
type Connack struct {
	Reason                          Reason
	SessionPresent                  bool
	AssignedID                      string
	KeepAlive, ReceiveMax, AliasMax uint16
	PacketBytesMax                  uint32
}

// AppendConnack appends a CONNACK, or nothing if the version has no code for the reason.
func AppendConnack(b []byte, v Version, c Connack) []byte {
	flags := bit(c.SessionPresent && v != V31, 1)
	if v != V5 {
		if code, ok := c.Reason.returnCode(); ok {
			return Append(b, CONNACK, flags, code)
		}
		return b
	}
	list := appendShort(appendShort(nil, propAliasMax, c.AliasMax), propKeepAlive, c.KeepAlive)
	if c.AssignedID != "" {
		list = appendString(append(list, propAssignedID), c.AssignedID)
	}
	list = appendShort(appendLong(list, propPacketMax, c.PacketBytesMax), propReceiveMax, c.ReceiveMax)
	return Append(b, CONNACK, appendProperties([]byte{flags, byte(c.Reason)}, v, list)...)
}

// Disconnect is a DISCONNECT packet.
type Disconnect struct {
	Reason           Reason
	HasSessionExpiry bool
	SessionExpiry    uint32
}

// ParseDisconnect parses a DISCONNECT.
func ParseDisconnect(f Frame, v Version) (d Disconnect, err error) {
	r := open(f, v)
	if v == V5 && len(r.b) > 0 {
		d.Reason = r.reason("\x00\x04\x80\x81\x82\x83\x90\x93\x94\x95\x96\x97\x98\x99")
	}
	if len(r.b) > 0 {
		l := r.properties(v, ackProperties|1<<propSessionExpiry|1<<propServerReference)
		d.HasSessionExpiry, d.SessionExpiry = l.seen.has(propSessionExpiry), l.numbers[propSessionExpiry]
	}
	return d, r.end()
}

// AppendDisconnect appends a server's DISCONNECT, which only MQTT 5 has.
func AppendDisconnect(b []byte, v Version, reason Reason) []byte {
	if v != V5 {
		return b
	}
	return Append(b, DISCONNECT, byte(reason))
}

// ParsePing validates a PINGREQ.
func ParsePing(f Frame, v Version) error {
	r := open(f, v)
	return r.end()
}
