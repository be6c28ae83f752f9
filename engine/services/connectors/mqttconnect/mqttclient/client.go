// Package mqttclient is one connection to an MQTT broker, in version 3.1.1 or 5. It gives Eclipse
// Paho's two clients one interface, and adds what a connector needs of them:
//
//   - A message is acknowledged only when the caller says so.
//   - Memory is bounded, whatever the broker sends (inlet.go).
//   - An oversized or malformed message is delivered with a fault. It does not end the connection,
//     because the broker would send it again on the next one.
//
// A Client does not reconnect, and keeps no message after its connection ends. The broker's session
// and the connector's position are the only state. Its goroutines end with Close.
package mqttclient

import (
	"context"
	"errors"
	"net"
	"time"

	"cairn/platform/vfs"
)

// Version is a protocol version, as numbered in the CONNECT packet.
type Version uint8

// The supported versions.
const (
	V311 Version = 4
	V5   Version = 5
)

// responseTimeout limits the wait for the broker's response to a packet.
const responseTimeout = time.Minute

var (
	// ErrVersion means that the broker does not speak the requested protocol version.
	ErrVersion = errors.New("the MQTT broker does not support this protocol version")

	errClosed  = errors.New("the MQTT connection was closed")
	errTimeout = errors.New("the MQTT broker did not respond within a minute")
)

// Reason codes (MQTT 5, section 2.4). Those up to ImplementationError name no cause.
const (
	ImplementationError = 0x83
	NotAuthorized       = 0x87
	TopicInvalid        = 0x90
	TooLarge            = 0x95
	PayloadInvalid      = 0x99
)

// Refusal is the reason code with which the broker has refused a message, or would refuse it.
type Refusal struct {
	Code byte
	// Disconnected means that the code came in a DISCONNECT, so any message in flight can be the
	// cause.
	Disconnected bool

	error
}

// SeveralSubscriptions is Delivery.Subscription for a message that has more than one identifier.
const SeveralSubscriptions = -1

// Config configures a connection.
type Config struct {
	Version                      Version
	ClientID, Username, Password string
	KeepAlive                    time.Duration
	// SessionExpiry is how long the broker keeps the session after the connection ends. With 0, the
	// session is clean. Version 3.1.1 has no expiry, so there any other value means forever.
	SessionExpiry time.Duration
	// Bridge asks the broker to keep retain flags, and not to return the client's own messages.
	// Version 3.1.1 has only Mosquitto's extension for that, for which other brokers refuse the
	// connection.
	Bridge bool
	// Will, if not nil, is published by the broker if the connection breaks.
	Will *Message
	// PacketBytesMax is the size above which an incoming message gets a Fault.
	PacketBytesMax int
	// Spool, if not nil, returns a temporary file for the payload of such a message, or nil to keep
	// only its beginning. An error ends the connection, so that the broker keeps the message. With
	// QoS 0, an error counts as nil.
	Spool func(size int) (vfs.File, error)
	// WindowMessages and WindowBytes limit the incoming messages that are not yet acknowledged. At
	// either limit, the client stops reading from the network.
	WindowMessages, WindowBytes int
	// Sent, if not nil, returns how many bytes have reached the broker. No timeout applies while it
	// grows.
	Sent func(net.Conn) int64
}

// Property is a user property of MQTT 5.
type Property struct{ Name, Value string }

// Message is an application message. Version 3.1.1 has only the first four fields.
type Message struct {
	Topic   string
	Payload []byte
	QoS     byte
	Retain  bool

	ContentType, ResponseTopic string
	CorrelationData            []byte
	Properties                 []Property
	// Expiry is the lifetime in seconds, or 0. UTF8 declares that the payload is text.
	Expiry uint32
	UTF8   bool
}

// Delivery is a message from the broker. The receiver owns its bytes.
type Delivery struct {
	Message
	// Fault, if not nil, says why the message is incomplete. Payload then has what could be kept.
	Fault error
	// Oversized is not nil if the fault is the message's size. Payload is then only the beginning.
	Oversized *Oversized
	// Duplicate means that the broker has tried to send the message before.
	Duplicate bool
	// Subscription is the identifier of the subscription that has matched, or 0.
	Subscription int
	// PacketID is 0 for QoS 0.
	PacketID uint16
	// AcksBefore is how many of the client's messages the broker had acknowledged on this connection
	// when it sent this one. See Client.Published.
	AcksBefore int64

	cost int // its share of the window
	ack  func()
}

// Receipt waits until the broker has acknowledged a message. For QoS 0, it waits until the message
// has been written to the network.
type Receipt func(context.Context) error

