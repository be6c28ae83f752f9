package mosquitto

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"cairn/engine/api"
)

const (
	// responseTimeout limits the wait for a packet, and exchangeTimeout a whole exchange.
	responseTimeout, exchangeTimeout = 30 * time.Second, 10 * time.Minute
	// resendInterval is how long Mosquitto may be silent before its response counts as dropped.
	resendInterval = 2 * time.Second
)

var (
	errVersion   = errors.New("it does not support the protocol version")
	errMalformed = errors.New("it sent something that is not MQTT; the port may use TLS or WebSocket")
	// ErrLogin means that Mosquitto has refused the login.
	ErrLogin = errors.New("it refused the login")
)

// conn is a connection to Mosquitto in MQTT 5 or 3.1.1. It is not one of Paho's clients, because the
// proof of a complete copy depends on the order of packets, and on skipping payloads without delay.
type conn struct {
	net.Conn
	in     *bufio.Reader
	v5     bool
	lastID uint16
}

// retainedFunc gets the topic and the size of a retained message, and reports whether to read it.
type retainedFunc func(topic string, size int) bool

func appendText(b []byte, text string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(text))), text...)
}

func (c *conn) send(kind, flags byte, body []byte) error {
	c.SetWriteDeadline(time.Now().Add(responseTimeout))
	_, err := c.Write(slices.Concat([]byte{kind<<4 | flags}, binary.AppendUvarint(nil, uint64(len(body))), body))
	return err
}

// login sends CONNECT for a clean session.
func (c *conn) login(user, password string) error {
	const clean, hasPassword, hasUser, keepAliveSeconds = 0x02, 0x40, 0x80, 60
	version, flags, properties, rest := byte(4), byte(clean), []byte(nil), appendText(nil, "cairn-import-"+rand.Text()[:10])
	if c.v5 {
		version, properties = 5, []byte{3, packets.PropReceiveMaximum, 0, batchTopicsMax}
	}
	if user != "" {
		flags, rest = flags|hasUser|hasPassword, appendText(appendText(rest, user), password)
	}
	if err := c.send(packets.CONNECT, 0, slices.Concat(appendText(nil, "MQTT"), []byte{version, flags, 0, keepAliveSeconds}, properties, rest)); err != nil {
		return err
	}
	first, body, err := c.next(nil)
	switch {
	case err != nil:
		return err
	case first>>4 != packets.CONNACK || len(body) < 2:
		return errMalformed
	case body[1] == 1 || body[1] == packets.ConnackUnsupportedProtocolVersion:
		return errVersion
	case slices.Contains([]byte{4, 5, packets.ConnackBadUsernameOrPassword, packets.ConnackNotAuthorized}, body[1]):
		return ErrLogin
	case body[1] != 0:
		return fmt.Errorf("it refused the connection with the code %#x", body[1])
	}
	return nil
}

// request sends SUBSCRIBE or UNSUBSCRIBE. options follows each filter.
func (c *conn) request(kind byte, filters []string, options ...byte) error {
	c.lastID = max(c.lastID+1, 1)
	body := binary.BigEndian.AppendUint16(nil, c.lastID)
	if c.v5 {
		body = append(body, 0) // no properties
	}
	for _, filter := range filters {
		body = append(appendText(body, filter), options...)
	}
	return c.send(kind, 2, body)
}

