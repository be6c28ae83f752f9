package packet

import (
	"strings"

	"cairn/engine/format/mqtttopic"
)

const (
	publishRetain    = 0x01
	publishDuplicate = 0x08
)

// Publish is a PUBLISH packet, or a will.
type Publish struct {
	Topic     string `json:"Topic"` // empty if Alias replaces it
	Payload   []byte `json:"Payload"`
	QoS       byte   `json:"QoS"`
	Retain    bool   `json:"Retain"`
	Duplicate bool   `json:"Duplicate"`
	ID        uint16 `json:"ID"`
	Alias     uint16 `json:"Alias"`
	// Expiry is the message expiry interval in seconds. Like Mosquitto, cairn treats 0 as absent.
	Expiry          uint32     `json:"Expiry"`
	Properties      Properties `json:"Properties"`
	SubscriptionIDs []uint32   `json:"SubscriptionIDs"` // only from a server
}

// ParsePublish parses a PUBLISH.
func ParsePublish(f Frame, v Version) (p Publish, err error) {
	r := reader{b: f.Body}
	p.QoS, p.Retain, p.Duplicate = f.Flags>>1&3, f.Flags&publishRetain != 0, f.Flags&publishDuplicate != 0
	r.require(p.QoS <= 2 && (p.QoS > 0 || !p.Duplicate), Malformed)
	p.Topic = string(r.binary())
	r.require(p.Topic == "" || mqtttopic.CheckName(p.Topic) == nil, Malformed)
	if p.QoS > 0 {
		p.ID = r.packetID()
	}
	if v == V5 {
		l := r.properties(v, forwardedProperties|1<<propMessageExpiry|1<<propAlias|1<<propSubscriptionID)
		r.require(!l.seen.has(propSubscriptionID), ProtocolError) // [MQTT-3.3.4-6]
		p.Properties, p.Expiry, p.Alias = l.forwarded, l.numbers[propMessageExpiry], uint16(l.numbers[propAlias])
	}
	r.require(p.Topic != "" || p.Alias != 0, ProtocolError)
	p.Payload = r.b
	return p, r.err
}

// sizes returns the lengths of the body and of the properties.
func (p *Publish) sizes(v Version) (body, properties int) {
	body = 2 + len(p.Topic) + int(bit(p.QoS > 0, 2)) + len(p.Payload)
	if v != V5 {
		return body, 0
	}
	properties = len(p.Properties) + int(bit(p.Expiry != 0, 5)+bit(p.Alias != 0, 3))
	for _, id := range p.SubscriptionIDs {
		properties += 1 + varintSize(int(id))
	}
	return body + varintSize(properties) + properties, properties
}

// Size returns the number of bytes that AppendPublish appends.
func (p *Publish) Size(v Version) int {
	body, _ := p.sizes(v)
	return 1 + varintSize(body) + body
}

// AppendPublish appends a PUBLISH.
func AppendPublish(b []byte, v Version, p *Publish) []byte {
	body, properties := p.sizes(v)
	b = append(b, byte(PUBLISH)<<4|bit(p.Duplicate, publishDuplicate)|p.QoS<<1|bit(p.Retain, publishRetain))
	b = appendString(appendVarint(b, body), p.Topic)
	if p.QoS > 0 {
		b = appendUint16(b, p.ID)
	}
	if v == V5 {
		b = appendShort(appendVarint(b, properties), propAlias, p.Alias)
		for _, id := range p.SubscriptionIDs {
			b = appendVarint(append(b, propSubscriptionID), int(id))
		}
		b = appendLong(append(b, p.Properties...), propMessageExpiry, p.Expiry)
	}
	return append(b, p.Payload...)
}

// Ack is a PUBACK, PUBREC, PUBREL or PUBCOMP packet.
type Ack struct {
	Type   Type
	Reason Reason
	ID     uint16
}

// ParseAck parses an Ack.
func ParseAck(f Frame, v Version) (Ack, error) {
	r := open(f, v)
	a := Ack{Type: f.Type, ID: r.packetID()}
	switch {
	case v != V5 || len(r.b) == 0:
	case f.Type == PUBACK || f.Type == PUBREC:
		a.Reason = r.reason("\x00\x10\x80\x83\x87\x90\x91\x97\x99")
	default:
		a.Reason = r.reason("\x00\x92")
	}
	if len(r.b) > 0 {
		r.properties(v, ackProperties)
	}
	return a, r.end()
}

// reason reads a reason code, which must be one of the allowed bytes.
func (r *reader) reason(allowed string) Reason {
	code := r.u8()
	r.require(strings.IndexByte(allowed, code) >= 0, ProtocolError)
	return Reason(code)
}

// AppendAck appends an Ack.
func AppendAck(b []byte, v Version, a Ack) []byte {
	if v == V5 && a.Reason != Success {
		return Append(b, a.Type, byte(a.ID>>8), byte(a.ID), byte(a.Reason))
	}
	return Append(b, a.Type, byte(a.ID>>8), byte(a.ID))
}
