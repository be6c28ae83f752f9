//go:build mqtt

package mqtt

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"cairn/test/harness"
)

const (
	// A publisher sends this many messages at once, and then pauses for up to pauseMax.
	window   = 8
	pauseMax = 100 * time.Millisecond
	// Like a device, a client has a fixed delay between its attempts to connect.
	reconnectDelay = 100 * time.Millisecond
	dialTimeout    = time.Second
)

// conn is an MQTT 3.1.1 connection on Paho's codec. Paho's client would hide what the tests check: it
// reorders its own resends, and does not suppress duplicates at QoS 2.
type conn struct {
	net.Conn
	buffer  *bufio.ReadWriter
	resumed bool
}

type login struct {
	id, user, password string // without an ID, the session is clean
	tls                *tls.Config
	will               string // a topic
	lastWords          string // if set, the will is retained, with this payload
	clean              bool
}

// dial connects. A refusal is one of packets.ConnErrors.
func dial(address string, l login) (*conn, error) {
	socket, err := (&net.Dialer{Timeout: dialTimeout, KeepAlive: -1}).Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	if l.tls != nil {
		config := l.tls.Clone()
		config.ServerName, _, _ = net.SplitHostPort(address)
		socket = tls.Client(socket, config)
	}
	c := &conn{Conn: socket, buffer: bufio.NewReadWriter(bufio.NewReader(socket), bufio.NewWriter(socket))}
	(&packets.ConnectPacket{
		FixedHeader: packets.FixedHeader{MessageType: packets.Connect}, ProtocolName: "MQTT", ProtocolVersion: 4, ClientIdentifier: l.id, CleanSession: l.id == "" || l.clean,
		UsernameFlag: l.user != "", Username: l.user, PasswordFlag: l.password != "", Password: []byte(l.password), WillFlag: l.will != "", WillTopic: l.will,
		WillRetain: l.lastWords != "", WillMessage: []byte(l.lastWords),
	}).Write(c.buffer)
	ack, err := expect[*packets.ConnackPacket](c)
	if err == nil {
		c.resumed, err = ack.SessionPresent, packets.ConnErrors[ack.ReturnCode]
	}
	if err != nil {
		c.Close()
	}
	return c, err
}

// expect reads a packet. Before it waits, it sends what was written.
func expect[P packets.ControlPacket](c *conn) (P, error) {
	if c.buffer.Reader.Buffered() == 0 {
		c.SetDeadline(time.Now().Add(harness.Timeout))
		c.buffer.Flush()
	}
	p, err := packets.ReadPacket(c.buffer)
	typed, ok := p.(P)
	if err == nil && !ok {
		err = fmt.Errorf("unexpected packet %v", p)
	}
	return typed, err
}

func (c *conn) writePublish(topic, payload string, qos byte, id uint16, duplicate bool) {
	header := packets.FixedHeader{MessageType: packets.Publish, Qos: qos, Dup: duplicate}
	(&packets.PublishPacket{FixedHeader: header, TopicName: topic, MessageID: id, Payload: []byte(payload)}).Write(c.buffer)
}

func (c *conn) writeAck(kind byte, id uint16) {
	first := kind << 4
	if kind == packets.Pubrel {
		first |= 2
	}
	c.buffer.Write([]byte{first, 2, byte(id >> 8), byte(id)})
}

func (c *conn) publish(topic string) error {
	c.writePublish(topic, "x", 1, 1, false)
	_, err := expect[*packets.PubackPacket](c)
	return err
}

func (c *conn) subscribe(filter string, qos byte) error {
	header := packets.FixedHeader{MessageType: packets.Subscribe, Qos: 1}
	(&packets.SubscribePacket{FixedHeader: header, MessageID: 1, Topics: []string{filter}, Qoss: []byte{qos}}).Write(c.buffer)
	ack, err := expect[*packets.SubackPacket](c)
	if err != nil {
		return err
	}
	return harness.Expect(ack.ReturnCodes[0] == qos, "the subscription to %s has the code %#x", filter, ack.ReturnCodes[0])
}

// keepConnected resumes a session on any of the addresses whenever serve returns, until the test ends.
func keepConnected(t *testing.T, addresses []string, id string, serve func(*conn)) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for known := false; t.Context().Err() == nil; time.Sleep(reconnectDelay) {
			c, err := dial(addresses[rand.IntN(len(addresses))], login{id: id})
			if err != nil {
				continue
			}
			if known && !c.resumed {
				t.Errorf("%s has lost its session", id)
			}
			known = true
			stop := context.AfterFunc(t.Context(), func() { c.Close() })
			serve(c)
			stop()
			c.Close()
		}
	})
}

// publisher sends the numbers from 0 to the topic load/QOS/NAME.
type publisher struct {
	topic string
	qos   byte
	// completed counts the messages of the windows that are wholly acknowledged.
	completed atomic.Int64
	resent    atomic.Int64
	// paused keeps further windows from starting; idle confirms that.
	paused, idle atomic.Bool
	inFlight     map[uint16]bool // by packet ID, from 1 to window; true after PUBREC
}

