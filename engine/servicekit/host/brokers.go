package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/control/brokerconn"
	"cairn/engine/kafka/kafkaread"
)

const (
	// directTimeout is how long a broker may take to respond. It exceeds a Produce
	// request's own timeout.
	directTimeout = 20 * time.Second
	// directResponseBytesMax is the limit of a kgo.Client.
	directResponseBytesMax = 100 << 20
)

// directVersions are the requests that Brokers can send without a kgo.Client, in versions that the
// previous release supports too.
var directVersions = map[kmsg.Key]int16{kmsg.Metadata: 13, kmsg.Produce: 13, kmsg.InitProducerID: 4}

// Brokers sends requests as the principal of a lease. It is safe for concurrent use.
//
// Creating a kgo.Client and negotiating versions costs more than storing a record. So Brokers uses
// one plain connection to each broker. It creates a client only for other kinds of requests, for
// concurrent requests to one broker, and for all requests after a failure.
type Brokers struct {
	lease  *Lease
	client func() (*kgo.Client, error)

	mu sync.Mutex // protects the fields below; nothing is called while it is held
	// conns has nil for a broker whose connection is in use.
	conns  map[int32]*brokerconn.Client
	failed bool
}

// Brokers returns a cheaper alternative to Kafka for a few requests. It produces with acks=all. End
// closes its connections.
func (l *Lease) Brokers() *Brokers {
	client := sync.OnceValues(func() (*kgo.Client, error) {
		// The client overrides the acks of a Produce request with its own.
		client, err := l.Kafka(kgo.RequiredAcks(kgo.AllISRAcks()))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", kgo.ErrClientClosed, err)
		}
		return client, nil
	})
	return &Brokers{lease: l, client: client, conns: map[int32]*brokerconn.Client{}}
}

// Request sends a request that any broker can serve, and that may be repeated.
func (b *Brokers) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if resp, sent, err := b.sendDirectly(ctx, b.lease.host.cfg.NodeID, req); sent && err == nil {
		return resp, nil
	}
	client, err := b.client()
	if err != nil {
		return nil, err
	}
	return client.Request(ctx, req)
}

// Broker returns a requestor for one broker. It does not retry.
func (b *Brokers) Broker(id int32) kmsg.Requestor {
	return kafkaread.RequestFunc(func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		if resp, sent, err := b.sendDirectly(ctx, id, req); sent {
			return resp, err
		}
		client, err := b.client()
		if err != nil {
			return nil, err
		}
		return client.Broker(int(id)).Request(ctx, req)
	})
}

// sendDirectly does not send a request that needs the client.
func (b *Brokers) sendDirectly(ctx context.Context, id int32, req kmsg.Request) (_ kmsg.Response, sent bool, _ error) {
	version, known := directVersions[kmsg.Key(req.Key())]
	if !known {
		return nil, false, nil
	}
	conn := b.take(id)
	if conn == nil {
		return nil, false, nil
	}
	req.SetVersion(version)
	resp := req.ResponseKind()
	err := conn.Call(ctx, id, req, resp, new([]byte))
	b.release(id, conn, err)
	if err != nil {
		// The cause is not wrapped, so that the caller retries, and the client classifies the failure.
		return nil, true, errors.New(err.Error())
	}
	return resp, true, nil
}

// take returns the connection to a broker, or nil if it is in use or any connection has failed.
func (b *Brokers) take(id int32) *brokerconn.Client {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failed {
		return nil
	}
	conn, exists := b.conns[id]
	if !exists {
		conn = &brokerconn.Client{Dial: b.dial, ClientID: ClientID, Timeout: directTimeout, ResponseBytesMax: directResponseBytesMax}
	}
	b.conns[id] = nil
	return conn
}

func (b *Brokers) release(id int32, conn *brokerconn.Client, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.conns[id] = conn
	b.failed = b.failed || err != nil
}

// dial returns a connection that is closed when the lease ends or is revoked.
func (b *Brokers) dial(ctx context.Context, id int32) (net.Conn, error) {
	conn, err := b.lease.dialKafka(ctx, id)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(b.lease.ctx, func() { conn.Close() })
	return conn, nil
}
