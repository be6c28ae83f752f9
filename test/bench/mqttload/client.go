// Package mqttload generates MQTT load for any server. Client libraries cost more CPU time and memory
// than the servers under test, so it writes the few packets that it needs itself. It shares no code
// with cairn's server, and its goroutines end before its functions return.
package mqttload

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net"
	"time"
)

// The first bytes of packets, without the flags of PUBLISH (MQTT 5, section 2.1.2).
const (
	connect    = 0x10
	connack    = 0x20
	publish    = 0x30
	puback     = 0x40
	subscribe  = 0x82
	suback     = 0x90
	disconnect = 0xE0
)

const (
	packetBytesMax = 1 << 20
	// failureMin is the lowest reason code that is a failure.
	failureMin = 0x80
)

// Refusal is the reason code with which a server has refused a packet.
type Refusal byte

func (r Refusal) Error() string { return fmt.Sprintf("refused with reason code %#x", byte(r)) }

// Options describe a client. It asks for no keep-alive, and sends no pings.
type Options struct {
	ID         string
	Persistent bool
	V5         bool // instead of 3.1.1
	// BufferBytes is the size of the read buffer. The default suits a client that is mostly idle.
	BufferBytes int
	// Timeout limits the wait for a packet. The default is two minutes.
	Timeout time.Duration
}

// Message is an application message.
type Message struct {
	Topic   string
	Payload []byte
	QoS     byte // 0 or 1
	Retain  bool
}

// Client is a connection. It sends its queued packets when it has to wait for the server. Only Close
// is safe for concurrent use.
type Client struct {
	SessionPresent bool

	options   Options
	conn      *net.TCPConn
	in        *bufio.Reader
	out, body []byte
	packetID  uint16
}

// Dial connects. The error is a Refusal if the server has sent one.
func Dial(address string, o Options) (*Client, error) {
	o.Timeout = cmp.Or(o.Timeout, 2*time.Minute)
	conn, err := (&net.Dialer{Timeout: o.Timeout, KeepAlive: -1}).Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	c := &Client{options: o, conn: conn.(*net.TCPConn), in: bufio.NewReaderSize(conn, cmp.Or(o.BufferBytes, 256))}
	c.queue(connect, o.connectBody())
	_, body, err := c.expect(connack)
	if err == nil && body[1] != 0 {
		err = Refusal(body[1])
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	c.SessionPresent = body[0] == 1
	return c, nil
}

func (o Options) connectBody() []byte {
	const cleanStart, sessionExpiry = 0x02, 0x11
	flags, properties := byte(cleanStart), []byte{0}
	if o.Persistent {
		flags, properties = 0, binary.BigEndian.AppendUint32([]byte{5, sessionExpiry}, math.MaxUint32)
	}
	version := byte(5)
	if !o.V5 {
		version, properties = 4, nil
	}
	return appendString(append(append(appendString(nil, "MQTT"), version, flags, 0, 0), properties...), o.ID)
}

// Close resets the connection, so that its port is free at once.
func (c *Client) Close() {
	c.conn.SetLinger(0)
	c.conn.Close()
}

// Subscribe waits until the server has granted a subscription.
func (c *Client) Subscribe(filter string, qos byte) error {
	c.queue(subscribe, append(appendString(c.appendProperties(c.appendID(nil)), filter), qos))
	_, body, err := c.expect(suback)
	if err == nil && body[len(body)-1] != qos {
		err = Refusal(body[len(body)-1])
	}
	return err
}

// Publish sends a message, and with QoS 1 waits for its acknowledgement.
func (c *Client) Publish(m Message) error {
	if c.Queue(m); m.QoS == 0 {
		return c.flush()
	}
	return c.AwaitAck()
}

// Queue adds a message to the next write.
func (c *Client) Queue(m Message) {
	first, body := publish|m.QoS<<1, appendString(c.body[:0], m.Topic)
	if m.QoS > 0 {
		body = c.appendID(body)
	}
	if m.Retain {
		first |= 1
	}
	c.body = append(c.appendProperties(body), m.Payload...)
	c.queue(first, c.body)
}

// AwaitAck waits for the acknowledgement of the oldest message. The error may be a Refusal.
func (c *Client) AwaitAck() error {
	_, body, err := c.expect(puback)
	if err == nil && len(body) > 2 && body[2] >= failureMin {
		err = Refusal(body[2])
	}
	return err
}

// Receive acknowledges the next message, and returns its payload, which is valid until the next call.
func (c *Client) Receive() ([]byte, error) {
	first, body, err := c.expect(publish)
	if err != nil {
		return nil, err
	}
	rest := body[min(2+int(binary.BigEndian.Uint16(body)), len(body)):]
	if qos := first >> 1 & 3; qos > 0 && len(rest) >= 2 {
		c.queue(puback, rest[:2])
		rest = rest[2:]
	}
	if c.options.V5 {
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return nil, fmt.Errorf("malformed PUBLISH % x", body)
		}
		rest = rest[n+int(size):]
	}
	return rest, nil
}

// expect reads a packet of the given type, whose body has at least two bytes.
func (c *Client) expect(want byte) (first byte, body []byte, err error) {
	if c.in.Buffered() == 0 {
		if err := c.flush(); err != nil {
			return 0, nil, err
		}
	}
	if first, err = c.in.ReadByte(); err != nil {
		return 0, nil, err
	}
	size, err := binary.ReadUvarint(c.in)
	if err != nil || size > packetBytesMax {
		return 0, nil, cmp.Or(err, fmt.Errorf("a packet has %d bytes", size))
	}
	c.body = append(c.body[:0], make([]byte, size)...)
	switch _, err = io.ReadFull(c.in, c.body); {
	case err != nil:
	case first == disconnect && size > 0:
		err = Refusal(c.body[0])
	case first&0xF0 != want || size < 2:
		err = fmt.Errorf("got packet %#x with %d bytes, want %#x", first, size, want)
	}
	return first, c.body, err
}

func (c *Client) flush() (err error) {
	if c.conn.SetDeadline(time.Now().Add(c.options.Timeout)); len(c.out) > 0 {
		_, err = c.conn.Write(c.out)
		c.out = c.out[:0]
	}
	return err
}

func (c *Client) queue(first byte, body []byte) {
	c.out = append(binary.AppendUvarint(append(c.out, first), uint64(len(body))), body...)
}

func (c *Client) appendID(b []byte) []byte {
	c.packetID = c.packetID%math.MaxUint16 + 1
	return binary.BigEndian.AppendUint16(b, c.packetID)
}

// appendProperties appends an empty list of properties in MQTT 5.
func (c *Client) appendProperties(b []byte) []byte {
	if c.options.V5 {
		return append(b, 0)
	}
	return b
}

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}
