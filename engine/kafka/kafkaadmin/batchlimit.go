package kafkaadmin

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// BatchLimitSetting is the topic setting that limits the size of a batch.
	BatchLimitSetting = "max.message.bytes"
	// RaisedBatchBytes is the only limit that cairn gives to an existing topic by itself, so a site file
	// can tell it from a user's change. It has room for the MQTT server's largest packet, and is the most
	// that Confluent Cloud's shared clusters allow.
	RaisedBatchBytes = 8 << 20
)

// RaiseBatchLimit sets a topic's limit to RaisedBatchBytes, unless a user has chosen the limit on the
// topic or on the brokers. It reports whether the topic has the raised limit now.
func RaiseBatchLimit(ctx context.Context, client kmsg.Requestor, topic string) (raised bool, _ error) {
	limit, err := Only(DescribeSettings(ctx, client, kmsg.ConfigResourceTypeTopic, topic, false, BatchLimitSetting))
	if err != nil {
		return false, fmt.Errorf("read %s: %w", BatchLimitSetting, err)
	}
	large := strconv.Itoa(RaisedBatchBytes)
	if limit.Source != kmsg.ConfigSourceDefaultConfig {
		return valueOf(limit.Value) == large, nil
	}
	if err := AlterSettings(ctx, client, kmsg.ConfigResourceTypeTopic, topic, map[string]*string{BatchLimitSetting: &large}, false); err != nil {
		return false, fmt.Errorf("raise %s: %w", BatchLimitSetting, err)
	}
	return true, nil
}
