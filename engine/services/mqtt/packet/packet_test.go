package packet

import (
	"bytes"
	"io"
	"reflect"
	"testing"

	paho "github.com/eclipse/paho.golang/packets"
)

// reencode parses any packet of a client. again is nil for types without an encoder.
func reencode(data []byte, v Version) (parsed any, again []byte, err error) {
	f, size, err := Split(data)
	if err != nil || size > len(data) {
		return nil, nil, Malformed
	}
	switch f.Type {
	case CONNECT:
		p, err := ParseConnect(f)
		return p, AppendConnect(nil, &p), err
	case PUBLISH:
		p, err := ParsePublish(f, v)
		return p, AppendPublish(nil, v, &p), err
	case SUBSCRIBE, UNSUBSCRIBE:
		p, err := ParseSubscribe(f, v)
		return p, AppendSubscribe(nil, v, &p), err
	case PUBACK, PUBREC, PUBREL, PUBCOMP:
		p, err := ParseAck(f, v)
		return p, AppendAck(nil, v, p), err
	case DISCONNECT:
		p, err := ParseDisconnect(f, v)
		return p, nil, err
	}
	return nil, nil, ParsePing(f, v)
}

func pahoPackets() (all [][]byte) {
	message := &paho.Properties{
		PayloadFormat: new(byte(1)), MessageExpiry: new(uint32(9)), ContentType: "text/plain", ResponseTopic: "reply",
		CorrelationData: []byte{0, 1}, User: []paho.User{{Key: "k", Value: "1"}, {Key: "k", Value: "2"}},
	}
	for _, p := range []io.WriterTo{
		&paho.Connect{
			ProtocolName: "MQTT", ProtocolVersion: 5, ClientID: "c", KeepAlive: 30, UsernameFlag: true, Username: "u", PasswordFlag: true, Password: []byte{0},
			WillFlag: true, WillTopic: "w", WillMessage: []byte("x"), WillQOS: 1, WillProperties: &paho.Properties{WillDelayInterval: new(uint32(3))},
			Properties: &paho.Properties{SessionExpiryInterval: new(uint32(5)), ReceiveMaximum: new(uint16(7)), TopicAliasMaximum: new(uint16(2))},
		},
		&paho.Publish{Topic: "a/é", QoS: 2, PacketID: 300, Retain: true, Payload: make([]byte, 200), Properties: message},
		&paho.Subscribe{PacketID: 1, Properties: &paho.Properties{SubscriptionIdentifier: new(200)}, Subscriptions: []paho.SubOptions{{Topic: "a/#", QoS: 1, NoLocal: true}}},
		&paho.Pubrec{PacketID: 2, ReasonCode: 0x97, Properties: &paho.Properties{}},
	} {
		var b bytes.Buffer
		p.WriteTo(&b)
		all = append(all, b.Bytes())
	}
	return all
}

func TestPahoReadsWhatItWrote(t *testing.T) {
	for _, data := range pahoPackets() {
		_, again, err := reencode(data, V5)
		want, _ := paho.ReadPacket(bytes.NewReader(data))
		got, unreadable := paho.ReadPacket(bytes.NewReader(again))
		if err != nil || unreadable != nil || !reflect.DeepEqual(got.Content, want.Content) {
			t.Errorf("%x became %x: %v, %v", data, again, err, unreadable)
		}
	}
}

func TestInvalidPackets(t *testing.T) {
	for _, c := range []struct {
		name, data string
		want       Reason
	}{
		{"five length bytes", "\x30\x80\x80\x80\x80\x01", Malformed},
		{"padded length of properties", "\x30\x05\x00\x01a\x80\x00", Malformed},
		{"type 0", "\x00\x00", Malformed},
		{"QoS 3", "\x36\x06\x00\x01a\x00\x01\x00", Malformed},
		{"wildcard", "\x30\x04\x00\x01#\x00", Malformed},
		{"no topic", "\x30\x03\x00\x00\x00", ProtocolError},
		{"packet ID 0", "\x32\x06\x00\x01a\x00\x00\x00", ProtocolError},
		{"alias 0", "\x30\x07\x00\x01a\x03\x23\x00\x00", InvalidAlias},
		{"repeated property", "\x30\x08\x00\x01a\x04\x01\x01\x01\x01", ProtocolError},
		{"misplaced property", "\x30\x06\x00\x01a\x02\x17\x01", Malformed},
		{"flags of PUBREL", "\x60\x02\x00\x01", Malformed},
		{"no filter", "\x82\x03\x00\x01\x00", ProtocolError},
		{"version 6", "\x10\x0d\x00\x04MQTT\x06\x02\x00\x00\x00\x01c", UnsupportedVersion},
		{"session without an ID", "\x10\x0c\x00\x04MQTT\x04\x00\x00\x00\x00\x00", InvalidClientID},
	} {
		if _, _, err := reencode([]byte(c.data), V5); err != c.want {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}

func TestTheRemainingLengthMayBePadded(t *testing.T) {
	for _, length := range []string{"\x84\x00", "\x84\x80\x80\x00"} {
		if _, got, err := reencode([]byte("\x30"+length+"\x00\x01ax"), V311); err != nil || string(got) != "\x30\x04\x00\x01ax" {
			t.Errorf("%x gives %x: %v", length, got, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, data := range pahoPackets() {
		f.Add(data)
	}
	f.Add([]byte("\x10\x0f\x00\x06MQIsdp\x83\x02\x00\x3c\x00\x01c"))
	f.Fuzz(func(t *testing.T, data []byte) {
		for v := V31; v <= V5; v++ {
			first, encoded, err := reencode(data, v)
			if err != nil || encoded == nil {
				continue
			}
			if second, _, err := reencode(encoded, v); err != nil || !reflect.DeepEqual(first, second) {
				t.Fatalf("version %d: %+v became %+v: %v", v, first, second, err)
			}
			if p, ok := first.(Publish); ok {
				if _, err := p.Properties.Decode().Encode(); err != nil || p.Size(v) != len(encoded) {
					t.Fatalf("version %d: %+v has the size %d, not %d: %v", v, p, len(encoded), p.Size(v), err)
				}
			}
		}
	})
}
