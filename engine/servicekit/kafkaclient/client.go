// Package kafkaclient sends single requests to the brokers of a Kafka cluster, over a link that may
// be slow and metered. The messages and the SASL mechanisms are franz-go's. Its client is not used,
// because this package must:
//
//   - validate each response before it is decoded, since the other cluster is not trusted;
//   - time out on a lack of progress, not after a fixed time;
//   - share a connection among all kinds of requests, and open several to one broker;
//   - send nothing by itself, and never retry, so that the caller knows what may have arrived;
//   - write batches without copying them, and read them into a buffer that is reused.
//
// Requests run on the caller's goroutine. The package must not know what the records mean.
package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"cairn/engine/base/backoff"
)

const (
	// AnyBroker addresses a request that every broker can answer.
	AnyBroker = -2
	// idleMax is how long an unused connection stays open. Azure Event Hubs and many NAT devices drop
	// a connection silently after four minutes.
	idleMax = 3 * time.Minute
	// idleCountMax limits the unused connections, however many brokers a cluster names.
	idleCountMax = 64
	// failingMax limits Client.failing in the same way.
	failingMax = 64
	// stallDefault is how long a request may make no progress.
	stallDefault = 30 * time.Second
	// localResponseBytesMax is above the largest batch that a broker of this cluster accepts.
	localResponseBytesMax = 256 << 20
	messageBytesMax       = 300
)

// Errors that callers tell apart with errors.Is.
var (
	// ErrNotSent means that no connection could be opened, so the broker has not seen the request.
	ErrNotSent = errors.New("cannot connect")
	// ErrUnsupported means that the broker supports no usable version of the request.
	ErrUnsupported = errors.New("the broker does not support the request")
	// ErrStalled means that a request has made no progress for too long.
	ErrStalled = errors.New("the connection makes no progress")
	// ErrUnreadable means that a response is malformed or exceeds a limit.
	ErrUnreadable = errors.New("cannot read the response")
	// ErrOtherCluster means that a broker belongs to another cluster than the first one did.
	ErrOtherCluster = errors.New("the broker belongs to another cluster")
)

// Config describes how to reach a cluster.
type Config struct {
	// Seeds are the addresses at which the cluster is first contacted.
	Seeds []string
	// Dial opens a connection. If it implements Progress, that tells whether a request is stalled.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Secure, if not nil, performs a TLS handshake on a new connection.
	Secure func(ctx context.Context, c net.Conn, address string) (net.Conn, error)
	// SASL, if not nil, authenticates each connection.
	SASL     sasl.Mechanism
	ClientID string
	// ResponseBytesMax is the size of the largest fetch response that is read.
	ResponseBytesMax int
	// PinCluster makes each new connection check the broker's cluster ID, at the cost of a round trip.
	PinCluster bool
	// Stall is how long a request may make no progress. Zero means 30 s.
	Stall time.Duration
}

// Client is a pool of connections to one cluster. A request has a connection to itself, so the number
// of concurrent requests is the number of connections. It is safe for concurrent use.
type Client struct {
	cfg Config

	mu         sync.Mutex // protects the fields below; nothing blocks while it is held
	idle       []*conn
	brokers    map[int32]string
	controller int32
	cluster    string
	reached    string    // the address that answered last
	throttled  time.Time // no request is sent before this time (KIP-219)
	closed     bool
	// failing has the addresses at which the last request for AnyBroker has failed, oldest first. A
	// broker with a stalled disk still accepts connections and responds to fetches.
	failing []string
}

// New returns a client. It connects on the first request.
func New(cfg Config) *Client {
	if cfg.Stall == 0 {
		cfg.Stall = stallDefault
	}
	return &Client{cfg: cfg, controller: AnyBroker}
}

// Local returns a client that connects as the given client of this node's cluster does.
func Local(like *kgo.Client) *Client {
	dial, _ := like.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	seeds, _ := like.OptValue(kgo.SeedBrokers).([]string)
	id, _ := like.OptValue(kgo.ClientID).(string)
	return New(Config{
		Seeds: seeds, ClientID: id, ResponseBytesMax: localResponseBytesMax,
		Dial: func(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, "tcp", address) },
	})
}

// Close closes the unused connections, and the others when their requests end.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.closeIdle(func(*conn) bool { return true })
}

// Request sends a request to a broker that Metadata has named, or to AnyBroker, in the highest
// version that both sides support.
func Request[R kmsg.Response](ctx context.Context, c *Client, broker int32, req kmsg.Request) (R, error) {
	resp, err := c.do(ctx, broker, call{req: req})
	typed, _ := resp.(R)
	return typed, err
}

