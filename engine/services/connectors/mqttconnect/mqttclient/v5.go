package mqttclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
	"github.com/eclipse/paho.golang/paho/session"
	"github.com/eclipse/paho.golang/paho/session/state"
)

// Reason codes (MQTT 5, section 2.4).
const (
	reasonFailure            = 0x80 // and all above it
	reasonUnsupportedVersion = 0x84
	reasonQoSUnsupported     = 0x9B
)

// v5 is Paho's client for MQTT 5.
type v5 struct {
	conn           *conn
	cfg            *Config
	client         *paho.Client
	session        *v5Session
	packetBytesMax int64 // the broker's limit
	identifiers    bool  // the broker supports subscription identifiers
	retains        bool  // it supports retained messages
	qosMax         byte
}

// v5Session is Paho's session state, with two changes. Paho's own manual acknowledgement sends on a
// timer, which would cap the rate at one window per tick and wake an idle node. And its asynchronous
// publishing does not return the broker's response.
type v5Session struct {
	*state.State
	published <-chan packets.ControlPacket // the response to the latest PUBLISH
}

// Ack ignores Paho's automatic acknowledgement.
func (*v5Session) Ack(*packets.Publish) error { return nil }

// AddToSession implements session.SessionManager.
func (s *v5Session) AddToSession(ctx context.Context, p session.Packet) (<-chan packets.ControlPacket, error) {
	response, err := s.State.AddToSession(ctx, p)
	if p.Type() == packets.PUBLISH {
		s.published = response
	}
	return response, err
}

// PacketReceived delivers every message, even a repeated one, because the inlet has counted it.
func (s *v5Session) PacketReceived(p *packets.ControlPacket, deliver chan<- *packets.Publish) error {
	if m, ok := p.Content.(*packets.Publish); ok {
		deliver <- m
		return nil
	}
	return s.State.PacketReceived(p, deliver)
}

// noAuth declines enhanced authentication. Without a handler, Paho panics if a broker announces it.
type noAuth struct{}

func (noAuth) Authenticate(*paho.Auth) *paho.Auth { return &paho.Auth{} }
func (noAuth) Authenticated()                     {}

func newV5(c *conn, cfg *Config) *v5 {
	v := &v5{conn: c, cfg: cfg, session: &v5Session{State: state.NewInMemory()}, packetBytesMax: math.MaxInt64}
	v.client = paho.NewClient(paho.ClientConfig{
		Conn: c, Session: v.session, AuthHandler: noAuth{}, PacketTimeout: responseTimeout, OnClientError: c.fail,
		PingHandler:       pinger{paho.NewDefaultPinger(), c},
		OnPublishReceived: []func(paho.PublishReceived) (bool, error){v.receive},
		OnServerDisconnect: func(d *paho.Disconnect) {
			text := reason(d.ReasonCode, (&packets.Disconnect{ReasonCode: d.ReasonCode}).Reason())
			c.fail(&Refusal{d.ReasonCode, true, fmt.Errorf("%w: %s", errBrokerClosed, text)})
		},
	})
	return v
}

// reason describes a reason code by the name with which Paho's explanation begins.
func reason(code byte, explanation string) string {
	name, _, _ := strings.Cut(explanation, " - ")
	return strings.TrimSpace(fmt.Sprintf("%s (reason code 0x%02X)", name, code))
}

func (v *v5) connect(ctx context.Context) (bool, error) {
	cfg := v.cfg
	var will *paho.WillMessage
	if w := cfg.Will; w != nil {
		will = &paho.WillMessage{Topic: w.Topic, Payload: w.Payload, QoS: w.QoS, Retain: w.Retain}
	}
	// The client announces no maximum packet size, because the broker would silently drop what exceeds it.
	ack, err := v.client.Connect(ctx, &paho.Connect{
		ClientID: cfg.ClientID, CleanStart: cfg.SessionExpiry == 0, KeepAlive: uint16(cfg.KeepAlive / time.Second),
		Username: cfg.Username, UsernameFlag: cfg.Username != "", Password: []byte(cfg.Password), PasswordFlag: cfg.Password != "",
		WillMessage: will,
		Properties: &paho.ConnectProperties{
			SessionExpiryInterval: new(uint32(min(cfg.SessionExpiry/time.Second, math.MaxUint32))),
			ReceiveMaximum:        new(uint16(cfg.WindowMessages)),
			RequestProblemInfo:    true, // some brokers drop user properties otherwise
		},
	})
	switch {
	case ack != nil && ack.ReasonCode == reasonUnsupportedVersion:
		return false, ErrVersion
	case ack != nil && ack.ReasonCode >= reasonFailure:
		return false, fmt.Errorf("the MQTT broker refused the connection: %s", reason(ack.ReasonCode, (&packets.Connack{ReasonCode: ack.ReasonCode}).Reason()))
	case err != nil:
		return false, err
	}
	if ack.Properties != nil && ack.Properties.MaximumPacketSize != nil {
		v.packetBytesMax = int64(*ack.Properties.MaximumPacketSize)
	}
	v.identifiers = ack.Properties == nil || ack.Properties.SubIDAvailable
	v.retains, v.qosMax = ack.Properties == nil || ack.Properties.RetainAvailable, 2
	if ack.Properties != nil && ack.Properties.MaximumQoS != nil {
		v.qosMax = *ack.Properties.MaximumQoS
	}
	return ack.SessionPresent, nil
}

