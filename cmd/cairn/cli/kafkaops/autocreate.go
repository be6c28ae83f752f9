package kafkaops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/backoff"
	"cairn/engine/kafka/kafkaadmin"
)

// topicCreationTimeout is how long produce waits for the automatic creation of its topic.
const topicCreationTimeout = 30 * time.Second

// AwaitTopic requests the automatic creation of a missing topic, and waits until the topic exists.
// The Kafka client alone gives up after one second, and a sync on slow flash can take longer.
//
// AwaitTopic returns true if the topic was missing and now exists. It reports no error, because the
// Kafka client then gets the same error for the first record.
func AwaitTopic(ctx context.Context, client *kgo.Client, topic string) (created bool) {
	ctx, cancel := context.WithTimeout(ctx, topicCreationTimeout)
	defer cancel()
	lookUp := func(create bool) error {
		_, err := kafkaadmin.DescribeTopic(ctx, client, topic, create)
		return err
	}
	missing := func(err error) bool { return errors.Is(err, kerr.UnknownTopicOrPartition) }
	if !missing(lookUp(false)) {
		return false
	}
	err := lookUp(true)
	if missing(err) && (AutoCreationDisabled(ctx, client) || Restoring(ctx, client)) {
		return false
	}
	for pause := 10 * time.Millisecond; missing(err); pause = min(2*pause, RetryPause) {
		if !backoff.Sleep(ctx, pause) {
			return false
		}
		err = lookUp(true)
	}
	return err == nil || errors.Is(err, kerr.LeaderNotAvailable)
}

// CountPartitions returns the number of a topic's partitions. Unlike package kadm, it does not create
// a missing topic even if the client allows automatic creation.
func CountPartitions(ctx context.Context, client *kgo.Client, topic string) (int32, error) {
	t, err := kafkaadmin.DescribeTopic(ctx, client, topic, false)
	if err != nil {
		return 0, fmt.Errorf("describe topic %s: %w", topic, err)
	}
	return int32(len(t.Partitions)), nil
}

// AutoCreationDisabled reports whether the first online broker has auto.create.topics.enable set to
// false. It returns false if the user is not authorized to read the setting.
func AutoCreationDisabled(ctx context.Context, client *kgo.Client) bool {
	id, err := OnlineBroker(ctx, client, nil)
	if err != nil {
		return false
	}
	list, _ := DescribeSettings(ctx, client, kmsg.ConfigResourceTypeBroker, id)
	return slices.ContainsFunc(list, func(s kafkaadmin.Setting) bool {
		return s.Name == "auto.create.topics.enable" && s.Value != nil && *s.Value == "false"
	})
}
