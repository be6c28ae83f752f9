// Package devicetest is a model of MQTT clients with persistent sessions, for simulations. Each device
// publishes numbered messages, subscribes to those of all devices, and checks what it receives.
//
// The package is pure, and only for tests.
package devicetest

import (
	"fmt"
	"slices"
	"strconv"

	"cairn/engine/services/mqtt/packet"
)

// inFlightMax is small, so that a device soon reuses its packet IDs.
const inFlightMax = 4

// Fleet is a set of devices.
type Fleet struct {
	Devices []*Device
	// Lossy allows gaps, for a server that is at its limits.
	Lossy bool
	// These count messages. Repeated ones have QoS 1.
	Acknowledged, Delivered, Repeated int

	fail func(format string, args ...any)
}

// Device is one client. Its methods return the bytes to send.
type Device struct {
	Connect packet.Connect
	// Online is true between CONNACK and Reset.
	Online bool

	fleet      *Fleet
	qos        byte
	subscribed bool
	in         []byte
	published  int
	outgoing   []outgoing
	incoming   map[uint16]bool // packet IDs that await PUBREL
	next       map[string]int  // the number to expect, by topic
}

type outgoing struct {
	packet.Publish
	releasing bool
}

// NewFleet returns devices with all combinations of versions and QoS. fail reports a violation.
func NewFleet(devices int, fail func(format string, args ...any)) *Fleet {
	f := &Fleet{fail: fail}
	for i := range devices {
		f.Devices = append(f.Devices, &Device{
			Connect: packet.Connect{Version: packet.V311 + byte(i%2), ClientID: fmt.Sprint("device/", i), SessionExpiry: 1 << 30, ReceiveMax: 30},
			fleet:   f, qos: 2 - byte(i/2%2), incoming: map[uint16]bool{}, next: map[string]int{},
		})
	}
	return f
}

// Subscribed reports whether all devices have subscribed, so that they can publish.
func (f *Fleet) Subscribed() bool {
	return !slices.ContainsFunc(f.Devices, func(d *Device) bool { return !d.subscribed })
}

// Lacks describes one exchange that is not complete, or returns "".
func (f *Fleet) Lacks() string {
	for _, d := range f.Devices {
		if !d.Online || len(d.outgoing)+len(d.incoming) > 0 {
			return fmt.Sprintf("%s (online: %v) has %d messages in flight, and awaits %d PUBREL", d.Connect.ClientID, d.Online, len(d.outgoing), len(d.incoming))
		}
		for _, from := range f.Devices {
			if got := d.next[from.Connect.ClientID]; got != from.published && !f.Lossy {
				return fmt.Sprintf("%s has %d of the %d messages of %s", d.Connect.ClientID, got, from.published, from.Connect.ClientID)
			}
		}
	}
	return ""
}

// Reset forgets the connection.
func (d *Device) Reset() { d.Online, d.in = false, nil }

// Publish starts the next message, if the device may.
func (d *Device) Publish() []byte {
	id := uint16(d.published%inFlightMax) + 1
	if !d.Online || !d.fleet.Subscribed() || d.find(id) >= 0 {
		return nil
	}
	p := packet.Publish{Topic: d.Connect.ClientID, Payload: []byte(strconv.Itoa(d.published)), QoS: d.qos, ID: id, Retain: d.published%50 == 0}
	d.published++
	d.outgoing = append(d.outgoing, outgoing{Publish: p})
	return packet.AppendPublish(nil, d.Connect.Version, &p)
}

// Receive takes bytes from the server.
func (d *Device) Receive(data []byte) (out []byte) {
	for d.in = append(d.in, data...); ; {
		f, size, err := packet.Split(d.in)
		if !d.valid(err) || size > len(d.in) {
			return out
		}
		switch d.in = d.in[size:]; f.Type {
		case packet.CONNACK:
			out = d.onConnack(out, f)
		case packet.SUBACK:
			d.subscribed = true
		case packet.PUBLISH:
			out = d.onPublish(out, f)
		case packet.PUBACK, packet.PUBREC, packet.PUBREL, packet.PUBCOMP:
			out = d.onAck(out, f)
		case packet.DISCONNECT:
			if reason := packet.Reason(f.Body[0]); reason == packet.ProtocolError || reason == packet.Malformed {
				d.valid(reason)
			}
		}
	}
}

func (d *Device) valid(err error) bool {
	if err != nil {
		d.fleet.fail("%s: %v", d.Connect.ClientID, err)
	}
	return err == nil
}

func (d *Device) onConnack(out []byte, f packet.Frame) []byte {
	switch d.Online = f.Body[1] == 0; {
	case !d.Online:
		return out
	case !d.subscribed:
		return packet.AppendSubscribe(out, d.Connect.Version, &packet.Subscribe{ID: 99, Filters: []packet.Filter{{Filter: "device/+", Options: 2}}})
	case f.Body[0] == 0:
		d.fleet.fail("%s has lost its session", d.Connect.ClientID)
	}
	for _, o := range d.outgoing {
		if o.Duplicate = true; o.releasing {
			out = d.ack(out, packet.PUBREL, o.ID)
		} else {
			out = packet.AppendPublish(out, d.Connect.Version, &o.Publish)
		}
	}
	return out
}

func (d *Device) onPublish(out []byte, f packet.Frame) []byte {
	p, err := packet.ParsePublish(f, d.Connect.Version)
	d.valid(err)
	n, err := strconv.Atoi(string(p.Payload))
	switch want := d.next[p.Topic]; {
	case !d.valid(err):
	case d.incoming[p.ID]:
		if n >= want || !p.Duplicate {
			d.fleet.fail("%s got message %d of %s with the unreleased packet ID %d", d.Connect.ClientID, n, p.Topic, p.ID)
		}
	case n == want, n > want && d.fleet.Lossy:
		d.next[p.Topic] = n + 1
		d.fleet.Delivered++
	case n < want && p.QoS == 1:
		d.fleet.Repeated++
	default:
		d.fleet.fail("%s got message %d of %s with QoS %d, want %d", d.Connect.ClientID, n, p.Topic, p.QoS, want)
	}
	if p.QoS == 1 {
		return d.ack(out, packet.PUBACK, p.ID)
	}
	d.incoming[p.ID] = true
	return d.ack(out, packet.PUBREC, p.ID)
}

func (d *Device) onAck(out []byte, f packet.Frame) []byte {
	a, err := packet.ParseAck(f, d.Connect.Version)
	switch i := d.find(a.ID); {
	case !d.valid(err):
	case a.Type == packet.PUBREL:
		delete(d.incoming, a.ID)
		return d.ack(out, packet.PUBCOMP, a.ID)
	case i < 0 || a.Reason.Failed():
		d.fleet.fail("%s got the unexpected %+v", d.Connect.ClientID, a)
	case a.Type == packet.PUBREC:
		d.outgoing[i].releasing = true
		return d.ack(out, packet.PUBREL, a.ID)
	default:
		d.outgoing = slices.Delete(d.outgoing, i, i+1)
		d.fleet.Acknowledged++
	}
	return out
}

func (d *Device) find(id uint16) int {
	return slices.IndexFunc(d.outgoing, func(o outgoing) bool { return o.ID == id })
}

func (d *Device) ack(out []byte, t packet.Type, id uint16) []byte {
	return packet.AppendAck(out, d.Connect.Version, packet.Ack{Type: t, ID: id})
}
