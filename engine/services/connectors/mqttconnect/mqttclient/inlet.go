package mqttclient

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"github.com/eclipse/paho.golang/packets"

	"cairn/platform/vfs"
)

const (
	// headBytesMax is the most that memory holds of an oversized message: the longest topic, the
	// packet identifier, and the beginning of the rest.
	headBytesMax = 2 + 65535 + 2 + excerptBytes
	// excerptBytes is how much of an oversized payload its Delivery has.
	excerptBytes = 4 << 10
	// controlBytesMax limits the packets other than PUBLISH.
	controlBytesMax = 256 << 10
	// lengthBytesMax is the longest encoding of a packet's remaining length.
	lengthBytesMax = 4
)

var errNotMQTT = errors.New("the server does not respond in MQTT: check the port, and whether it requires TLS (mqtts://)")

// inlet passes the broker's packets to Paho, which would allocate whatever length a packet claims,
// and would close the connection on a message that it cannot decode.
//
// The inlet admits a PUBLISH packet only when the window has room. It replaces one that is oversized
// or malformed with an empty message that has the same packet identifier. Paho delivers messages in
// order, so a queue tells what was replaced.
type inlet struct {
	ctx       context.Context
	from      *bufio.Reader
	cfg       *Config
	window    window
	connected bool           // CONNACK has arrived
	acks      int64          // the PUBACK packets so far
	packet    []byte         // what Paho has not read yet
	admitted  chan *Delivery // one for each PUBLISH that Paho has not delivered yet
	// spool has the payload of the oversized message in the window.
	spool atomic.Pointer[vfs.File]
}

func newInlet(ctx context.Context, from io.Reader, cfg *Config) *inlet {
	in := &inlet{ctx: ctx, from: bufio.NewReaderSize(from, bufferBytes), cfg: cfg, admitted: make(chan *Delivery, cfg.WindowMessages)}
	in.window.messagesMax, in.window.bytesMax, in.window.changed = cfg.WindowMessages, cfg.WindowBytes, make(chan struct{}, 1)
	return in
}

// Read implements io.Reader.
func (in *inlet) Read(p []byte) (n int, err error) {
	if len(in.packet) == 0 {
		if in.packet, err = in.next(); err != nil {
			return 0, err
		}
	}
	n = copy(p, in.packet)
	if in.packet = in.packet[n:]; len(in.packet) == 0 {
		in.packet = nil
	}
	return n, nil
}

func (in *inlet) next() ([]byte, error) {
	first, err := in.from.ReadByte()
	if err != nil {
		return nil, err
	}
	if !in.connected && first != packets.CONNACK<<4 {
		return nil, errNotMQTT
	}
	size, err := readLength(in.from)
	switch {
	case err != nil:
		return nil, err
	case first>>4 == packets.PUBLISH:
		return in.nextPublish(first, size)
	case size > controlBytesMax:
		return nil, fmt.Errorf("the MQTT broker sent a control packet of %d bytes", size)
	}
	packet, body := newPacket(first, size)
	if _, err = io.ReadFull(in.from, body); err != nil {
		return nil, err
	}
	// A broker that lacks MQTT 5 refuses it in the format of 3.1.1.
	if !in.connected && size == 2 && body[1] == 1 {
		return nil, ErrVersion
	}
	if first>>4 == packets.PUBACK {
		in.acks++
	}
	in.connected = true
	return packet, nil
}

func (in *inlet) nextPublish(first byte, size int) ([]byte, error) {
	kept, cost := size, size
	oversized := size > in.cfg.PacketBytesMax
	if oversized {
		kept = min(size, headBytesMax)
		cost = in.cfg.WindowBytes + 1 // so that it is alone in the window
	}
	if err := in.window.acquire(in.ctx, cost); err != nil {
		return nil, err
	}
	packet, body := newPacket(first, kept)
	if _, err := io.ReadFull(in.from, body); err != nil {
		return nil, err
	}
	topic, id, rest, ok := splitPublish(first, body)
	if !ok {
		return nil, errors.New("the MQTT broker sent a PUBLISH packet with an invalid header")
	}
	const duplicateFlag = 1 << 3
	d := &Delivery{cost: cost, AcksBefore: in.acks, Duplicate: first&duplicateFlag != 0}
	if len(id) > 0 {
		d.PacketID = binary.BigEndian.Uint16(id)
	}
	if in.cfg.Version == V5 {
		d.Subscription, d.Fault = readProperties(rest)
	}
	var properties []byte // of the placeholder
	switch {
	case oversized:
		if in.cfg.Version == V5 && d.Fault == nil {
			properties = propertiesOf(rest)
		}
		rest = in.withoutProperties(rest)
		var err error
		if d.Oversized, err = in.readOversized(rest, size-kept, len(id) > 0); err != nil {
			return nil, err
		}
		d.Fault = errors.Join(fmt.Errorf("the message has %d bytes, and the limit is %d", size, in.cfg.PacketBytesMax), d.Fault)
		rest = rest[:min(len(rest), excerptBytes)]
	case topic == "" || !utf8.ValidString(topic) || strings.ContainsRune(topic, 0):
		d.Fault, rest = errors.New("the MQTT topic is empty, or is not valid UTF-8"), in.withoutProperties(rest)
	}
	if d.Fault != nil {
		d.Topic, d.Payload, packet = topic, rest, in.placeholder(first, id, properties)
	}
	in.admitted <- d // the window leaves room
	return packet, nil
}

