// Package localtopic creates and describes the topics that services write to. It starts no goroutine.
package localtopic

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/servicekit/backoff"
)

// Info describes a topic of this cluster.
type Info struct {
	// BatchBytesMax is the topic's max.message.bytes.
	BatchBytesMax int
	// Compacted means that the topic refuses records without a key.
	Compacted bool
}

// Ensure creates a topic of this cluster if it does not exist, and describes it. A new topic has
// the given settings, the default replication factor, and the given number of partitions, or the
// default number if that is -1.
func Ensure(ctx context.Context, client *kgo.Client, name string, partitions int32, settings map[string]string) (Info, error) {
	info, err := Describe(ctx, client, name)
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return info, err
	}
	if err := createTopic(ctx, client, name, partitions, settings); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return info, fmt.Errorf("create topic %s: %w", name, err)
	}
	for tries := 0; ; tries++ { // another broker may not know the topic yet
		info, err = Describe(ctx, client, name)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || tries == 8 || !backoff.Sleep(ctx, backoff.Delay(tries)) {
			return info, err
		}
	}
}

func createTopic(ctx context.Context, client *kgo.Client, name string, partitions int32, settings map[string]string) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}
	for key, value := range settings {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 {
		return errors.New("the response omits the topic")
	}
	return responseError(response.Topics[0].ErrorCode, response.Topics[0].ErrorMessage)
}

// Describe describes a topic of this cluster. The error wraps kerr.UnknownTopicOrPartition if
// the topic does not exist.
func Describe(ctx context.Context, client *kgo.Client, name string) (info Info, err error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{"max.message.bytes", "cleanup.policy"},
	}}
	response, err := request.RequestWith(ctx, client)
	switch {
	case err != nil:
	case len(response.Resources) != 1:
		err = errors.New("the response omits the topic")
	default:
		err = responseError(response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage)
	}
	if err != nil {
		return info, fmt.Errorf("describe topic %s: %w", name, err)
	}
	info.BatchBytesMax = 1 << 20
	for _, c := range response.Resources[0].Configs {
		switch {
		case c.Value == nil:
		case c.Name == "cleanup.policy":
			info.Compacted = strings.Contains(*c.Value, "compact")
		case c.Name == "max.message.bytes":
			if n, err := strconv.Atoi(*c.Value); err == nil {
				info.BatchBytesMax = n
			}
		}
	}
	return info, nil
}

func responseError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil && *message != "" {
		return fmt.Errorf("%s (%w)", *message, err)
	}
	return err
}
