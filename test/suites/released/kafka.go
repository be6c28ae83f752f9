package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/clients"
	"cairn/test/records"
)

const (
	kafkaMax       = 60 * time.Second // for any one thing that Kafka clients do here
	topicRecords   = 300              // of each codec
	bulkRecords    = 40               // of bulkBytes each: several segments of a partition
	bulkBytes      = 100 << 10
	compactedKeys  = 20
	compactedTurns = 50      // records of each key
	compactedBytes = 4 << 10 // of each: together they are several segments
	groupName      = "readers"
)

// codecs are the topics of plain records, by the codec that their producer uses.
var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

const compactedTopic = "compacted"

// withKafka calls do with a client that is closed afterwards.
func withKafka(ctx context.Context, seeds []string, do func(context.Context, *kadm.Client, *kgo.Client) error, more ...kgo.Opt) error {
	client, err := kgo.NewClient(records.ClientOptions(seeds, more...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, kafkaMax)
	defer cancel()
	return do(ctx, kadm.NewClient(client), client)
}

// writeKafka fills a cluster with one of everything that a Kafka client can leave there.
func writeKafka(ctx context.Context, seeds []string) error {
	return withKafka(ctx, seeds, func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		for name, codec := range codecs {
			if err := createTopic(ctx, admin, name, 2, map[string]string{"segment.bytes": "1048576", "retention.ms": "-1"}); err != nil {
				return err
			}
			if err := fill(ctx, seeds, name, codec); err != nil {
				return fmt.Errorf("produce to %s: %w", name, err)
			}
		}
		return errors.Join(writeCompacted(ctx, admin, seeds), writeSettings(ctx, admin), writeOffsets(ctx, admin), writeDeletions(ctx, admin))
	})
}

func createTopic(ctx context.Context, admin *kadm.Client, name string, partitions int32, settings map[string]string) error {
	values := map[string]*string{}
	for key, value := range settings {
		values[key] = &value
	}
	if _, err := admin.CreateTopic(ctx, partitions, -1, values, name); err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	return nil
}

// produce sends records with a producer of their own and waits for all acknowledgements.
func produce(ctx context.Context, seeds []string, codec kgo.CompressionCodec, all []*kgo.Record) error {
	return withKafka(ctx, seeds, func(ctx context.Context, _ *kadm.Client, client *kgo.Client) error {
		return client.ProduceSync(ctx, all...).FirstErr()
	}, kgo.ProducerBatchCompression(codec), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

// fill writes records with keys, headers and times of their own, some of them large, to a topic's
// two partitions.
func fill(ctx context.Context, seeds []string, topic string, codec kgo.CompressionCodec) error {
	now := time.Now()
	var all []*kgo.Record
	for i := range topicRecords + bulkRecords {
		r := &kgo.Record{
			Topic: topic, Partition: int32(i % 2), Key: fmt.Appendf(nil, "key-%d", i), Value: fmt.Appendf(nil, "value %d of %s", i, topic),
			Timestamp: now.Add(time.Duration(i-topicRecords) * time.Second), Headers: []kgo.RecordHeader{{Key: "number", Value: fmt.Append(nil, i)}},
		}
		if i >= topicRecords {
			r.Value = records.Value(records.ID{Key: 1, Number: int64(i)}, bulkBytes)
		}
		all = append(all, r)
	}
	return produce(ctx, seeds, codec, all)
}

// writeCompacted writes each key many times, deletes one, and waits until the log is compacted.
func writeCompacted(ctx context.Context, admin *kadm.Client, seeds []string) error {
	settings := map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "segment.bytes": "1048576"}
	if err := createTopic(ctx, admin, compactedTopic, 1, settings); err != nil {
		return err
	}
	for turn := range compactedTurns {
		var all []*kgo.Record
		for key := range compactedKeys {
			r := &kgo.Record{Topic: compactedTopic, Key: fmt.Appendf(nil, "key-%d", key), Value: records.Value(records.ID{Key: int32(key), Number: int64(turn)}, compactedBytes)}
			if key == 0 && turn == compactedTurns-1 {
				r.Value = nil
			}
			all = append(all, r)
		}
		if err := produce(ctx, seeds, kgo.NoCompression(), all); err != nil {
			return fmt.Errorf("produce to %s: %w", compactedTopic, err)
		}
	}
	return clients.Until(ctx, func() error {
		count := 0
		if err := readTopics(ctx, admin, seeds, []string{compactedTopic}, func(*kgo.Record) { count++ }); err != nil {
			return err
		}
		if count == compactedKeys*compactedTurns {
			return fmt.Errorf("%s is not compacted", compactedTopic)
		}
		return nil
	})
}

// writeSettings changes one setting of the cluster, one of a broker and one of a topic.
func writeSettings(ctx context.Context, admin *kadm.Client) error {
	set := func(key, value string) []kadm.AlterConfig {
		return []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: &value}}
	}
	var failures []error
	for _, change := range []func() (kadm.AlterConfigsResponses, error){
		func() (kadm.AlterConfigsResponses, error) {
			return admin.AlterBrokerConfigs(ctx, set("log.segment.bytes", "104857600"))
		},
		func() (kadm.AlterConfigsResponses, error) {
			return admin.AlterBrokerConfigs(ctx, set("log.cleaner.io.max.bytes.per.second", "50000000"), 1)
		},
		func() (kadm.AlterConfigsResponses, error) {
			return admin.AlterTopicConfigs(ctx, set("max.message.bytes", "2000000"), "gzip")
		},
	} {
		responses, err := change()
		failures = append(failures, err)
		for _, a := range responses {
			failures = append(failures, a.Err)
		}
	}
	return errors.Join(failures...)
}

