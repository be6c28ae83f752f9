//go:build site

package site

import (
	"context"
	"crypto/tls"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

const (
	deviceUser  = "device"
	meterFilter = "meters/#"
	meterCount  = 3
	mqttLog     = "__cairn_mqtt"
	// A meter moves to the next node after one in this many messages, so that connections come and go.
	roamingMessages = 20
	reconnectDelay  = 250 * time.Millisecond
)

// device is a persistent MQTT 3.1.1 session with the site's own server. It uses only Paho's codec,
// because Paho's client does not suppress duplicates at QoS 2.
type device struct {
	site  *site
	id    string
	node  int      // counts up with each attempt to connect
	conn  net.Conn // nil while disconnected
	known bool     // the server has confirmed the session
}

// use connects if necessary, and runs do until it returns or ctx ends. Any failure disconnects.
func (d *device) use(ctx context.Context, do func() error) (err error) {
	defer func() {
		if err != nil {
			d.disconnect()
		}
	}()
	fresh := d.conn == nil
	if fresh {
		d.node++
		dialer := tls.Dialer{Config: d.site.TLS, NetDialer: &net.Dialer{Timeout: sendTimeout}}
		if d.conn, err = dialer.DialContext(ctx, "tcp", d.site.services.mqttAddresses[d.node%nodeCount]); err != nil {
			return err
		}
	}
	conn := d.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if fresh {
		if err := d.logIn(); err != nil {
			return err
		}
	}
	return do()
}

func (d *device) logIn() error {
	ack, err := exchange[*packets.ConnackPacket](d, &packets.ConnectPacket{
		FixedHeader: packets.FixedHeader{MessageType: packets.Connect}, ProtocolName: "MQTT", ProtocolVersion: 4, ClientIdentifier: d.id,
		UsernameFlag: true, Username: deviceUser, PasswordFlag: true, Password: []byte(harness.Password),
	})
	if err != nil {
		return err
	}
	if ack.ReturnCode != packets.Accepted {
		return fmt.Errorf("%s is refused with the code %d", d.id, ack.ReturnCode)
	}
	if d.known && !ack.SessionPresent {
		d.site.t.Errorf("the MQTT client %s has lost its session", d.id)
	}
	d.known = true
	return nil
}

func (d *device) disconnect() {
	if d.conn != nil {
		d.conn.Close()
		d.conn = nil
	}
}

func exchange[P packets.ControlPacket](d *device, request packets.ControlPacket) (response P, err error) {
	if err := request.Write(d.conn); err != nil {
		return response, err
	}
	p, err := packets.ReadPacket(d.conn)
	if err != nil {
		return response, err
	}
	response, ok := p.(P)
	return response, harness.Expect(ok, "%s has received the unexpected packet %v", d.id, p)
}

// meters take turns to publish retained messages at QoS 2. Each message is retried until it completes.
type meters struct {
	devices  [meterCount]device
	current  *device
	pending  *packets.PublishPacket
	received bool // the server has sent PUBREC for pending
}

func (s *site) newMeters() *meters {
	m := &meters{}
	for i := range m.devices {
		m.devices[i] = device{site: s, id: fmt.Sprint("meters/", i), node: i}
		s.t.Cleanup(m.devices[i].disconnect)
	}
	return m
}

func (m *meters) publish(ctx context.Context, n int) (ledger.Entry, error) {
	if m.pending == nil {
		if m.current = &m.devices[n%meterCount]; n%roamingMessages == 0 {
			m.current.disconnect()
		}
		m.pending, m.received = retainedMessage(m.current.id, 2, n, fmt.Appendf(nil, "total %d kWh", n)), false
	}
	e := ledger.Entry{ID: string(m.pending.Payload), Key: m.current.id}
	return e, m.current.use(ctx, m.complete)
}

func (m *meters) complete() error {
	if !m.received {
		if _, err := exchange[*packets.PubrecPacket](m.current, m.pending); err != nil {
			m.pending.Dup = true
			return err
		}
		m.received = true
	}
	release := &packets.PubrelPacket{FixedHeader: packets.FixedHeader{MessageType: packets.Pubrel, Qos: 1}, MessageID: m.pending.MessageID}
	_, err := exchange[*packets.PubcompPacket](m.current, release)
	if err == nil {
		m.pending = nil
	}
	return err
}

func retainedMessage(topic string, qos byte, n int, payload []byte) *packets.PublishPacket {
	header := packets.FixedHeader{MessageType: packets.Publish, Qos: qos, Retain: true}
	return &packets.PublishPacket{FixedHeader: header, TopicName: topic, MessageID: uint16(1 + n%math.MaxUint16), Payload: payload}
}

// awaitRetained waits until each meter's retained message is its last early one, or a later one.
func (s *site) awaitRetained(early, all []ledger.Entry) {
	s.t.Helper()
	allowed := map[string][]string{}
	for _, e := range early {
		allowed[e.Key] = []string{e.ID}
	}
	for _, e := range without(all, early) {
		allowed[e.Key] = append(allowed[e.Key], e.ID)
	}
	harness.Eventually(s.t, "the retained messages", func() error {
		out, err := s.Any().TryCLI("", "mqtt", "retained", meterFilter)
		for meter, ids := range allowed {
			if err == nil && !slices.ContainsFunc(ids, func(id string) bool { return strings.Contains(out, id) }) {
				err = fmt.Errorf("%s has none of %q:\n%s", meter, ids, out)
			}
		}
		return err
	})
}

// panel subscribes to all meters at QoS 2, so docs/use/mqtt.md promises it each message once.
type panel struct {
	mu       sync.Mutex // protects the fields below
	conn     net.Conn   // the latest connection
	messages []ledger.Entry
}

// subscribePanel subscribes and disconnects.
func (s *site) subscribePanel() *device {
	d := &device{site: s, id: "panel"}
	request := &packets.SubscribePacket{
		FixedHeader: packets.FixedHeader{MessageType: packets.Subscribe, Qos: 1}, MessageID: 1, Topics: []string{meterFilter}, Qoss: []byte{2},
	}
	harness.Eventually(s.t, "the panel's subscription", func() error {
		return d.use(harness.Context(s.t), func() error {
			err := request.Write(d.conn)
			for err == nil {
				var p packets.ControlPacket
				p, err = packets.ReadPacket(d.conn) // a retained message may come first, and is sent again
				if ack, ok := p.(*packets.SubackPacket); ok && err == nil {
					return harness.Expect(slices.Equal(ack.ReturnCodes, request.Qoss), "its codes are %#x", ack.ReturnCodes)
				}
			}
			return err
		})
	})
	d.disconnect()
	return d
}

func (p *panel) run(ctx context.Context, d *device) {
	for unreleased := map[uint16]bool{}; ctx.Err() == nil; time.Sleep(reconnectDelay) {
		_ = d.use(ctx, func() (err error) { // the audit notices a panel that cannot return
			p.mu.Lock()
			p.conn = d.conn
			p.mu.Unlock()
			for err == nil {
				err = p.receive(d.conn, unreleased)
			}
			return err
		})
	}
}

// movePanel disconnects the panel until it has chosen a node.
func (s *site) movePanel(node int) {
	p := &s.services.panel
	harness.Until(s.t, "the panel's move", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.conn != nil && p.conn.RemoteAddr().String() != s.services.mqttAddresses[node] {
			p.conn.Close()
			p.conn = nil
		}
		return p.conn != nil
	})
}

func (p *panel) receive(conn net.Conn, unreleased map[uint16]bool) error {
	packet, err := packets.ReadPacket(conn)
	if err != nil {
		return err
	}
	id := packet.Details().MessageID
	switch m := packet.(type) {
	case *packets.PublishPacket:
		if !unreleased[id] && !m.Retain { // a new subscription gets copies of the retained messages
			p.mu.Lock()
			p.messages = append(p.messages, ledger.Entry{ID: string(m.Payload), Key: m.TopicName})
			p.mu.Unlock()
		}
		unreleased[id] = true
		return (&packets.PubrecPacket{FixedHeader: packets.FixedHeader{MessageType: packets.Pubrec}, MessageID: id}).Write(conn)
	case *packets.PubrelPacket:
		delete(unreleased, id)
		return (&packets.PubcompPacket{FixedHeader: packets.FixedHeader{MessageType: packets.Pubcomp}, MessageID: id}).Write(conn)
	}
	return fmt.Errorf("the panel has received the unexpected packet %v", packet)
}

func (p *panel) received() snapshot {
	p.mu.Lock()
	defer p.mu.Unlock()
	return snapshot{"mqtt": slices.Clone(p.messages)}
}