func startPublisher(t *testing.T, addresses []string, name string, qos byte) *publisher {
	p := &publisher{topic: fmt.Sprintf("load/%d/%s", qos, name), qos: qos, inFlight: map[uint16]bool{}}
	keepConnected(t, addresses, p.topic, p.serve)
	return p
}

func (p *publisher) send(c *conn, duplicate bool) {
	for _, id := range slices.Sorted(maps.Keys(p.inFlight)) {
		if p.inFlight[id] {
			c.writeAck(packets.Pubrel, id)
		} else {
			c.writePublish(p.topic, fmt.Sprint(p.completed.Load()+int64(id)-1), p.qos, id, duplicate)
		}
	}
}

func (p *publisher) serve(c *conn) {
	p.resent.Add(int64(len(p.inFlight)))
	p.send(c, true)
	for {
		if len(p.inFlight) == 0 && p.paused.Load() {
			p.idle.Store(true)
		} else if len(p.inFlight) == 0 {
			time.Sleep(rand.N(pauseMax))
			for id := range uint16(window) {
				p.inFlight[id+1] = false
			}
			p.send(c, false)
		}
		ack, err := expect[packets.ControlPacket](c)
		if err != nil {
			return
		}
		id := ack.Details().MessageID
		if _, received := ack.(*packets.PubrecPacket); received {
			p.inFlight[id] = true
			c.writeAck(packets.Pubrel, id)
		} else if delete(p.inFlight, id); len(p.inFlight) == 0 {
			p.completed.Add(window)
		}
	}
}

// ledger checks that each publisher's numbers first arrive in order, and without a gap. They may repeat
// only if either side has QoS 1.
type ledger struct {
	qos byte

	mu    sync.Mutex // protects the fields below
	next  map[string]int64
	fault error // the first one
}

func (l *ledger) add(topic string, payload []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch n, err := strconv.ParseInt(string(payload), 10, 64); {
	case err == nil && n == l.next[topic]:
		l.next[topic]++
	case err == nil && n < l.next[topic] && (l.qos == 1 || topic[len("load/")] == '1'):
	default:
		l.fault = cmp.Or(l.fault, fmt.Errorf("a reader at QoS %d got %q on %s, want %d", l.qos, payload, topic, l.next[topic]))
	}
}

// has fails the test after a fault, and returns an error until a topic's first messages have arrived.
func (l *ledger) has(t *testing.T, topic string, count int64) error {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	harness.Must(t, l.fault)
	return harness.Expect(l.next[topic] >= count, "a reader at QoS %d has %d of %d messages on %s", l.qos, l.next[topic], count, topic)
}

// subscriber is a persistent session for all publishers.
type subscriber struct {
	ledger
	id         string
	unreleased map[uint16]bool
}

// newSubscriber subscribes and disconnects.
func newSubscriber(t *testing.T, address, id string, qos byte) *subscriber {
	harness.Eventually(t, "the subscription", func() error {
		c, err := dial(address, login{id: id})
		if err != nil {
			return err
		}
		defer c.Close()
		return c.subscribe("load/#", qos)
	})
	return &subscriber{ledger{qos: qos, next: map[string]int64{}}, id, map[uint16]bool{}}
}

func (s *subscriber) serve(c *conn) {
	for {
		received, err := expect[packets.ControlPacket](c)
		if err != nil {
			return
		}
		switch p := received.(type) {
		case *packets.PubrelPacket:
			delete(s.unreleased, p.MessageID)
			c.writeAck(packets.Pubcomp, p.MessageID)
		case *packets.PublishPacket:
			if p.Qos == 1 || !s.unreleased[p.MessageID] {
				s.add(p.TopicName, p.Payload)
			}
			if p.Qos == 1 {
				c.writeAck(packets.Puback, p.MessageID)
			} else {
				s.unreleased[p.MessageID] = true
				c.writeAck(packets.Pubrec, p.MessageID)
			}
		}
	}
}

// awaitProgress waits until each publisher has completed a window that it began after the call.
func awaitProgress(t *testing.T, publishers ...*publisher) {
	t.Helper()
	var before []int64
	for _, p := range publishers {
		before = append(before, p.completed.Load())
	}
	for i, p := range publishers {
		harness.Promptly(t, 10*time.Millisecond, p.topic, func() error {
			return harness.Expect(p.completed.Load() >= before[i]+2*window, "its messages are not acknowledged")
		})
	}
}

// awaitAll waits until the subscriber has all messages that are acknowledged now.
func (s *subscriber) awaitAll(t *testing.T, publishers ...*publisher) {
	t.Helper()
	for _, p := range publishers {
		count := p.completed.Load()
		harness.Eventually(t, s.id, func() error { return s.has(t, p.topic, count) })
	}
}