// writeOffsets commits for a group that has no members.
func writeOffsets(ctx context.Context, admin *kadm.Client) error {
	offsets := kadm.Offsets{}
	for topic := range codecs {
		for p := range int32(2) {
			offsets.Add(kadm.Offset{Topic: topic, Partition: p, At: int64(10 + p), LeaderEpoch: -1, Metadata: "of " + topic})
		}
	}
	if err := admin.CommitAllOffsets(ctx, groupName, offsets); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// writeDeletions deletes the first records of a partition, deletes a topic, and gives another one
// more partitions.
func writeDeletions(ctx context.Context, admin *kadm.Client) error {
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "lz4", Partition: 1, At: 7})
	deleted, err := admin.DeleteRecords(ctx, offsets)
	if err = errors.Join(err, deleted.Error()); err != nil {
		return fmt.Errorf("delete records: %w", err)
	}
	if err := createTopic(ctx, admin, "deleted", 3, nil); err != nil {
		return err
	}
	if _, err := admin.DeleteTopic(ctx, "deleted"); err != nil {
		return fmt.Errorf("delete a topic: %w", err)
	}
	grown, err := admin.UpdatePartitions(ctx, 4, "none")
	if err = errors.Join(err, grown.Error()); err != nil {
		return fmt.Errorf("add partitions: %w", err)
	}
	return nil
}

// readKafka asks for everything that Kafka clients can see.
func readKafka(ctx context.Context, seeds []string) (Facts, error) {
	f := Facts{}
	err := withKafka(ctx, seeds, func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		topics, err := admin.ListTopics(ctx)
		if err = errors.Join(err, topics.Error()); err != nil {
			return fmt.Errorf("list topics: %w", err)
		}
		f["the list of topics"] = strings.Join(topics.Names(), " ")
		for name, t := range topics {
			f["topic "+name] = fmt.Sprintf("id %s with %d partitions", t.ID, len(t.Partitions))
			for _, p := range t.Partitions {
				f[fmt.Sprintf("replicas of %s-%d", name, p.Partition)] = fmt.Sprint(p.Replicas)
			}
		}
		if err := readOffsets(ctx, admin, f); err != nil {
			return err
		}
		if err := readSettings(ctx, admin, topics.Names(), f); err != nil {
			return err
		}
		return readTopics(ctx, admin, seeds, topics.Names(), f.record)
	})
	return f, err
}

// record adds a record. Of a compacted topic only the last one of each key counts.
func (f Facts) record(r *kgo.Record) {
	if r.Topic == compactedTopic {
		f[fmt.Sprintf("last record of %s in %s", r.Key, r.Topic)] = fmt.Sprintf("%d bytes with CRC %x at offset %d", len(r.Value), crc32.ChecksumIEEE(r.Value), r.Offset)
		return
	}
	f[fmt.Sprintf("record %d of %s-%d", r.Offset, r.Topic, r.Partition)] = fmt.Sprintf("key %s, %d bytes with CRC %x, headers %s, time %d, codec %d, epoch %d",
		r.Key, len(r.Value), crc32.ChecksumIEEE(r.Value), r.Headers, r.Timestamp.UnixMilli(), r.Attrs.CompressionType(), r.LeaderEpoch)
}

