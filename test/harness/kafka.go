package harness

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Brokers returns the Kafka address of each node.
func (c *Cluster) Brokers() (addresses []string) {
	for _, n := range c.Nodes {
		addresses = append(addresses, n.Kafka)
	}
	return addresses
}

// AwaitBrokers waits until a new topic can have a replica on each node.
func (c *Cluster) AwaitBrokers() {
	c.t.Helper()
	client := c.Kafka()
	defer client.Close()
	Eventually(c.t, "the registration of all brokers", func() error {
		brokers, err := kadm.NewClient(client).ListBrokers(Context(c.t))
		return errors.Join(err, Expect(len(brokers) == len(c.Nodes), "the brokers are %v", brokers.NodeIDs()))
	})
}

// KafkaOptions returns the options of a client that retries quickly, followed by more. In a secured
// cluster, the client logs in as Admin.
func (c *Cluster) KafkaOptions(more ...kgo.Opt) []kgo.Opt {
	const backoff = 250 * time.Millisecond
	opts := []kgo.Opt{
		kgo.SeedBrokers(c.Brokers()...), kgo.MetadataMinAge(backoff), kgo.DisableClientMetrics(),
		kgo.RetryBackoffFn(func(int) time.Duration { return backoff }),
	}
	if c.TLS != nil {
		opts = append(opts, kgo.DialTLSConfig(c.TLS), kgo.SASL(scram.Auth{User: Admin, Pass: Password}.AsSha256Mechanism()))
	}
	return append(opts, more...)
}

// Kafka returns a client with KafkaOptions, which is closed when the test ends.
func (c *Cluster) Kafka(more ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(c.KafkaOptions(more...)...)
	Must(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

// Records returns the committed records that a topic has now, partition by partition. A missing
// topic has none. Unlike a consumer, it keeps no position, and notices the end of a partition whose
// last offsets hold no records. It fails while a partition changes its leader.
func Records(ctx context.Context, client *kgo.Client, topic string) ([]*kgo.Record, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	metadata, err := request.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(metadata.Topics[0].ErrorCode)
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("describe %s: %w", topic, err)
	}
	var all []*kgo.Record
	for _, p := range metadata.Topics[0].Partitions {
		records, err := partition{client.Broker(int(p.Leader)), topic, metadata.Topics[0].TopicID, p.Partition}.read(ctx)
		if err != nil {
			return nil, fmt.Errorf("read %s-%d: %w", topic, p.Partition, err)
		}
		all = append(all, records...)
	}
	return all, nil
}

type partition struct {
	leader  *kgo.Broker
	topic   string
	topicID [16]byte
	index   int32
}

var decompressor = kgo.DefaultDecompressor()

func (p partition) read(ctx context.Context) (all []*kgo.Record, err error) {
	at := kgo.ProcessFetchPartitionOpts{Topic: p.topic, Partition: p.index, IsolationLevel: kgo.ReadCommitted()}
	if at.Offset, err = p.start(ctx); err != nil {
		return nil, err
	}
	for {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.index, at.Offset, 1<<20
		request := kmsg.NewPtrFetchRequest()
		request.IsolationLevel = 1 // read_committed
		request.Topics = []kmsg.FetchRequestTopic{{Topic: p.topic, TopicID: p.topicID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		response, err := request.RequestWith(ctx, p.leader)
		if err != nil {
			return nil, err
		}
		if len(response.Topics) == 0 {
			return nil, fmt.Errorf("the fetch has failed with error code %d", response.ErrorCode)
		}
		fetched, next := kgo.ProcessFetchPartition(at, &response.Topics[0].Partitions[0], decompressor, nil)
		if all = append(all, fetched.Records...); fetched.Err != nil || next == at.Offset || next >= fetched.LastStableOffset {
			return all, fetched.Err
		}
		at.Offset = next
	}
}

func (p partition) start(ctx context.Context) (int64, error) {
	part := kmsg.NewListOffsetsRequestTopicPartition()
	part.Partition, part.Timestamp = p.index, -2 // the earliest offset
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}}}
	response, err := request.RequestWith(ctx, p.leader)
	if err != nil {
		return 0, err
	}
	result := response.Topics[0].Partitions[0]
	return result.Offset, kerr.ErrorForCode(result.ErrorCode)
}
