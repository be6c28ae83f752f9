package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/internal/kafkaops"
)

// explainRefusal adds the likely reason why a broker rejected record r. The client exposes only the
// error code, not the broker's message.
func explainRefusal(ctx context.Context, client *kgo.Client, r *kgo.Record, err error) error {
	if errors.Is(err, kerr.PolicyViolation) {
		return fmt.Errorf("%w In a topic with cairn.append=conditional, each record needs a key, a unique header cairn-id, "+
			"and a header cairn-after with the cairn-id of the key's last record (empty for a new key): see `cairn get TOPIC KEY --json`", err)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if errors.Is(err, kerr.UnknownTopicOrPartition) && kafkaops.AutoCreationDisabled(ctx, client) {
		return fmt.Errorf("%w The broker setting auto.create.topics.enable is false: run `cairn topic create` first", err)
	}
	if r == nil || len(r.Key) > 0 || !errors.Is(err, kerr.InvalidRecord) {
		return err
	}
	configs, askErr := kadm.NewClient(client).DescribeTopicConfigs(ctx, r.Topic)
	if askErr != nil {
		return err
	}
	topic, _ := configs.On(r.Topic, nil)
	for _, c := range topic.Configs {
		if c.Key == "cleanup.policy" && strings.Contains(c.MaybeValue(), "compact") {
			return fmt.Errorf("%w A record has no key, but a topic with cleanup.policy=%s requires keys: "+
				"use --key, or write records as KEY:VALUE and use --key-separator :", err, c.MaybeValue())
		}
	}
	return err
}
