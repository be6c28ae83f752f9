package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/bench/stream"
)

// linger is how long a producer waits for more records of a batch. It is librdkafka's default.
const linger = 5 * time.Millisecond

// noLinger is the value of row.linger for linger.ms=0.
const noLinger = -1

// kafkaClient serves cairn and Kafka alike. It produces with librdkafka or franz-go, and uses
// franz-go for everything else.
type kafkaClient struct{ brokers []string }

func connectKafka(ctx context.Context, c *cluster, brokers []string) error {
	k := &kafkaClient{brokers}
	c.client = k
	return c.await(ctx, func(ctx context.Context) error {
		return k.admin(ctx, func(ctx context.Context, admin *kadm.Client) error {
			listed, err := admin.ListBrokers(ctx)
			if err == nil && len(listed) != len(brokers) {
				err = fmt.Errorf("%d of %d brokers are registered", len(listed), len(brokers))
			}
			return err
		})
	})
}

// admin calls use with a new client, so that no connection stays open during a measurement.
func (k *kafkaClient) admin(ctx context.Context, use func(context.Context, *kadm.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(k.brokers...), kgo.MetadataMinAge(50*time.Millisecond), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer admin.Close()
	admin.SetTimeoutMillis(int32(setupTimeout.Milliseconds()))
	return use(ctx, admin)
}

// createTopic returns when every partition has a leader and all its replicas are in sync.
func (k *kafkaClient) createTopic(ctx context.Context, topic string, partitions int, settings map[string]string) error {
	return k.admin(ctx, func(ctx context.Context, admin *kadm.Client) error {
		configs := map[string]*string{}
		for name, value := range settings {
			configs[name] = &value
		}
		_, err := admin.CreateTopic(ctx, int32(partitions), int16(k.replicas()), configs, topic)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) { // the client may have retried
			return err
		}
		return retry(ctx, func(ctx context.Context) error {
			details, err := admin.ListTopics(ctx, topic)
			if err != nil {
				return err
			}
			for _, p := range details[topic].Partitions {
				if len(p.ISR) < k.replicas() {
					return fmt.Errorf("partition %d has the in-sync replicas %v", p.Partition, p.ISR)
				}
			}
			ends, err := admin.ListEndOffsets(ctx, topic)
			if err = errors.Join(err, ends.Error()); err == nil && len(ends[topic]) != partitions {
				err = fmt.Errorf("%d partitions have a leader", len(ends[topic]))
			}
			return err
		})
	})
}

// replicas is the replication factor of all topics.
func (k *kafkaClient) replicas() int { return min(len(k.brokers), 3) }

// configure sets or deletes cluster-wide settings.
func (k *kafkaClient) configure(ctx context.Context, settings map[string]string, set bool) error {
	var changes []kadm.AlterConfig
	for name, value := range settings {
		change := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}
		if set {
			change.Op, change.Value = kadm.SetConfig, &value
		}
		changes = append(changes, change)
	}
	return k.admin(ctx, func(ctx context.Context, admin *kadm.Client) error {
		responses, err := admin.AlterBrokerConfigs(ctx, changes)
		for _, r := range responses {
			if r.Err != nil {
				err = fmt.Errorf("change the settings %v: %w: %s", settings, r.Err, r.ErrMessage)
			}
		}
		return err
	})
}

// leaders returns the address of each partition's leader.
func (k *kafkaClient) leaders(ctx context.Context, topic string) (leaders []string, err error) {
	err = k.admin(ctx, func(ctx context.Context, admin *kadm.Client) error {
		metadata, err := admin.Metadata(ctx, topic)
		addresses := map[int32]string{}
		for _, broker := range metadata.Brokers {
			addresses[broker.NodeID] = fmt.Sprintf("%s:%d", broker.Host, broker.Port)
		}
		for _, p := range metadata.Topics[topic].Partitions.Sorted() {
			leaders = append(leaders, addresses[p.Leader])
		}
		return err
	})
	return leaders, err
}

