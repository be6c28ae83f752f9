package mqttconnect

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/kafkaadmin"
)

const (
	topicBytesSetting = "max.message.bytes"
	// largeTopicBytes leaves room for the record of the server's largest packet.
	largeTopicBytes = 8 << 20
)

// makeRoom implements delivery.Config.MakeRoom. The server has acknowledged the message, so its
// topic must take it, unless a user has chosen the limit. A topic keeps Kafka's default until it
// needs more, because uplinks copy the limit, and not every target allows a higher one.
func (r *recorder) makeRoom(ctx context.Context) (raised bool, _ error) {
	client, err := r.env.Kafka()
	if err != nil {
		return false, err
	}
	defer client.Close()
	limit, err := kafkaadmin.Only(kafkaadmin.DescribeSettings(ctx, client, kmsg.ConfigResourceTypeTopic, r.topic, false, topicBytesSetting))
	if err != nil {
		return false, fmt.Errorf("read %s: %w", topicBytesSetting, err)
	}
	large := strconv.Itoa(largeTopicBytes)
	if limit.Source != kmsg.ConfigSourceDefaultConfig {
		return limit.Value != nil && *limit.Value == large, nil
	}
	if err := kafkaadmin.AlterSettings(ctx, client, kmsg.ConfigResourceTypeTopic, r.topic, map[string]*string{topicBytesSetting: &large}, false); err != nil {
		return false, fmt.Errorf("raise %s: %w", topicBytesSetting, err)
	}
	r.env.Log.Info("raised the topic's "+topicBytesSetting+" for a large MQTT message", "topic", r.topic, "bytes", largeTopicBytes)
	return true, nil
}
