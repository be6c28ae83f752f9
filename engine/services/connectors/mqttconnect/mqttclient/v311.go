package mqttclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/url"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"
)

// v311 is Paho's client for MQTT 3.1.1.
type v311 struct {
	conn   *conn
	client mqtt.Client
}

func newV311(c *conn, cfg *Config) *v311 {
	o := mqtt.NewClientOptions().AddBroker("tcp://unused:1883") // Paho needs an address, but gets the open connection
	o.SetCustomOpenConnectionFn(func(*url.URL, mqtt.ClientOptions) (net.Conn, error) { return c, nil })
	o.SetProtocolVersion(uint(V311)).SetClientID(cfg.ClientID).SetUsername(cfg.Username).SetPassword(cfg.Password)
	o.SetCleanSession(cfg.SessionExpiry == 0).SetKeepAlive(cfg.KeepAlive).SetPingTimeout(math.MaxInt64).SetConnectTimeout(responseTimeout)
	o.SetAutoReconnect(false).SetAutoAckDisabled(true).SetOrderMatters(true).SetStore(noStore{})
	if cfg.Bridge {
		const bridgeFlag = 0x80
		o.SetProtocolVersion(uint(V311) | bridgeFlag)
	}
	if w := cfg.Will; w != nil {
		o.SetBinaryWill(w.Topic, w.Payload, w.QoS, w.Retain)
	}
	o.Logger = slog.New(slog.DiscardHandler)
	o.SetConnectionLostHandler(func(_ mqtt.Client, err error) { c.fail(err) })
	o.SetDefaultPublishHandler(func(_ mqtt.Client, m mqtt.Message) {
		c.deliver(Message{Topic: m.Topic(), Payload: m.Payload(), QoS: m.Qos(), Retain: m.Retained()}, m.Ack)
	})
	return &v311{c, mqtt.NewClient(o)}
}

// start makes a call that queues a packet. If the connection ends just then, Paho blocks until a timeout
// of 30 seconds, for which the caller need not wait.
func (v *v311) start(ctx context.Context, call func() mqtt.Token) (mqtt.Token, error) {
	if err := context.Cause(v.conn.ctx); err != nil {
		return nil, err
	}
	started := make(chan mqtt.Token, 1)
	go func() { started <- call() }()
	return await(ctx, v.conn, started)
}

func (v *v311) wait(ctx context.Context, token mqtt.Token) error {
	if _, err := await(ctx, v.conn, token.Done()); err != nil {
		return err
	}
	if err := token.Error(); err != nil {
		return v.conn.explain(ctx, err)
	}
	return nil
}

func (v *v311) connect(ctx context.Context) (bool, error) {
	token := v.client.Connect()
	if _, err := await(ctx, v.conn, token.Done()); err != nil {
		v.conn.fail(err)
		<-token.Done()
		v.disconnect() // the handshake may have succeeded just now
		return false, err
	}
	switch err := token.Error(); {
	case errors.Is(err, packets.ErrorNetworkError):
		return false, err
	case err != nil:
		return false, fmt.Errorf("the MQTT broker refused the connection: %w", err)
	case token.(*mqtt.ConnectToken).ReturnCode() != packets.Accepted: // a code for which Paho has no error
		return false, errors.New("the MQTT broker refused the connection")
	}
	go func() {
		if err := v.conn.keepAlive(v.conn.ctx, v.conn.inlet.cfg.KeepAlive, false); err != nil {
			v.conn.fail(err)
		}
	}()
	return token.(*mqtt.ConnectToken).SessionPresent(), nil
}

func (v *v311) subscribe(ctx context.Context, filter string, qos byte, _ int) (byte, error) {
	token, err := v.start(ctx, func() mqtt.Token { return v.client.Subscribe(filter, qos, nil) })
	if err == nil {
		err = v.wait(ctx, token)
	}
	if err != nil {
		return 0, err
	}
	for _, granted := range token.(*mqtt.SubscribeToken).Result() {
		if granted <= 2 {
			return granted, nil
		}
	}
	return 0, errors.New("the MQTT broker refused the subscription")
}

func (v *v311) unsubscribe(ctx context.Context, filter string) error {
	token, err := v.start(ctx, func() mqtt.Token { return v.client.Unsubscribe(filter) })
	if err != nil {
		return err
	}
	return v.wait(ctx, token)
}

func (v *v311) publish(ctx context.Context, m *Message) (Receipt, error) {
	token, err := v.start(ctx, func() mqtt.Token { return v.client.Publish(m.Topic, m.QoS, m.Retain, m.Payload) })
	if err != nil {
		return nil, err
	}
	select {
	case <-token.Done():
		if err := token.Error(); err != nil {
			return nil, err // later messages must not overtake this one
		}
	default:
	}
	qos := m.QoS
	return func(ctx context.Context) error {
		if err := v.wait(ctx, token); err != nil || qos > 0 {
			return err
		}
		return v.conn.flush()
	}, nil
}

func (v *v311) disconnect() { v.client.Disconnect(uint(closeTimeout.Milliseconds())) }

// noStore keeps no packets. Paho needs them only to resend after it has reconnected by itself.
type noStore struct{}

func (noStore) Open()                             {}
func (noStore) Put(string, packets.ControlPacket) {}
func (noStore) Get(string) packets.ControlPacket  { return nil }
func (noStore) All() []string                     { return nil }
func (noStore) Del(string)                        {}
func (noStore) Close()                            {}
func (noStore) Reset()                            {}
