// Package brokerconn is a minimal Kafka client for the brokers of this cluster. It has one connection
// to each broker and one request in flight, and reads every response into the caller's buffer, so that
// a long read leaves no garbage. It neither negotiates versions nor retries, and starts no goroutine.
package brokerconn

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/kafkaread"
)

// readVersions are the versions of package kafkaread's requests. Every release supports them, and
// Fetch names topics by ID.
var readVersions = map[kmsg.Key]int16{kmsg.Fetch: 13, kmsg.ListOffsets: 7}

// Client is not safe for concurrent use.
type Client struct {
	Dial     func(ctx context.Context, broker int32) (net.Conn, error)
	ClientID string
	// Timeout is how long a broker may take to respond, apart from throttling.
	Timeout          time.Duration
	ResponseBytesMax int
	// NoResponse, if not nil, replaces the error of a request that gets no response.
	NoResponse func(broker int32, err error) error

	conns   map[int32]*conn
	request []byte
}

type conn struct {
	net.Conn
	throttle time.Duration // that the last response announced
}

// Call sends a request, which must have a flexible version, and decodes the response into resp, which
// then refers to the buffer. After an error, the next call opens a new connection.
func (c *Client) Call(ctx context.Context, broker int32, req kmsg.Request, resp kmsg.Response, buffer *[]byte) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	to, err := c.connect(ctx, broker)
	if err == nil {
		defer context.AfterFunc(ctx, func() { to.Conn.Close() })()
		if err = c.exchange(to, req, resp, buffer); err != nil {
			to.Conn.Close()
			delete(c.conns, broker)
		}
	}
	if err != nil && c.NoResponse != nil {
		return c.NoResponse(broker, err)
	}
	return err
}

// Broker returns Call in the form that package kafkaread takes.
func (c *Client) Broker(id int32, buffer *[]byte) kmsg.Requestor {
	return kafkaread.RequestFunc(func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		req.SetVersion(readVersions[kmsg.Key(req.Key())])
		resp := req.ResponseKind()
		if err := c.Call(ctx, id, req, resp, buffer); err != nil {
			return nil, err
		}
		return resp, nil
	})
}

// Close closes all connections. The next call reconnects.
func (c *Client) Close() {
	for _, to := range c.conns {
		to.Conn.Close()
	}
	clear(c.conns)
}

func (c *Client) connect(ctx context.Context, broker int32) (*conn, error) {
	if c.conns == nil {
		c.conns = map[int32]*conn{}
	}
	if c.conns[broker] == nil {
		dialed, err := c.Dial(ctx, broker)
		if err != nil {
			return nil, err
		}
		c.conns[broker] = &conn{Conn: dialed}
	}
	return c.conns[broker], nil
}

func (c *Client) exchange(to *conn, req kmsg.Request, resp kmsg.Response, buffer *[]byte) error {
	if err := to.SetDeadline(time.Now().Add(c.Timeout + to.throttle)); err != nil {
		return err
	}
	c.request = kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.ClientID)).AppendRequest(c.request[:0], req, 0)
	if _, err := to.Write(c.request); err != nil {
		return err
	}
	var head [9]byte // the size, the correlation ID, and the number of tagged fields
	if _, err := io.ReadFull(to, head[:]); err != nil {
		return err
	}
	size := int64(binary.BigEndian.Uint32(head[:])) - 5
	if size < 0 || size > int64(c.ResponseBytesMax) || [5]byte(head[4:]) != [5]byte{} {
		return errors.New("the response has an invalid header")
	}
	if int64(cap(*buffer)) < size {
		*buffer = make([]byte, size+size/8)
	}
	body := (*buffer)[:size]
	if _, err := io.ReadFull(to, body); err != nil {
		return err
	}
	resp.SetVersion(req.GetVersion())
	err := resp.ReadFrom(body)
	if throttled, ok := resp.(kmsg.ThrottleResponse); ok {
		millis, _ := throttled.Throttle()
		to.throttle = time.Duration(max(millis, 0)) * time.Millisecond
	}
	return err
}
