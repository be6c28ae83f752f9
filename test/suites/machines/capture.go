package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// capture looks at all packets of this network namespace, to which every machine is connected.
type capture struct {
	fd      int
	done    chan struct{}
	secrets map[string][]byte // what must not be seen between nodes, and on no port in the clear, by name
	seen    map[string]int    // packets between nodes with it
	control map[string]int    // and packets to clients
	tails   map[[12]byte][]byte
	packets int
}

const (
	everything = 0x0003 // ETH_P_ALL
	peerPort   = 9601
)

func startCapture(secrets map[string][]byte) (*capture, error) {
	fd, err := syscall.Socket(syscall.AF_PACKET, syscall.SOCK_RAW, int(everything<<8))
	if err != nil {
		return nil, fmt.Errorf("capture packets: %w", err)
	}
	c := &capture{fd: fd, done: make(chan struct{}), secrets: secrets, seen: map[string]int{}, control: map[string]int{}, tails: map[[12]byte][]byte{}}
	if err := errors.Join(
		syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_RCVBUF, 64<<20),
		syscall.SetsockoptTimeval(fd, syscall.SOL_SOCKET, syscall.SO_RCVTIMEO, &syscall.Timeval{Usec: 100_000}),
	); err != nil {
		return nil, err
	}
	return c, nil
}

// run looks at packets until ctx ends.
func (c *capture) run(ctx context.Context) {
	defer close(c.done)
	b := make([]byte, 128<<10)
	for ctx.Err() == nil {
		n, _, err := syscall.Recvfrom(c.fd, b, 0)
		if err != nil || n < 14 || binary.BigEndian.Uint16(b[12:]) != 0x0800 {
			continue // nothing, or no IPv4
		}
		c.look(b[14:n])
	}
	_ = syscall.Close(c.fd)
}

// look takes an IPv4 packet. What is cut by the end of one goes on in the next of its connection.
func (c *capture) look(b []byte) {
	if len(b) < 20 || b[9] != 6 || len(b) < int(b[0]&15)*4+20 {
		return
	}
	tcp := b[int(b[0]&15)*4:]
	from, to := binary.BigEndian.Uint16(tcp), binary.BigEndian.Uint16(tcp[2:])
	data := tcp[min(int(tcp[12]>>4)*4, len(tcp)):]
	if len(data) == 0 {
		return
	}
	c.packets++
	var flow [12]byte
	copy(flow[:], b[12:20])
	copy(flow[8:], tcp[:4])
	whole := append(c.tails[flow], data...)
	for name, secret := range c.secrets {
		if bytes.Contains(whole, secret) {
			if from == peerPort || to == peerPort {
				c.seen[name]++
			} else {
				c.control[name]++
			}
		}
	}
	c.tails[flow] = bytes.Clone(whole[max(len(whole)-64, 0):])
}

// wait returns when the last packet was looked at.
func (c *capture) wait() { <-c.done }

// hidden watches what the machines say to each other while one joins and clients write, and looks
// for the secret in all places where it could lie open.
func (s *suite) hidden(ctx context.Context, dir string) (err error) {
	l, err := newSite(s.cairn, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.end()) }()
	secrets, err := l.secrets()
	if err != nil {
		return err
	}
	const record = "a record that only clients may read"
	secrets["a record"] = []byte(record)
	c, err := startCapture(secrets)
	if err != nil {
		return err
	}
	watching, end := context.WithCancel(ctx)
	go c.run(watching)
	defer end()
	ctx, cancel := context.WithTimeout(ctx, 20*time.Minute)
	defer cancel()
	if err := l.begin(ctx, 3); err != nil {
		return err
	}
	m, err := l.add(0, "--secret-file", l.secret)
	if err == nil {
		err = m.on()
	}
	if err == nil {
		_, err = member(ctx, m)
	}
	if err != nil {
		return err
	}
	watch := 20 * time.Second
	if s.long {
		watch = 10 * time.Minute
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(m.address()+":9092"), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer client.Close()
	for until := time.Now().Add(watch); time.Now().Before(until); pause(ctx, 20*time.Millisecond) {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "watched", Value: []byte(record)}).FirstErr(); err != nil {
			return fmt.Errorf("produce: %w", err)
		}
	}
	end()
	c.wait()
	if len(c.seen) > 0 || c.control["a record"] == 0 || len(c.control) > 1 {
		return fmt.Errorf("of %d packets, these between nodes can be read: %v; and these of clients: %v", c.packets, c.seen, c.control)
	}
	fmt.Printf("ok     %d packets: nothing between nodes can be read; %d packets of clients have the record\n", c.packets, c.control["a record"])
	delete(secrets, "a record")
	return l.leaks(ctx, secrets)
}
