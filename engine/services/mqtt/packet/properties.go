package packet

import (
	"errors"
	"math"

	"cairn/engine/format/mqtttopic"
)

// The identifiers of properties (section 2.2.2.2).
const (
	propFormat          = 0x01
	propMessageExpiry   = 0x02
	propContentType     = 0x03
	propResponseTopic   = 0x08
	propCorrelation     = 0x09
	propSubscriptionID  = 0x0b
	propSessionExpiry   = 0x11
	propAssignedID      = 0x12
	propKeepAlive       = 0x13
	propAuthMethod      = 0x15
	propAuthData        = 0x16
	propRequestProblem  = 0x17
	propWillDelay       = 0x18
	propRequestResponse = 0x19
	propServerReference = 0x1c
	propReasonString    = 0x1f
	propReceiveMax      = 0x21
	propAliasMax        = 0x22
	propAlias           = 0x23
	propUser            = 0x26
	propPacketMax       = 0x27
)

// propertiesMax limits a packet's properties, which take many times their size once decoded.
const propertiesMax = 1024

// propertySet has one bit for each identifier.
type propertySet uint64

const (
	forwardedProperties propertySet = 1<<propFormat | 1<<propContentType | 1<<propResponseTopic | 1<<propCorrelation | 1<<propUser
	connectProperties   propertySet = 1<<propSessionExpiry | 1<<propAuthMethod | 1<<propAuthData | 1<<propRequestProblem |
		1<<propRequestResponse | 1<<propReceiveMax | 1<<propAliasMax | 1<<propUser | 1<<propPacketMax
	ackProperties propertySet = 1<<propReasonString | 1<<propUser
)

func (s propertySet) has(id byte) bool { return s>>id&1 != 0 }

// property is one decoded property. Its identifier decides which fields are set.
type property struct {
	id        byte
	number    uint32
	key, text string
	data      []byte
}

func (r *reader) property() (p property) {
	switch p.id = r.u8(); p.id {
	case propFormat, propRequestProblem, propRequestResponse:
		p.number = uint32(r.u8())
		r.require(p.number <= 1, ProtocolError)
	case propReceiveMax, propAliasMax, propAlias:
		p.number = uint32(r.u16())
	case propMessageExpiry, propSessionExpiry, propWillDelay, propPacketMax:
		p.number = r.u32()
	case propSubscriptionID:
		p.number = uint32(r.varint())
	case propContentType, propResponseTopic, propAuthMethod, propServerReference, propReasonString:
		p.text = r.text()
	case propCorrelation, propAuthData:
		p.data = r.binary()
	case propUser:
		p.key, p.text = r.text(), r.text()
	default:
		r.require(false, Malformed)
	}
	switch p.id {
	case propReceiveMax, propPacketMax, propSubscriptionID:
		r.require(p.number != 0, ProtocolError)
	case propAlias:
		r.require(p.number != 0, InvalidAlias)
	case propResponseTopic:
		r.require(mqtttopic.CheckName(p.text) == nil, ProtocolError)
	}
	return p
}

// propertyList is the result of reading a packet's properties.
type propertyList struct {
	seen      propertySet
	numbers   [propPacketMax + 1]uint32
	forwarded Properties
}

func (r *reader) properties(v Version, allowed propertySet) (l propertyList) {
	if v != V5 {
		return l
	}
	list := reader{b: r.take(r.varint())}
	for n := 1; len(list.b) > 0; n++ {
		raw := list.b
		p := list.property()
		list.require(n <= propertiesMax, TooLarge)
		list.require(allowed.has(p.id), Malformed)
		list.require(p.id == propUser || !l.seen.has(p.id), ProtocolError)
		if list.err != nil {
			*r = list
			break
		}
		l.seen |= 1 << p.id
		l.numbers[p.id] = p.number
		if forwardedProperties.has(p.id) {
			l.forwarded = append(l.forwarded, raw[:len(raw)-len(list.b)]...)
		}
	}
	return l
}

func appendProperties(b []byte, v Version, list []byte) []byte {
	if v != V5 {
		return b
	}
	return append(appendVarint(b, len(list)), list...)
}

// appendShort and appendLong append a property of two or four bytes, unless it is zero.
func appendShort(b []byte, id byte, v uint16) []byte {
	if v == 0 {
		return b
	}
	return appendUint16(append(b, id), v)
}

func appendLong(b []byte, id byte, v uint32) []byte {
	if v == 0 {
		return b
	}
	return appendUint32(append(b, id), v)
}

// Properties are the encoded properties that a server forwards unchanged, without a length.
type Properties []byte

// Metadata is the decoded form of Properties.
type Metadata struct {
	UTF8                       bool
	ContentType, ResponseTopic string
	CorrelationData            []byte
	User                       []UserProperty
}

// UserProperty is a pair of strings. Keys may repeat.
type UserProperty struct{ Key, Value string }

// Check returns an error unless p is valid.
func (p Properties) Check() error {
	if len(p) == 0 {
		return nil
	}
	r := reader{b: appendProperties(nil, V5, p)}
	if r.properties(V5, forwardedProperties); r.err == TooLarge {
		return errors.New("there are more than 1,024 properties")
	} else if r.err != nil {
		return errors.New("a property has a control character or is not valid UTF-8, or the response topic has a wildcard")
	}
	return nil
}

// Decode decodes valid properties.
func (p Properties) Decode() (m Metadata) {
	for r := (reader{b: p}); len(r.b) > 0; {
		switch one := r.property(); one.id {
		case propFormat:
			m.UTF8 = one.number == 1
		case propContentType:
			m.ContentType = one.text
		case propResponseTopic:
			m.ResponseTopic = one.text
		case propCorrelation:
			m.CorrelationData = one.data
		case propUser:
			m.User = append(m.User, UserProperty{one.key, one.text})
		}
	}
	return m
}

// Encode returns an error if MQTT cannot carry one of the values.
func (m Metadata) Encode() (p Properties, err error) {
	longest := max(len(m.ContentType), len(m.ResponseTopic), len(m.CorrelationData))
	if m.UTF8 {
		p = append(p, propFormat, 1)
	}
	if m.ContentType != "" {
		p = appendString(append(p, propContentType), m.ContentType)
	}
	if m.ResponseTopic != "" {
		p = appendString(append(p, propResponseTopic), m.ResponseTopic)
	}
	if m.CorrelationData != nil {
		p = appendString(append(p, propCorrelation), m.CorrelationData)
	}
	for _, u := range m.User {
		p = appendString(appendString(append(p, propUser), u.Key), u.Value)
		longest = max(longest, len(u.Key), len(u.Value))
	}
	if longest > math.MaxUint16 {
		return nil, errors.New("a property is longer than 65,535 bytes")
	}
	return p, p.Check()
}
