package host

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/internal/auth/policy"
)

// ClientID is the client.id of the services' Kafka clients, to which quotas can refer.
const ClientID = "cairn-http"

// Kafka returns a new client that acts as the lease's principal. The options override the defaults,
// which favor little memory and quick failures. End closes the client.
//
// The client's metadata names broker N as node-N:1. Connections to this node's broker stay in the
// process, and connections to other brokers use the link between nodes.
func (l *Lease) Kafka(options ...kgo.Opt) (*kgo.Client, error) {
	const fetchBytes = 1 << 20
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(fmt.Sprintf("node-%d:1", l.host.cfg.NodeID)), kgo.Dialer(l.dialKafka), kgo.WithContext(l.ctx),
		kgo.ClientID(ClientID), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.RetryTimeout(5 * time.Second),
		kgo.RetryBackoffFn(func(tries int) time.Duration {
			return min(time.Duration(tries)*50*time.Millisecond, 500*time.Millisecond)
		}),
		kgo.FetchMaxBytes(fetchBytes), kgo.FetchMaxPartitionBytes(fetchBytes), kgo.MaxConcurrentFetches(1), kgo.DisableFetchSessions(),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}, options...)...)
	if err != nil {
		return nil, fmt.Errorf("create a Kafka client: %w", err)
	}
	if err := l.onEnd(client.Close); err != nil {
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

func (l *Lease) dialKafka(ctx context.Context, _, address string) (net.Conn, error) {
	h := l.host
	node, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimPrefix(address, "node-"), ":1"), 10, 32)
	switch {
	case err != nil || l.request.Protocol != Kafka:
		return nil, fmt.Errorf("%q is not the address of a broker for this lease", address)
	case l.ctx.Err() != nil:
		return nil, context.Cause(l.ctx)
	case int32(node) != h.cfg.NodeID:
		return l.forward(ctx, int32(node))
	}
	near, far := net.Pipe()
	go h.deps.Kafka.ServeAs(far, &l.request.Principal)
	return near, nil
}
