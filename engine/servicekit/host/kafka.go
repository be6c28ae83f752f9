package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/auth/policy"
)

// ClientID is the client.id of the services' Kafka clients, to which quotas can refer.
const ClientID = "cairn-http"

// NewKafka returns a client that starts at the given node, and reaches all brokers through dial.
// Its metadata names broker N as node-N:1. Unlike Lease.Kafka, it leaves the rights to dial.
func NewKafka(ctx context.Context, seed int32, dial func(context.Context, int32) (net.Conn, error), options ...kgo.Opt) (*kgo.Client, error) {
	const fetchBytes = 1 << 20
	dialer := func(ctx context.Context, _, address string) (net.Conn, error) {
		node, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimPrefix(address, "node-"), ":1"), 10, 32)
		if err != nil {
			return nil, fmt.Errorf("%q is not a broker of this cluster", address)
		}
		return dial(ctx, int32(node))
	}
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(fmt.Sprintf("node-%d:1", seed)), kgo.Dialer(dialer), kgo.WithContext(ctx), kgo.DisableClientMetrics(),
		kgo.FetchMaxBytes(fetchBytes), kgo.FetchMaxPartitionBytes(fetchBytes), kgo.DisableFetchSessions(),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}, options...)...)
	if err != nil {
		return nil, fmt.Errorf("create a Kafka client: %w", err)
	}
	return client, nil
}

// Kafka returns a new client that acts as the lease's principal. The options override the defaults,
// which favor little memory and quick failures. End closes the client.
//
// Connections to this node's broker stay in the process, and connections to other brokers use the
// link between nodes.
func (l *Lease) Kafka(options ...kgo.Opt) (*kgo.Client, error) {
	client, err := NewKafka(l.ctx, l.host.cfg.NodeID, l.dialKafka, append([]kgo.Opt{
		kgo.ClientID(ClientID), kgo.MaxConcurrentFetches(1),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.RetryTimeout(5 * time.Second),
		kgo.RetryBackoffFn(func(tries int) time.Duration {
			return min(time.Duration(tries)*50*time.Millisecond, 500*time.Millisecond)
		}),
	}, options...)...)
	if err == nil {
		err = l.onEnd(client.Close)
	}
	if err != nil {
		return nil, err
	}
	return client, nil
}

// OwnerKafka returns a new client with full access, regardless of the lease's principal.
// End closes it.
func (l *Lease) OwnerKafka() (*kgo.Client, error) {
	owner, err := l.host.Begin(l.ctx, Request{Principal: policy.Principal{Owner: true}, Protocol: Kafka})
	if err == nil {
		err = l.onEnd(owner.End)
	}
	if err != nil {
		return nil, err
	}
	return owner.Kafka()
}

func (l *Lease) dialKafka(ctx context.Context, node int32) (net.Conn, error) {
	h := l.host
	switch {
	case l.request.Protocol != Kafka:
		return nil, errors.New("this lease is not for Kafka")
	case l.ctx.Err() != nil:
		return nil, context.Cause(l.ctx)
	case node != h.cfg.NodeID:
		return l.forward(ctx, node)
	}
	near, far := net.Pipe()
	go h.deps.Kafka.ServeAs(far, &l.request.Principal)
	return near, nil
}

// AsOwner calls f with a client that has full access, and closes the client afterwards. It takes a
// slot like a request.
func (h *Host) AsOwner(ctx context.Context, f func(*kgo.Client) error, options ...kgo.Opt) error {
	lease, err := h.Begin(ctx, Request{Principal: policy.Principal{Owner: true}, Protocol: Kafka})
	if err != nil {
		return err
	}
	defer lease.End()
	client, err := lease.Kafka(options...)
	if err != nil {
		return err
	}
	return f(client)
}
