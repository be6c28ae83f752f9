package kafkaops

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicCreationTimeout is how long produce waits for the automatic creation of its topic.
const topicCreationTimeout = 30 * time.Second

// AwaitTopic requests the automatic creation of a missing topic, and waits until the topic exists.
// The Kafka client alone gives up after one second, and a sync on slow flash can take longer.
//
// AwaitTopic reports no error, because the Kafka client then gets the same error for the first
// record.
func AwaitTopic(ctx context.Context, client *kgo.Client, topic string) {
	ctx, cancel := context.WithTimeout(ctx, topicCreationTimeout)
	defer cancel()
	missing := func() bool {
		request := kmsg.NewPtrMetadataRequest()
		request.Topics, request.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &topic}}, true
		response, err := request.RequestWith(ctx, client)
		return err == nil && len(response.Topics) == 1 && response.Topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code
	}
	if !missing() || AutoCreationDisabled(ctx, client) {
		return
	}
	for pause := 10 * time.Millisecond; missing(); pause = min(2*pause, RetryPause) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// AutoCreationDisabled reports whether the first online broker has auto.create.topics.enable set to
// false. It returns false if the user is not authorized to read the setting.
func AutoCreationDisabled(ctx context.Context, client *kgo.Client) bool {
	id, err := OnlineBroker(ctx, client, nil)
	if err != nil {
		return false
	}
	list, _ := DescribeSettings(ctx, client, kmsg.ConfigResourceTypeBroker, id)
	return slices.ContainsFunc(list, func(s DescribedSetting) bool {
		return s.Name == "auto.create.topics.enable" && s.Value != nil && *s.Value == "false"
	})
}