func readOffsets(ctx context.Context, admin *kadm.Client, f Facts) error {
	committed, err := admin.FetchOffsets(ctx, groupName)
	if err = errors.Join(err, committed.Error()); err != nil {
		return fmt.Errorf("fetch offsets: %w", err)
	}
	committed.Each(func(o kadm.OffsetResponse) {
		f[fmt.Sprintf("offset of group %s in %s-%d", groupName, o.Topic, o.Partition)] = fmt.Sprintf("%d, %q", o.At, o.Metadata)
	})
	for what, list := range map[string]func(context.Context, ...string) (kadm.ListedOffsets, error){"start": admin.ListStartOffsets, "end": admin.ListEndOffsets} {
		listed, err := list(ctx)
		if err = errors.Join(err, listed.Error()); err != nil {
			return fmt.Errorf("list offsets: %w", err)
		}
		listed.Each(func(o kadm.ListedOffset) {
			if o.Topic != compactedTopic && !strings.HasPrefix(o.Topic, "__") {
				f[fmt.Sprintf("%s of %s-%d", what, o.Topic, o.Partition)] = fmt.Sprint(o.Offset)
			}
		})
	}
	return nil
}

// readSettings asks for what somebody has set.
func readSettings(ctx context.Context, admin *kadm.Client, topics []string, f Facts) error {
	ofTopics, err := admin.DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return fmt.Errorf("describe settings of topics: %w", err)
	}
	ofBroker, err := admin.DescribeBrokerConfigs(ctx, 1)
	if err != nil {
		return fmt.Errorf("describe settings of broker 1: %w", err)
	}
	for _, resource := range append(ofTopics, ofBroker...) {
		if resource.Err != nil {
			return fmt.Errorf("describe settings of %s: %w", resource.Name, resource.Err)
		}
		for _, c := range resource.Configs {
			switch c.Source {
			case kmsg.ConfigSourceDynamicTopicConfig, kmsg.ConfigSourceDynamicBrokerConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig:
				f[fmt.Sprintf("setting %s of %s", c.Key, resource.Name)] = c.MaybeValue()
			}
		}
	}
	return nil
}

// readTopics gives every record of topics up to the ends that there are now.
func readTopics(ctx context.Context, admin *kadm.Client, seeds, topics []string, do func(*kgo.Record), more ...kgo.Opt) error {
	ends, err := admin.ListEndOffsets(ctx, topics...)
	if err = errors.Join(err, ends.Error()); err != nil {
		return fmt.Errorf("list ends: %w", err)
	}
	starts, err := admin.ListStartOffsets(ctx, topics...)
	if err = errors.Join(err, starts.Error()); err != nil {
		return fmt.Errorf("list starts: %w", err)
	}
	open := map[records.Place]int64{}
	from := map[string]map[int32]kgo.Offset{}
	ends.Each(func(o kadm.ListedOffset) {
		if start, _ := starts.Lookup(o.Topic, o.Partition); start.Offset < o.Offset {
			open[records.Place{Topic: o.Topic, Partition: o.Partition}] = o.Offset
			if from[o.Topic] == nil {
				from[o.Topic] = map[int32]kgo.Offset{}
			}
			from[o.Topic][o.Partition] = kgo.NewOffset().At(start.Offset)
		}
	})
	if len(open) == 0 {
		return nil
	}
	return withKafka(ctx, seeds, func(ctx context.Context, _ *kadm.Client, client *kgo.Client) error {
		for len(open) > 0 {
			fetches := client.PollFetches(ctx)
			if ctx.Err() != nil {
				return fmt.Errorf("the ends of %v do not come: %w", open, ctx.Err())
			}
			fetches.EachRecord(func(r *kgo.Record) {
				if !r.Attrs.IsControl() {
					r.Value = bytes.Clone(r.Value)
					do(r)
				}
				if at := (records.Place{Topic: r.Topic, Partition: r.Partition}); r.Offset+1 >= open[at] {
					delete(open, at)
				}
			})
		}
		return nil
	}, append(more, kgo.ConsumePartitions(from), kgo.KeepControlRecords())...) // a marker may be the last record
}
