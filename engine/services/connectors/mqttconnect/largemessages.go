package mqttconnect

import (
	"context"

	"cairn/engine/kafka/kafkaadmin"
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
	raised, err = kafkaadmin.RaiseBatchLimit(ctx, client, r.topic)
	if raised {
		r.env.Log.Info("raised the topic's max.message.bytes for a large MQTT message", "topic", r.topic, "bytes", kafkaadmin.RaisedBatchBytes)
	}
	return raised, err
}
