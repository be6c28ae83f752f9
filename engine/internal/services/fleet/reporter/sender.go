package reporter

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/api/fleet"
	"cairn/engine/broker/batch"
	"cairn/engine/internal/servicekit/kafkaclient"
	"cairn/engine/internal/servicekit/outbound"
	"cairn/engine/internal/servicekit/remotekafka"
	"cairn/engine/internal/servicekit/traffic"
)

// sender writes reports to the centre. While that works, a report costs one request.
type sender struct {
	remote outbound.Remote
	bytes  *atomic.Int64       // counts the traffic
	client *kafkaclient.Client // nil unless the last attempt has succeeded
	leader int32
}

func (s *sender) send(ctx context.Context, report []byte) error {
	reused := s.client != nil
	err := s.attempt(ctx, report)
	if err != nil && reused { // a NAT has dropped the connection, or the leader has moved
		err = s.attempt(ctx, report)
	}
	site := s.remote.Config.String("site")
	switch {
	case kafkaclient.Is(err, kerr.UnknownTopicOrPartition, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("%w (check that `cairn fleet status` at the centre lists %s, and that the login is this site's)", err, site)
	case kafkaclient.Is(err, kerr.SaslAuthenticationFailed):
		return fmt.Errorf("%w (`cairn fleet add %s --renew` at the centre issues a new password)", err, site)
	}
	return err
}

func (s *sender) attempt(ctx context.Context, report []byte) (err error) {
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	topic := fleet.TopicPrefix + s.remote.Config.String("site")
	if s.client == nil {
		if err := s.connect(ctx, topic); err != nil {
			return err
		}
	}
	builder := batch.NewBuilder(batch.NewOptions())
	builder.Append(max(s.remote.Clock.Now().UnixMilli(), 0), nil, report)
	data, err := builder.Build(nil)
	if err != nil {
		return err
	}
	return s.client.Produce(ctx, s.leader, []kafkaclient.Batch{{Partition: kafkaclient.Partition{Topic: topic}, Data: data}}, true)[0].Err
}

func (s *sender) connect(ctx context.Context, topic string) (err error) {
	meter := &traffic.Meter{Bytes: s.bytes, Connections: new(atomic.Int64)}
	if s.client, err = remotekafka.Client(s.remote, meter, kafkaclient.Config{ClientID: "cairn-fleet"}); err != nil {
		return err
	}
	topics, err := s.client.Metadata(ctx, []string{topic})
	if err != nil {
		return err
	}
	s.leader = topics[topic].LeaderOf(0).Broker
	return topics[topic].Err
}

func (s *sender) close() {
	if s.client != nil {
		s.client.Close()
		s.client = nil
	}
}
