package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

// centre changes what a site has in the central cluster. A site exists if its topic does, so the
// topic is both created and deleted last: an interrupted command can then be repeated.
type centre struct {
	*kadm.Client
	kafka *kgo.Client
}

// createTopic only checks the request if validateOnly is set.
func (c centre) createTopic(ctx context.Context, site string, validateOnly bool) error {
	return failed("create its topic", kafkaops.Named(negotiateTopic(ctx, c.kafka, fleet.TopicPrefix+site, fleet.TopicSettings(), validateOnly)))
}

// ensureTopic needs the right to create a topic only if that is missing.
func (c centre) ensureTopic(ctx context.Context, name string, settings map[string]string) error {
	if c.describe(ctx, name) == nil {
		return nil
	}
	err := negotiateTopic(ctx, c.kafka, name, settings, false)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return failed("create topic "+name, kafkaops.Named(err))
}

func (c centre) exists(ctx context.Context, topic string) (bool, error) {
	topics, err := c.ListTopics(ctx, topic)
	return topics.Has(topic), failed("look up its topic", err)
}

// deleteTopics accepts an owner whose rights cover only the topics of reports.
func (c centre) deleteTopics(ctx context.Context, site string) error {
	for _, prefix := range []string{order.TopicPrefix, order.ReplyPrefix, fleet.TopicPrefix} {
		r, err := c.DeleteTopic(ctx, prefix+site)
		hidden := prefix != fleet.TopicPrefix && errors.Is(err, kerr.TopicAuthorizationFailed)
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) && !hidden {
			return failed("delete its topic", kafkaops.Explained(err, r.ErrMessage))
		}
	}
	return nil
}

// failed wraps an error that is not nil.
func failed(step string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", step, err)
}