// protocol is one of Paho's clients.
type protocol interface {
	connect(ctx context.Context) (sessionPresent bool, err error)
	subscribe(ctx context.Context, filter string, qos byte, id int) (granted byte, err error)
	unsubscribe(ctx context.Context, filter string) error
	publish(ctx context.Context, m *Message) (Receipt, error)
	disconnect()
}

// Client is a connection. Publish must not be called concurrently with itself.
type Client struct {
	Version Version
	// NoLocal reports whether the broker has accepted Config.Bridge.
	NoLocal bool
	// SessionPresent reports whether the broker has resumed an earlier session.
	SessionPresent bool
	// Identifiers reports whether the broker supports subscription identifiers.
	Identifiers bool

	conn      *conn
	protocol  protocol
	published int64
}

// Connect speaks MQTT on a network connection, and takes ownership of it. The context applies only
// to the handshake.
func Connect(ctx context.Context, network net.Conn, cfg Config) (*Client, error) {
	c := &Client{Version: cfg.Version, NoLocal: cfg.Bridge, conn: newConn(network, &cfg)}
	if cfg.Version == V5 {
		c.protocol = newV5(c.conn, &cfg)
	} else {
		c.protocol = newV311(c.conn, &cfg)
	}
	var err error
	if c.SessionPresent, err = c.protocol.connect(ctx); err != nil {
		c.conn.fail(err)
		c.conn.inlet.closeSpool()
		return nil, err
	}
	if v, ok := c.protocol.(*v5); ok {
		c.Identifiers = v.identifiers
	}
	return c, nil
}

// Deliveries returns the incoming messages, in order. The channel is never closed. The broker may
// send a session's messages before it responds to Subscribe, so receive them concurrently.
func (c *Client) Deliveries() <-chan *Delivery { return c.conn.deliveries }

// Ack acknowledges a delivery. MQTT requires acknowledgements in the order of delivery.
func (c *Client) Ack(d *Delivery) {
	d.ack()
	if d.Oversized != nil {
		c.conn.inlet.closeSpool()
	}
	c.conn.inlet.window.release(d.cost)
}

// Subscribe subscribes to a topic filter, and returns the QoS that the broker has granted. id is
// the subscription identifier, or 0.
func (c *Client) Subscribe(ctx context.Context, filter string, qos byte, id int) (byte, error) {
	return c.protocol.subscribe(ctx, filter, qos, id)
}

// Unsubscribe removes a topic filter from the session.
func (c *Client) Unsubscribe(ctx context.Context, filter string) error {
	return c.protocol.unsubscribe(ctx, filter)
}

// Publish sends a message without waiting for its acknowledgement. Messages are sent in the order
// of the calls. The error, or that of the receipt, is a *Refusal if the reason is known.
func (c *Client) Publish(ctx context.Context, m *Message) (Receipt, error) {
	if err := CheckTopic(m.Topic); err != nil {
		return nil, &Refusal{Code: TopicInvalid, error: err}
	}
	// A write can block for as long as the broker does not read.
	defer context.AfterFunc(ctx, func() { c.conn.fail(context.Cause(ctx)) })()
	receipt, err := c.protocol.publish(ctx, m)
	if err == nil && m.QoS == 1 {
		c.published++
	}
	return receipt, err
}

// Published returns the number of messages sent with QoS 1, which a broker acknowledges in order
// (MQTT 5, section 4.6). It must not be called concurrently with Publish.
func (c *Client) Published() int64 { return c.published }

// Restrict removes the QoS and the retain flag from a message if the broker has announced that it
// lacks them.
func (c *Client) Restrict(m *Message) {
	if v, ok := c.protocol.(*v5); ok {
		m.QoS, m.Retain = min(m.QoS, v.qosMax), m.Retain && v.retains
	}
}

// Bound returns a context that also ends with the connection.
func (c *Client) Bound(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(c.conn.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// Done is closed when the connection has ended.
func (c *Client) Done() <-chan struct{} { return c.conn.ctx.Done() }

// Err returns why the connection has ended, or nil.
func (c *Client) Err() error { return context.Cause(c.conn.ctx) }

// Abort ends the connection at once. Close must still be called.
func (c *Client) Abort(err error) { c.conn.fail(err) }

// Close sends the pending acknowledgements and disconnects, within a few seconds.
func (c *Client) Close() {
	giveUp := time.AfterFunc(2*closeTimeout, func() { c.conn.fail(errClosed) })
	defer giveUp.Stop()
	c.conn.leaving.Store(true)
	c.protocol.disconnect()
	c.conn.fail(errClosed)
	c.conn.inlet.closeSpool()
}

// Confirmed reports, after Close, whether the broker seems to have read all acknowledgements. A
// broker closes the connection in response to DISCONNECT, but a close for another reason looks alike.
func (c *Client) Confirmed() bool { return c.conn.left.Load() || !c.conn.delivered.Load() }