// exchange subscribes to filters, and passes on their retained messages until no more come. Each
// round ends with the response to an UNSUBSCRIBE. Acknowledgements release queued messages, so the
// last round is one in which nothing arrives.
func (c *conn) exchange(filters []string, qos byte, wants retainedFunc, got func(api.MQTTImportMessage)) error {
	if err := c.request(packets.SUBSCRIBE, filters, qos); err != nil {
		return err
	}
	end := time.Now().Add(exchangeTimeout)
	for active := true; active; {
		if time.Now().After(end) {
			return os.ErrDeadlineExceeded
		}
		var err error
		if active, err = c.round(filters, end, wants, got); err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) round(filters []string, end time.Time, wants retainedFunc, got func(api.MQTTImportMessage)) (active bool, err error) {
	err = c.request(packets.UNSUBSCRIBE, filters)
	for silence := time.Duration(0); err == nil; {
		c.SetReadDeadline(time.Now().Add(resendInterval))
		_, err = c.in.Peek(1)
		switch {
		case time.Now().After(end):
			return false, os.ErrDeadlineExceeded
		case errors.Is(err, os.ErrDeadlineExceeded) && silence < responseTimeout:
			silence += resendInterval // with a full queue, Mosquitto drops packets of any kind
			err = c.request(packets.UNSUBSCRIBE, filters)
			continue
		case err != nil:
			return false, err
		}
		var first byte
		var body []byte
		first, body, err = c.next(wants)
		switch kind := first >> 4; {
		case err != nil:
		case kind == packets.PUBLISH:
			active, silence = true, 0
			err = c.deliver(first, body, got)
		case len(body) < 2 || kind == packets.DISCONNECT:
			err = errors.New("it ended the connection")
		case kind == packets.PUBREL:
			active = true
			err = c.send(packets.PUBCOMP, 0, body[:2])
		case kind == packets.SUBACK && slices.ContainsFunc(body[max(len(body)-len(filters), 2):], func(code byte) bool { return code >= 0x80 }):
			err = errors.New("it refused a subscription")
		case kind == packets.UNSUBACK && binary.BigEndian.Uint16(body) == c.lastID:
			return active, nil
		}
	}
	return false, err
}

// next reads a packet, and acknowledges a PUBLISH. It returns no body for a PUBLISH that is not
// retained or not wanted.
func (c *conn) next(wants retainedFunc) (first byte, body []byte, err error) {
	const packetBytesMax, otherBytesMax = 1<<28 - 1, 64 << 10
	c.SetReadDeadline(time.Now().Add(responseTimeout))
	if first, err = c.in.ReadByte(); err != nil {
		return 0, nil, err
	}
	size, err := binary.ReadUvarint(c.in)
	isMessage := first>>4 == packets.PUBLISH && wants != nil
	switch {
	case err != nil:
		return 0, nil, err
	case size > packetBytesMax || (!isMessage && size > otherBytesMax):
		return 0, nil, errMalformed
	case isMessage:
		keep, err := c.examine(first, int(size), wants)
		if err == nil && !keep {
			_, err = c.in.Discard(int(size))
		}
		if err != nil || !keep {
			return first, nil, err
		}
	}
	body = make([]byte, size)
	_, err = io.ReadFull(c.in, body)
	return first, body, err
}

// examine looks at the beginning of a PUBLISH without consuming it.
func (c *conn) examine(first byte, size int, wants retainedFunc) (keep bool, err error) {
	head, err := c.in.Peek(2)
	if err != nil {
		return false, err
	}
	qos, topicEnd := first>>1&3, 2+int(binary.BigEndian.Uint16(head))
	headEnd := topicEnd + 2*int(min(qos, 1))
	if headEnd > size || qos > 2 {
		return false, errMalformed
	}
	if head, err = c.in.Peek(headEnd); err == nil && qos > 0 {
		err = c.send(packets.PUBACK+qos-1, 0, head[topicEnd:]) // PUBREC follows PUBACK
	}
	return err == nil && first&1 != 0 && wants(string(head[2:topicEnd]), size), err
}

// deliver decodes a PUBLISH that examine has accepted.
func (c *conn) deliver(first byte, body []byte, got func(api.MQTTImportMessage)) error {
	if body == nil {
		return nil
	}
	qos, topicEnd := first>>1&3, 2+int(binary.BigEndian.Uint16(body))
	rest := bytes.NewBuffer(body[topicEnd+2*int(min(qos, 1)):])
	var p packets.Properties
	if c.v5 && p.Unpack(rest, packets.PUBLISH) != nil {
		return errMalformed
	}
	m := api.MQTTImportMessage{
		Topic: string(body[2:topicEnd]), Payload: *api.NewBytes(rest.Bytes()), QoS: int32(qos),
		UTF8: p.PayloadFormat != nil && *p.PayloadFormat == 1, ContentType: p.ContentType, ResponseTopic: p.ResponseTopic,
	}
	if p.MessageExpiry != nil {
		m.ExpirySeconds = api.Int64(max(*p.MessageExpiry, 1))
	}
	if len(p.CorrelationData) > 0 {
		m.CorrelationData = api.NewBytes(p.CorrelationData)
	}
	for _, property := range p.User {
		m.UserProperties = append(m.UserProperties, api.MQTTUserProperty(property))
	}
	got(m)
	return nil
}
