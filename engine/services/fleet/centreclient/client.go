// Package centreclient is a site's Kafka client for its centre. It writes reports and replies, and
// reads orders and blobs. While the connection lasts, a report and a check for orders cost one request
// each. All that it reads is untrusted.
//
// It starts no goroutine, and must not interpret an order.
package centreclient

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/base/backoff"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/remotekafka"
	"cairn/engine/servicekit/traffic"
)

const (
	responseBytesMax = order.BytesMax + 64<<10
	// replyBytesPerSecond leaves a part of the site's quota to its reports.
	replyBytesPerSecond = 7 << 10
)

// Client connects at its first request. It is not safe for concurrent use.
type Client struct {
	remote    outbound.Remote
	meter     traffic.Meter
	kafka     *kafkaclient.Client // nil unless the last request has reached the centre
	topics    map[string]*kafkaclient.Topic
	inbox     inbox
	clusterID string
}

// New returns a client for the settings of a link. It adds its traffic to bytes.
func New(remote outbound.Remote, bytes *atomic.Int64) *Client {
	return &Client{remote: remote, meter: traffic.Meter{Bytes: bytes, Connections: new(atomic.Int64)}}
}

// Close closes the connection. A later request opens another.
func (c *Client) Close() {
	if c.kafka != nil {
		c.kafka.Close()
		c.kafka = nil
	}
}

// ClusterID returns the centre's cluster ID on the latest connection, or "" before the first.
func (c *Client) ClusterID() string { return c.clusterID }

// Report writes a report.
func (c *Client) Report(ctx context.Context, report []byte) error {
	err := c.produce(ctx, fleet.TopicPrefix+c.site(), nil, report)
	if errors.Is(err, kerr.SaslAuthenticationFailed) { // after a failed Probe, this advice would lock the site out
		return fmt.Errorf("%w (`cairn fleet add %s --renew` at the centre issues a new password)", err, c.site())
	}
	return err
}

// Reply writes the parts of a reply.
func (c *Client) Reply(ctx context.Context, parts []order.Part) error {
	var pause time.Duration
	for _, p := range parts {
		backoff.Sleep(ctx, pause)
		began := time.Now()
		if err := c.produce(ctx, order.ReplyPrefix+c.site(), p.Key, p.Value); err != nil {
			return err
		}
		pause = time.Duration(len(p.Value))*time.Second/replyBytesPerSecond - time.Since(began)
	}
	return nil
}

// Probe logs in at the leaders of the site's topics, and checks that it may read orders, if it accepts
// any. It writes nothing, because a follower's report would look like that of a second cluster.
func (c *Client) Probe(ctx context.Context) error {
	err := c.with(ctx, fleet.TopicPrefix+c.site(), func(t *kafkaclient.Topic) error {
		_, err := c.lookUp(ctx, t, kafkaclient.Latest)
		return err
	})
	if err != nil || !c.remote.Config.Has(order.KeysSetting) {
		return err
	}
	return c.with(ctx, order.TopicPrefix+c.site(), func(t *kafkaclient.Topic) error {
		end, err := c.lookUp(ctx, t, kafkaclient.Latest)
		if err == nil {
			_, _, err = c.fetch(ctx, t, end.Offset, 1, func(record) error { return nil })
		}
		return err
	})
}

func (c *Client) site() string { return c.remote.Config.String("site") }

// with calls f with a topic's metadata. Its error has advice, and no secret.
func (c *Client) with(ctx context.Context, topic string, f func(*kafkaclient.Topic) error) error {
	reused := c.kafka != nil && c.topics[topic] != nil
	err := c.attempt(ctx, topic, f)
	if err != nil && reused { // a NAT has dropped the connection, or the leader has moved
		err = c.attempt(ctx, topic, f)
	}
	switch {
	case err == nil:
		return nil
	case kafkaclient.Is(err, kerr.UnknownTopicOrPartition, kerr.TopicAuthorizationFailed):
		err = fmt.Errorf("topic %s: %w (check that `cairn fleet status` at the centre lists %s, and that the login is this site's)", topic, err, c.site())
	}
	return redacted{c.remote.Config.Redact(err.Error()), err}
}

type redacted struct {
	text  string
	cause error
}

func (e redacted) Error() string { return e.text }
func (e redacted) Unwrap() error { return e.cause }

func (c *Client) attempt(ctx context.Context, topic string, f func(*kafkaclient.Topic) error) error {
	t, err := c.describe(ctx, topic)
	if err == nil {
		err = f(t)
	}
	if err == nil {
		return nil
	}
	delete(c.topics, topic)
	// A broker that refuses the orders must not make each report cost a login.
	if _, refused := errors.AsType[*kerr.Error](err); !refused || topic != order.TopicPrefix+c.site() {
		c.Close()
	}
	return err
}

func (c *Client) describe(ctx context.Context, topic string) (_ *kafkaclient.Topic, err error) {
	if c.kafka == nil {
		c.topics = map[string]*kafkaclient.Topic{}
		if c.kafka, err = remotekafka.Client(c.remote, &c.meter, kafkaclient.Config{ClientID: "cairn-fleet", ResponseBytesMax: responseBytesMax}); err != nil {
			return nil, err
		}
	}
	if c.topics[topic] == nil {
		topics, err := c.kafka.Metadata(ctx, []string{topic})
		if err != nil {
			return nil, err
		}
		c.topics[topic], c.clusterID = topics[topic], c.kafka.Cluster()
	}
	return c.topics[topic], c.topics[topic].Err
}

func (c *Client) produce(ctx context.Context, topic string, key, value []byte) error {
	builder := batch.NewBuilder(batch.NewOptions())
	builder.Append(max(c.remote.Clock.Now().UnixMilli(), 0), key, value)
	data, err := builder.Build(nil)
	if err != nil {
		return err
	}
	return c.with(ctx, topic, func(t *kafkaclient.Topic) error {
		return c.kafka.Produce(ctx, t.LeaderOf(0).Broker, []kafkaclient.Batch{{Partition: kafkaclient.Partition{Topic: topic}, Data: data}}, true)[0].Err
	})
}