// complete returns the delivery for the next message that Paho has decoded.
func (in *inlet) complete(m Message) *Delivery {
	d := <-in.admitted
	if d.Fault != nil {
		m.Topic, m.Payload = d.Topic, d.Payload
	}
	d.Message = m
	return d
}

// placeholder returns an empty message, which can be acknowledged in place of another.
func (in *inlet) placeholder(first byte, id, properties []byte) []byte {
	if in.cfg.Version == V5 && properties == nil {
		properties = []byte{0}
	}
	body := slices.Concat([]byte{0, 1, '-'}, id, properties)
	return append(binary.AppendUvarint([]byte{first}, uint64(len(body))), body...)
}

// withoutProperties returns the payload from what follows the packet identifier.
func (in *inlet) withoutProperties(rest []byte) []byte {
	size, n := binary.Uvarint(rest)
	if in.cfg.Version != V5 || n <= 0 || size > uint64(len(rest)-n) {
		return rest
	}
	return rest[n+int(size):]
}

// readProperties returns Delivery.Subscription, or an error unless Paho accepts the properties with
// which rest begins.
func readProperties(rest []byte) (int, error) {
	size, n := binary.Uvarint(rest)
	if n <= 0 || n > lengthBytesMax || size > uint64(len(rest)-n) {
		return 0, errors.New("the length of the message's properties is invalid")
	}
	if size == 0 && n == 1 {
		return 0, nil
	}
	var p packets.Properties
	if err := p.Unpack(bytes.NewBuffer(rest), packets.PUBLISH); err != nil {
		return 0, fmt.Errorf("the message's properties are malformed: %w", err)
	}
	if p.TopicAlias != nil {
		return 0, errors.New("the message has a topic alias, which the client has not allowed")
	}
	if p.SubscriptionIdentifier == nil {
		return 0, nil
	}
	// Paho keeps only the last identifier, so further ones show in the length.
	if packed, err := p.Pack(packets.PUBLISH); err != nil || uint64(len(packed)) < size {
		return SeveralSubscriptions, err
	}
	return *p.SubscriptionIdentifier, nil
}

// splitPublish splits the body of a PUBLISH packet (MQTT 5, section 3.3.2). With QoS 0, id is empty.
func splitPublish(first byte, body []byte) (topic string, id, rest []byte, ok bool) {
	qos := first >> 1 & 3
	if len(body) < 2 || qos == 3 {
		return "", nil, nil, false
	}
	topicEnd := 2 + int(binary.BigEndian.Uint16(body))
	idEnd := topicEnd + 2*int(min(qos, 1))
	if idEnd > len(body) {
		return "", nil, nil, false
	}
	return string(body[2:topicEnd]), body[topicEnd:idEnd], body[idEnd:], true
}

func readLength(from io.ByteReader) (int, error) {
	size, err := binary.ReadUvarint(from)
	if err == nil && size >= 1<<(7*lengthBytesMax) {
		return 0, errors.New("the MQTT broker sent an invalid packet length")
	}
	return int(size), err
}

// newPacket returns a packet with its fixed header, and the part of it that is still to be filled.
func newPacket(first byte, size int) (packet, body []byte) {
	packet = binary.AppendUvarint(append(make([]byte, 0, 1+lengthBytesMax+size), first), uint64(size))
	return packet[:len(packet)+size], packet[len(packet) : len(packet)+size]
}

// window counts the messages between the network and their acknowledgement. One goroutine acquires.
type window struct {
	messagesMax, bytesMax int
	changed               chan struct{}

	mu              sync.Mutex // protects the fields below
	messages, bytes int
	closed          bool
}

// acquire waits for room. An empty window has room for a message of any size.
func (w *window) acquire(ctx context.Context, size int) error {
	for {
		w.mu.Lock()
		closed, fits := w.closed, w.messages == 0 || w.messages < w.messagesMax && w.bytes+size <= w.bytesMax
		if fits {
			w.messages, w.bytes = w.messages+1, w.bytes+size
		}
		w.mu.Unlock()
		switch {
		case closed:
			return net.ErrClosed
		case fits:
			return nil
		}
		select {
		case <-w.changed:
		case <-ctx.Done():
			return net.ErrClosed
		}
	}
}

func (w *window) release(size int) {
	w.change(func() { w.messages, w.bytes = w.messages-1, w.bytes-size })
}

func (w *window) close() { w.change(func() { w.closed = true }) }

func (w *window) change(apply func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	apply()
	select {
	case w.changed <- struct{}{}:
	default:
	}
}
