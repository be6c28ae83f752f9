package mqttload

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// FanIn is a load of publishers that send to one persistent subscriber at QoS 1, as fast as the
// server acknowledges.
type FanIn struct {
	Publishers, InFlight int
	PayloadBytes         int // at least headerBytes
	Duration             time.Duration
}

// A payload begins with its publisher, its sequence number, and a byte that marks the last message.
const atSequence, atLast, headerBytes = 4, 8, 9

// Run returns the number of messages, and the time until the subscriber had all of them. It fails if
// a message is missing or out of order.
func (f FanIn) Run(address string) (messages int64, took time.Duration, _ error) {
	run := rand.Text()[:8]
	subscriber, err := Dial(address, Options{ID: run, Persistent: true, BufferBytes: 64 << 10})
	if err != nil {
		return 0, 0, err
	}
	defer subscriber.Close()
	if err := subscriber.Subscribe(run+"/+", 1); err != nil {
		return 0, 0, err
	}
	began := time.Now()
	err = Each(f.Publishers+1, f.Publishers+1, func(i int) (err error) {
		if i == f.Publishers {
			messages, err = f.receive(subscriber)
		} else if err = f.send(address, run, i, began.Add(f.Duration)); err != nil {
			subscriber.Close()
		}
		return err
	})
	return messages, time.Since(began), err
}

func (f FanIn) send(address, run string, publisher int, end time.Time) error {
	c, err := Dial(address, Options{ID: fmt.Sprint(run, publisher)})
	if err != nil {
		return err
	}
	defer c.Close()
	m := Message{Topic: fmt.Sprint(run, "/", publisher), Payload: make([]byte, f.PayloadBytes), QoS: 1}
	rand.Read(m.Payload[headerBytes:])
	binary.BigEndian.PutUint32(m.Payload, uint32(publisher))
	for sent, acknowledged := 0, 0; m.Payload[atLast] == 0 || acknowledged < sent; acknowledged++ {
		for ; m.Payload[atLast] == 0 && sent-acknowledged < f.InFlight; sent++ {
			if binary.BigEndian.PutUint32(m.Payload[atSequence:], uint32(sent)); time.Now().After(end) {
				m.Payload[atLast] = 1
			}
			c.Queue(m)
		}
		if err := c.AwaitAck(); err != nil {
			return fmt.Errorf("publisher %d, message %d: %w", publisher, acknowledged, err)
		}
	}
	return nil
}

func (f FanIn) receive(c *Client) (messages int64, _ error) {
	next := map[uint32]uint32{}
	for finished := 0; finished < f.Publishers; {
		payload, err := c.Receive()
		if err != nil || len(payload) != f.PayloadBytes {
			return 0, fmt.Errorf("subscriber, after %d messages: %w", messages, cmp.Or(err, fmt.Errorf("a payload has %d bytes", len(payload))))
		}
		switch publisher, sequence := binary.BigEndian.Uint32(payload), binary.BigEndian.Uint32(payload[atSequence:]); {
		case sequence > next[publisher]:
			return 0, fmt.Errorf("got message %d of publisher %d, want %d", sequence, publisher, next[publisher])
		case sequence == next[publisher]: // QoS 1 allows repeats
			next[publisher]++
			messages, finished = messages+1, finished+int(payload[atLast])
		}
	}
	return messages, c.flush()
}

// Each calls do for the numbers below n on several goroutines. It stops at the first error.
func Each(n, goroutines int, do func(i int) error) error {
	var group sync.WaitGroup
	var next atomic.Int64
	var first atomic.Pointer[error]
	for range goroutines {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && first.Load() == nil; i = int(next.Add(1)) - 1 {
				if err := do(i); err != nil {
					first.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	if group.Wait(); first.Load() != nil {
		return *first.Load()
	}
	return nil
}

// Subscribed returns a new client with one subscription.
func Subscribed(address string, o Options, filter string, qos byte) (*Client, error) {
	c, err := Dial(address, o)
	if err != nil {
		return nil, err
	}
	if err := c.Subscribe(filter, qos); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}