func (k *kafkaClient) producer(topic string, r row, done func(int, error)) (stream.Send, func(), error) {
	if r.client == franzGo {
		return k.franzGoProducer(topic, r, done)
	}
	var sends []stream.Send
	var closers []func()
	closeAll := func() {
		for _, closeOne := range closers {
			closeOne()
		}
	}
	for range max(r.producers, 1) {
		send, closeOne, err := k.librdkafkaProducer(topic, r, done)
		if err != nil {
			closeAll()
			return nil, nil, err
		}
		sends, closers = append(sends, send), append(closers, closeOne)
	}
	return func(id, partition int, value []byte) error { return sends[partition%len(sends)](id, partition, value) }, closeAll, nil
}

// librdkafkaProducer has librdkafka's defaults, including linger.ms=5. A producer that waits for
// each acknowledgement does not linger.
func (k *kafkaClient) librdkafkaProducer(topic string, r row, done func(int, error)) (stream.Send, func(), error) {
	config := kafka.ConfigMap{"bootstrap.servers": strings.Join(k.brokers, ","), "acks": "all", "enable.idempotence": r.idempotent,
		"queue.buffering.max.messages": 0, // no limit: the trial ends when the backlog is too old
		"log_level":                    0, "enable.metrics.push": false,
		"go.delivery.report.fields": "none", "go.events.channel.size": 10000, "go.produce.channel.size": 1}
	if r.inFlight == 1 {
		config["linger.ms"] = 0
	}
	p, err := kafka.NewProducer(&config)
	if err != nil {
		return nil, nil, err
	}
	go func() {
		for event := range p.Events() { // librdkafka itself handles the other events, such as disconnections
			if m, ok := event.(*kafka.Message); ok {
				done(m.Opaque.(int), m.TopicPartition.Error)
			}
		}
	}()
	// Without this request, librdkafka may take a second to look the topic up.
	if _, err := p.GetMetadata(&topic, false, int(recordTimeout.Milliseconds())); err != nil {
		p.Close()
		return nil, nil, fmt.Errorf("get the metadata of %s: %w", topic, err)
	}
	return func(id, partition int, value []byte) error {
		return p.Produce(&kafka.Message{TopicPartition: kafka.TopicPartition{Topic: &topic, Partition: int32(partition)}, Value: value, Opaque: id}, nil)
	}, p.Close, nil
}

// franzGoProducer is idempotent, uses acks=all, and sends the batches of many partitions in one
// request, as Kafka's Java client does.
func (k *kafkaClient) franzGoProducer(topic string, r row, done func(int, error)) (stream.Send, func(), error) {
	p, err := kgo.NewClient(kgo.SeedBrokers(k.brokers...), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(max(cmp.Or(r.linger, linger), 0)),
		kgo.MaxBufferedRecords(1<<30), kgo.MetadataMinAge(50*time.Millisecond), kgo.DisableClientMetrics())
	if err != nil {
		return nil, nil, err
	}
	return func(id, partition int, value []byte) error {
		p.Produce(context.Background(), &kgo.Record{Partition: int32(partition), Value: value}, func(_ *kgo.Record, err error) { done(id, err) })
		return nil
	}, p.Close, nil
}

func (k *kafkaClient) stored(ctx context.Context, topic string) (total int, err error) {
	err = k.admin(ctx, func(ctx context.Context, admin *kadm.Client) error {
		return retry(ctx, func(ctx context.Context) error { // an overloaded cluster may be electing leaders
			ends, err := admin.ListEndOffsets(ctx, topic)
			total = 0
			ends.Each(func(end kadm.ListedOffset) { total += int(end.Offset) })
			return errors.Join(err, ends.Error())
		})
	})
	return total, err
}

func (k *kafkaClient) read(ctx context.Context, topic string, visit func([]byte) error) (count int, err error) {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(k.brokers...), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.DisableClientMetrics())
	if err != nil {
		return 0, err
	}
	defer consumer.Close()
	total, err := k.stored(ctx, topic)
	if err != nil {
		return 0, err
	}
	for count < total {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return count, fmt.Errorf("after %d of %d records: %w", count, total, err)
		}
		for record := range fetches.RecordsAll() {
			if err := visit(record.Value); err != nil {
				return count, err
			}
			count++
		}
	}
	return count, nil
}

func (k *kafkaClient) deleteTopic(ctx context.Context, topic string) error {
	return k.admin(ctx, func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.DeleteTopic(ctx, topic)
		return err
	})
}

func (k *kafkaClient) close() {}
