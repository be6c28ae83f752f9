package shareserver

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// connectionsMax limits the idle connections to a broker, and the relay's requests in flight to
	// it.
	connectionsMax = 3
	// callTimeout exceeds the time after which a broker gives up on an append.
	callTimeout      = storeTimeout + time.Second
	responseBytesMax = 8 << 20
)

// brokers is a Kafka client for the brokers of this cluster, which reuses its connections.
type brokers struct {
	dial func(broker int32) (net.Conn, error)
	mu   sync.Mutex // protects idle
	idle map[int32][]net.Conn
}

// call sends a request of a flexible version, and decodes the response. If the broker has closed a
// reused connection, call sends the request again.
func (b *brokers) call(ctx context.Context, broker int32, req kmsg.Request, resp kmsg.Response) error {
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("cairn-share")).AppendRequest(nil, req, 0)
	resp.SetVersion(req.GetVersion())
	for ctx.Err() == nil {
		c, reused, err := b.connect(broker)
		if err != nil {
			return fmt.Errorf("connect to node %d: %w", broker, err)
		}
		stop := context.AfterFunc(ctx, func() { c.Close() })
		if err = exchange(c, frame, resp); stop() && err == nil {
			b.keep(broker, c)
			return nil
		}
		c.Close()
		b.closeIdle(broker)
		if err != nil && (!reused || errors.Is(err, os.ErrDeadlineExceeded)) {
			return fmt.Errorf("send a request to node %d: %w", broker, err)
		}
	}
	return ctx.Err()
}

func exchange(c net.Conn, frame []byte, resp kmsg.Response) error {
	const headerBytes = 5 // the correlation id, and no tagged fields
	_ = c.SetDeadline(time.Now().Add(callTimeout))
	if _, err := c.Write(frame); err != nil {
		return err
	}
	var prefix [4]byte
	if _, err := io.ReadFull(c, prefix[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(prefix[:])
	if n < headerBytes || n > responseBytesMax {
		return fmt.Errorf("the response has the invalid length %d", n)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(c, body); err != nil {
		return err
	}
	return resp.ReadFrom(body[headerBytes:])
}

func (b *brokers) connect(broker int32) (c net.Conn, reused bool, err error) {
	b.mu.Lock()
	if idle := b.idle[broker]; len(idle) > 0 {
		c, b.idle[broker] = idle[len(idle)-1], idle[:len(idle)-1]
	}
	b.mu.Unlock()
	if c != nil {
		return c, true, nil
	}
	c, err = b.dial(broker)
	return c, false, err
}

func (b *brokers) keep(broker int32, c net.Conn) {
	b.mu.Lock()
	if b.idle == nil {
		b.idle = map[int32][]net.Conn{}
	}
	kept := len(b.idle[broker]) < connectionsMax
	if kept {
		b.idle[broker] = append(b.idle[broker], c)
	}
	b.mu.Unlock()
	if !kept {
		c.Close()
	}
}

func (b *brokers) closeIdle(broker int32) {
	b.mu.Lock()
	idle := b.idle[broker]
	delete(b.idle, broker)
	b.mu.Unlock()
	for _, c := range idle {
		c.Close()
	}
}

// close closes all connections, once no call is running.
func (b *brokers) close() {
	for _, broker := range slices.Sorted(maps.Keys(b.idle)) {
		b.closeIdle(broker)
	}
}