func (c *Client) do(ctx context.Context, broker int32, call call) (kmsg.Response, error) {
	cn, err := c.acquire(ctx, broker)
	if err != nil {
		return nil, err
	}
	resp, err := cn.exchange(ctx, call)
	failed := err != nil && !errors.Is(err, ErrUnsupported)
	if broker == AnyBroker && !errors.Is(ctx.Err(), context.Canceled) {
		c.setFailing(cn.address, failed)
	}
	if failed {
		cn.close()
		if ctx.Err() == nil && !errors.Is(err, ErrUnreadable) { // the other connections have probably been cut too
			c.closeIdle(func(other *conn) bool { return other.address == cn.address })
		}
		return nil, fmt.Errorf("%s request to %s: %w", kmsg.NameForKey(call.req.Key()), cn.address, err)
	}
	c.release(cn, resp)
	return resp, err
}

func (c *Client) setFailing(address string, failed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failing = slices.DeleteFunc(c.failing, func(other string) bool { return other == address })
	if failed {
		c.failing = append(c.failing[max(len(c.failing)+1-failingMax, 0):], address)
	}
}

func (c *Client) acquire(ctx context.Context, broker int32) (*conn, error) {
	c.mu.Lock()
	addresses, pause := c.addresses(broker), time.Until(c.throttled)
	c.mu.Unlock()
	if !backoff.Sleep(ctx, pause) {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, ctx.Err())
	}
	c.closeIdle((*conn).expired)
	if cn := c.takeIdle(addresses); cn != nil {
		return cn, nil
	}
	first := fmt.Errorf("%w: the partition has no leader (%w)", ErrNotSent, kerr.LeaderNotAvailable)
	for i, address := range addresses {
		cn, err := c.connect(ctx, address)
		if err == nil {
			return cn, nil
		}
		if broker == AnyBroker && !errors.Is(ctx.Err(), context.Canceled) {
			c.setFailing(address, true) // or it would displace the brokers that have failed long ago
		}
		if i == 0 {
			first = fmt.Errorf("%w to %s: %w", ErrNotSent, address, err)
		}
	}
	return nil, first
}

// addresses lists where a request for the broker may go, with the failing addresses last. The caller
// holds the mutex.
func (c *Client) addresses(broker int32) (list []string) {
	add := func(address string) {
		if address != "" && !slices.Contains(list, address) {
			list = append(list, address)
		}
	}
	if broker != AnyBroker {
		add(c.brokers[broker])
		return list
	}
	add(c.reached)
	for _, address := range c.cfg.Seeds {
		add(address)
	}
	byFailure := func(a, b string) int { return slices.Index(c.failing, a) - slices.Index(c.failing, b) }
	if others := slices.Collect(maps.Values(c.brokers)); len(others) > 0 {
		add(slices.MinFunc(others, byFailure)) // one at random: each attempt can take until a timeout
	}
	slices.SortStableFunc(list, byFailure)
	return list
}

func (c *Client) takeIdle(addresses []string) *conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, cn := range slices.Backward(c.idle) {
		if rank := slices.Index(addresses, cn.address); rank == 0 || rank > 0 && !slices.Contains(c.failing, cn.address) {
			c.idle = slices.Delete(c.idle, i, i+1)
			cn.reaper.Stop()
			return cn
		}
	}
	return nil
}

func (c *Client) release(cn *conn, resp kmsg.Response) {
	const throttleMax = 5 * time.Minute
	c.mu.Lock()
	if t, ok := resp.(kmsg.ThrottleResponse); ok {
		if ms, clientWaits := t.Throttle(); ms > 0 && clientWaits {
			c.throttled = time.Now().Add(min(time.Duration(ms)*time.Millisecond, throttleMax))
		}
	}
	closed := c.closed || len(c.idle) >= idleCountMax
	if !closed {
		c.idle, c.reached = append(c.idle, cn), cn.address
		cn.reaper = time.AfterFunc(idleMax, func() { c.closeIdle(func(other *conn) bool { return other == cn }) })
	}
	c.mu.Unlock()
	if closed {
		cn.close()
	}
}

func (c *Client) closeIdle(which func(*conn) bool) {
	var closing []*conn
	c.mu.Lock()
	c.idle = slices.DeleteFunc(c.idle, func(cn *conn) bool {
		if !which(cn) {
			return false
		}
		closing = append(closing, cn)
		return true
	})
	c.mu.Unlock()
	for _, cn := range closing {
		cn.reaper.Stop()
		cn.close()
	}
}

// Error returns the error for a code and an optional message of a broker, or nil. It wraps the
// code's *kerr.Error. The message is shortened and quoted, because it is not trusted.
func Error(code int16, message *string) error {
	err := kerr.TypedErrorForCode(code)
	switch {
	case err == nil:
		return nil
	case message == nil || *message == "":
		return err
	}
	return &brokerError{err, strings.Clone((*message)[:min(len(*message), messageBytesMax)])}
}

type brokerError struct {
	code    *kerr.Error
	message string
}

func (e *brokerError) Error() string { return fmt.Sprintf("%s: %q", e.code.Message, e.message) }
func (e *brokerError) Unwrap() error { return e.code }

// Is reports whether err wraps one of the given errors.
func Is(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// sleep reports whether the context has outlasted the pause.
