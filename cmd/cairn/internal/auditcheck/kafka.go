package auditcheck

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	fetchBytes = 4 << 20
	// retryTime is how long a partition may be unavailable. It covers an election.
	retryTime  = 30 * time.Second
	retryPause = 200 * time.Millisecond
	// readCommitted is an isolation level. The others are the special timestamps of ListOffsets.
	readCommitted    = 1
	latest, earliest = -1, -2
)

// Partition is a Log in any Kafka cluster. It fetches stored batches, because a leaf can depend on them.
type Partition struct {
	Client *kgo.Client
	Topic  string
	Index  int32
	// Copied means that an uplink has written the partition.
	Copied bool

	id     [16]byte
	leader *kgo.Broker // nil if it must be looked up
}

func describe(ctx context.Context, client *kgo.Client, topic string) (*kmsg.MetadataResponseTopic, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics, request.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &topic}}, false
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if len(response.Topics) != 1 {
		return nil, kerr.UnknownTopicOrPartition
	}
	return &response.Topics[0], kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// Partitions returns the number of a topic's partitions.
func Partitions(ctx context.Context, client *kgo.Client, topic string) (int32, error) {
	t, err := describe(ctx, client, topic)
	if err != nil {
		return 0, fmt.Errorf("topic %s: %w", topic, err)
	}
	return int32(len(t.Partitions)), nil
}

func (p *Partition) findLeader(ctx context.Context) error {
	t, err := describe(ctx, p.Client, p.Topic)
	if err != nil {
		return err
	}
	for _, found := range t.Partitions {
		if found.Partition == p.Index && found.Leader >= 0 {
			p.id, p.leader = t.TopicID, p.Client.Broker(int(found.Leader))
			return nil
		}
	}
	return kerr.LeaderNotAvailable
}

// retry calls attempt, which sends a request to the leader, until it succeeds or fails for good.
func (p *Partition) retry(ctx context.Context, attempt func() error) (err error) {
	for deadline := time.Now().Add(retryTime); ; p.leader = nil {
		if err = nil; p.leader == nil {
			err = p.findLeader(ctx)
		}
		if err == nil {
			err = attempt()
		}
		if code, ok := errors.AsType[*kerr.Error](err); err == nil || ok && !code.Retriable || time.Now().After(deadline) {
			return err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Bounds implements Log.
func (p *Partition) Bounds(ctx context.Context) (start, end int64, err error) {
	if start, err = p.listOffset(ctx, earliest); err == nil {
		end, err = p.listOffset(ctx, latest)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("list the offsets of %s-%d: %w", p.Topic, p.Index, err)
	}
	return start, end, nil
}

func (p *Partition) listOffset(ctx context.Context, timestamp int64) (offset int64, err error) {
	request := kmsg.NewPtrListOffsetsRequest()
	wanted := kmsg.ListOffsetsRequestTopicPartition{Partition: p.Index, CurrentLeaderEpoch: -1, Timestamp: timestamp}
	request.IsolationLevel, request.Topics = readCommitted, []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}}
	err = p.retry(ctx, func() error {
		response, err := request.RequestWith(ctx, p.leader)
		if err != nil {
			return err
		}
		if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
			return errors.New("the response omits the partition")
		}
		offset = response.Topics[0].Partitions[0].Offset
		return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	})
	return offset, err
}

// Read implements Log.
func (p *Partition) Read(ctx context.Context, from, to int64, visit func(*Record) error) error {
	w := walker{recordBytesMax: compressedRecordBytesMax, next: from, end: to, visit: visit}
	if p.Copied {
		w.recordBytesMax = copiedRecordBytesMax
	}
	for w.next < w.end {
		before := w.next
		var fetched *kmsg.FetchResponseTopicPartition
		err := p.retry(ctx, func() (err error) {
			fetched, err = p.fetch(ctx, before)
			return err
		})
		if err == nil {
			err = w.walk(fetched)
		}
		switch {
		case IsFailure(err):
			return err
		case err != nil:
			return fmt.Errorf("read %s-%d at offset %d: %w", p.Topic, p.Index, w.next, err)
		case w.next == before:
			return nil // the log has no further record in the range
		}
	}
	return nil
}

func (p *Partition) fetch(ctx context.Context, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	request, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p.Index, offset, fetchBytes
	request.MaxBytes, request.IsolationLevel = fetchBytes, readCommitted
	request.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, TopicID: p.id, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	response, err := request.RequestWith(ctx, p.leader)
	if err != nil {
		return nil, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
			return nil, err
		}
		return nil, kerr.ThrottlingQuotaExceeded // Kafka's throttled response is empty
	}
	fetched := &response.Topics[0].Partitions[0]
	if fetched.ErrorCode == 0 && offset >= fetched.LastStableOffset {
		return nil, kerr.OffsetNotAvailable // a new leader's high watermark has not caught up yet
	}
	return fetched, kerr.ErrorForCode(fetched.ErrorCode)
}

// ReadTopic returns the checkpoints in a topic that are signed with the key, and for which keep returns
// true. Other sites may share the topic, so other records are skipped.
func (k Key) ReadTopic(ctx context.Context, client *kgo.Client, topic string, keep func(*Checkpoint) bool) (all []*Checkpoint, err error) {
	partitions, err := Partitions(ctx, client, topic)
	for index := int32(0); index < partitions && err == nil; index++ {
		p := Partition{Client: client, Topic: topic, Index: index}
		var start, end int64
		if start, end, err = p.Bounds(ctx); err != nil {
			break
		}
		err = p.Read(ctx, start, end, func(r *Record) error {
			if c, invalid := k.Open(string(r.Value)); invalid == nil && keep(c) {
				for _, h := range r.Headers {
					if h.Key == "cairn.audit.subtrees" {
						c.SetFrontier(string(h.Value))
					}
				}
				all = append(all, c)
			}
			return nil
		})
	}
	return all, err
}