func (v *v5) receive(r paho.PublishReceived) (bool, error) {
	p, properties := r.Packet, r.Packet.Properties
	m := Message{
		Topic: p.Topic, Payload: p.Payload, QoS: p.QoS, Retain: p.Retain,
		ContentType: properties.ContentType, ResponseTopic: properties.ResponseTopic, CorrelationData: properties.CorrelationData,
	}
	m.UTF8 = properties.PayloadFormat != nil && *properties.PayloadFormat == 1
	if properties.MessageExpiry != nil {
		m.Expiry = *properties.MessageExpiry
	}
	for _, u := range properties.User {
		m.Properties = append(m.Properties, Property{u.Key, u.Value})
	}
	received := &packets.Publish{PacketID: p.PacketID, QoS: p.QoS}
	v.conn.deliver(m, func() {
		if received.QoS == 0 {
			return
		}
		if err := v.session.State.Ack(received); err != nil {
			v.conn.fail(err)
		}
	})
	return true, nil
}

func (v *v5) subscribe(ctx context.Context, filter string, qos byte, id int) (byte, error) {
	const retainedIfNew = 1 // send retained messages only if the subscription does not exist yet
	request := &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: filter, QoS: qos, RetainHandling: retainedIfNew}}}
	if o := &request.Subscriptions[0]; v.cfg.Bridge { // a shared subscription cannot have No Local [MQTT-3.8.3-4]
		o.NoLocal, o.RetainAsPublished = !strings.HasPrefix(filter, "$share/"), true
	}
	if id != 0 {
		request.Properties = &paho.SubscribeProperties{SubscriptionIdentifier: &id}
	}
	ack, err := v.client.Subscribe(ctx, request)
	switch {
	case ack == nil:
		return 0, v.conn.explain(ctx, err)
	case len(ack.Reasons) != 1:
		return 0, errors.New("the MQTT broker sent a malformed SUBACK packet")
	case ack.Reasons[0] >= reasonFailure:
		return 0, fmt.Errorf("the MQTT broker refused the subscription with reason code 0x%02X", ack.Reasons[0])
	}
	return ack.Reasons[0], nil
}

func (v *v5) unsubscribe(ctx context.Context, filter string) error {
	_, err := v.client.Unsubscribe(ctx, &paho.Unsubscribe{Topics: []string{filter}})
	return err
}

func (v *v5) publish(ctx context.Context, m *Message) (Receipt, error) {
	p := &paho.Publish{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain, Properties: &paho.PublishProperties{
		ContentType: m.ContentType, ResponseTopic: m.ResponseTopic, CorrelationData: m.CorrelationData,
	}}
	if m.Expiry != 0 {
		p.Properties.MessageExpiry = &m.Expiry
	}
	if m.UTF8 {
		p.Properties.PayloadFormat = new(byte(1))
	}
	for _, u := range m.Properties {
		p.Properties.User.Add(u.Name, u.Value)
	}
	if v.packetBytesMax < math.MaxInt64 {
		if size, _ := p.Packet().WriteTo(io.Discard); size > v.packetBytesMax {
			return nil, &Refusal{Code: TooLarge, error: fmt.Errorf("the message has %d bytes, and the MQTT broker's limit is %d", size, v.packetBytesMax)}
		}
	}
	switch _, err := v.client.PublishWithOptions(ctx, p, paho.PublishOptions{Method: paho.PublishMethod_AsyncSend}); {
	case errors.Is(err, paho.ErrInvalidArguments): // the broker lacks the QoS, or retained messages
		return nil, &Refusal{Code: reasonQoSUnsupported, error: err}
	case err != nil:
		return nil, v.conn.explain(ctx, err)
	case m.QoS == 0:
		return func(context.Context) error { return v.conn.flush() }, nil
	}
	published := v.session.published
	return func(ctx context.Context) error {
		response, err := await(ctx, v.conn, published)
		if err != nil {
			return err
		}
		ack, ok := response.Content.(*packets.Puback)
		if !ok {
			return v.conn.explain(ctx, errBrokerClosed)
		}
		return publishError(ack)
	}, nil
}

func publishError(ack *packets.Puback) error {
	if ack.ReasonCode < reasonFailure {
		return nil
	}
	text := reason(ack.ReasonCode, ack.Reason())
	return &Refusal{Code: ack.ReasonCode, error: fmt.Errorf("the MQTT broker refused a message: %s", text)}
}

func (v *v5) disconnect() {
	_ = v.client.Disconnect(&paho.Disconnect{}) // it fails if the connection has ended already
	_ = v.session.Close()                       // a store in memory cannot fail
}
