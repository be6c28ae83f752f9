package packet

import "cairn/engine/format/mqtttopic"

// filtersMax limits the filters of one packet, and so the work that it causes.
const filtersMax = 8192

// Options are the options of a subscription (section 3.8.3.1). The lowest two bits are its QoS.
type Options byte

// The options.
const (
	NoLocal           Options = 0x04
	RetainAsPublished Options = 0x08
	RetainedIfNew     Options = 0x10
	RetainedNever     Options = 0x20
)

// QoS returns the maximum QoS.
func (o Options) QoS() byte { return byte(o & 3) }

// Has reports whether all the given options are set.
func (o Options) Has(options Options) bool { return o&options == options }

// Subscribe is a SUBSCRIBE packet, or an UNSUBSCRIBE, which has no options and no SubscriptionID.
type Subscribe struct {
	ID             uint16
	SubscriptionID uint32
	Filters        []Filter
}

// Filter is a topic filter with its options.
type Filter struct {
	Filter  string  `json:"Filter"`
	Options Options `json:"Options"`
}

// ParseSubscribe parses a SUBSCRIBE or an UNSUBSCRIBE.
func ParseSubscribe(f Frame, v Version) (Subscribe, error) {
	r := open(f, v)
	s, allowed := Subscribe{ID: r.packetID()}, propertySet(1<<propUser)
	if f.Type == SUBSCRIBE {
		allowed |= 1 << propSubscriptionID
	}
	s.SubscriptionID = r.properties(v, allowed).numbers[propSubscriptionID]
	r.require(len(r.b) > 0, ProtocolError)
	for len(r.b) > 0 {
		filter, o := string(r.binary()), Options(0)
		r.require(mqtttopic.CheckFilter(filter) == nil, Malformed)
		if f.Type == SUBSCRIBE {
			o = Options(r.u8())
		}
		_, _, shared := mqtttopic.SplitShared(filter)
		r.require(o <= 3 || v == V5 && o < 0x40, Malformed)
		r.require(o.QoS() <= 2 && !o.Has(RetainedIfNew|RetainedNever) && (!shared || !o.Has(NoLocal)), ProtocolError)
		r.require(len(s.Filters) < filtersMax, TooLarge)
		s.Filters = append(s.Filters, Filter{filter, o})
	}
	return s, r.err
}

// AppendSubscribe appends a SUBSCRIBE.
func AppendSubscribe(b []byte, v Version, s *Subscribe) []byte {
	var list []byte
	if s.SubscriptionID != 0 {
		list = appendVarint([]byte{propSubscriptionID}, int(s.SubscriptionID))
	}
	body := appendProperties(appendUint16(nil, s.ID), v, list)
	for _, f := range s.Filters {
		body = append(appendString(body, f.Filter), byte(f.Options))
	}
	return Append(b, SUBSCRIBE, body...)
}

// AppendSuback appends a SUBACK, whose successful reasons are QoS levels, or an UNSUBACK.
func AppendSuback(b []byte, v Version, t Type, id uint16, reasons []Reason) []byte {
	body := appendProperties(appendUint16(nil, id), v, nil)
	for _, reason := range reasons {
		if v == V5 {
			body = append(body, byte(reason))
		} else if t == SUBACK {
			body = append(body, byte(min(reason, Unspecified)))
		}
	}
	return Append(b, t, body...)
}
