package sharemember

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli/kafkaops"
)

const (
	// gap acknowledges an offset without a record, such as a transaction marker.
	gap kgo.AckStatus = 0
	// The bounds of the time between renewals. The upper one keeps the connection from becoming idle.
	renewIntervalMin, renewIntervalMax = 100 * time.Millisecond, 10 * time.Second
)

var errUndecodable = errors.New("the records cannot be decoded")

var decompressor = sync.OnceValue(func() kgo.Decompressor { return kgo.DefaultDecompressor() })

type (
	acquiredRange = kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
	ackBatch      = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
)

// Record is an acquired record.
type Record struct {
	*kgo.Record
	Deliveries int           // 1 for the first delivery
	Outcome    kgo.AckStatus // what Acknowledge reports; kgo.AckRelease until the caller changes it
}

// Delivery is what one fetch has acquired. Acknowledge it before the next fetch, even if it has no
// records: it then consists of gaps, or a quota has delayed the records.
type Delivery struct {
	Records []*Record
	// Unattempted makes Acknowledge ask cairn not to count the deliveries of the released records.
	Unattempted bool

	session *session
	lock    time.Duration
	parts   []part
}

// part is a delivery's share of one partition. Both lists are in the order of their offsets.
type part struct {
	id       partitionID
	acquired []acquiredRange
	records  []*Record
}

// newDelivery returns nil if the response shows no available records, and the error of a failed partition.
func newDelivery(s *session, resp *kmsg.ShareFetchResponse) (d *Delivery, failure error) {
	d = &Delivery{session: s, lock: time.Duration(resp.AcquisitionLockTimeoutMillis) * time.Millisecond}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			id := partitionID{t.TopicID, p.Partition}
			name := s.opened[id]
			if err := kafkaops.ResponseError(p.ErrorCode, p.ErrorMessage); err != nil {
				failure = fmt.Errorf("fetch from %s: %w", name, err)
			}
			if len(p.AcquiredRecords) == 0 {
				continue
			}
			from := kgo.ProcessFetchPartitionOpts{Topic: name.Topic, Partition: p.Partition, Offset: p.AcquiredRecords[0].FirstOffset}
			raw := kmsg.FetchResponseTopicPartition{Partition: p.Partition, RecordBatches: p.Records}
			decoded, _ := kgo.ProcessFetchPartition(from, &raw, decompressor(), nil)
			if decoded.Err != nil {
				return nil, fmt.Errorf("%s at offset %d: %w: %w", name, from.Offset, errUndecodable, decoded.Err)
			}
			records := selectAcquired(decoded.Records, p.AcquiredRecords)
			d.parts, d.Records = append(d.parts, part{id, p.AcquiredRecords, records}), append(d.Records, records...)
		}
	}
	if len(d.parts) == 0 && (failure != nil || resp.ThrottleMillis == 0) {
		return nil, failure
	}
	return d, failure
}

// Hold renews the locks of the records while work runs. If a renewal fails, it calls lost from
// another goroutine.
func (d *Delivery) Hold(ctx context.Context, work func(), lost func(error)) {
	done := make(chan struct{})
	var renewing sync.WaitGroup
	renewing.Go(func() {
		if err := d.renew(ctx, done); err != nil && len(d.Records) > 0 {
			lost(err)
		}
	})
	work()
	close(done)
	renewing.Wait()
}

// Acknowledge sends each record's outcome. After an error, the records may be delivered again.
func (d *Delivery) Acknowledge(ctx context.Context) error {
	req := &kmsg.ShareAcknowledgeRequest{Topics: d.topics(part.outcomes)}
	if d.Unattempted {
		req.UnknownTags.Set(unattemptedTag, nil)
	}
	return d.session.acknowledge(ctx, req)
}

func (d *Delivery) renew(ctx context.Context, done <-chan struct{}) error {
	for {
		select {
		case <-done:
			return nil
		case <-time.After(min(max(d.lock/3, renewIntervalMin), renewIntervalMax)):
			// A leader that cannot reach the coordinator reports that, but has renewed the locks.
			err := d.session.acknowledge(ctx, &kmsg.ShareAcknowledgeRequest{IsRenewAck: true, Topics: d.topics(part.renewals)})
			if err != nil && (d.session.epoch == 0 || !kerr.IsRetriable(err)) {
				return err
			}
		}
	}
}

func (d *Delivery) topics(batches func(part) []ackBatch) (topics []kmsg.ShareAcknowledgeRequestTopic) {
	for _, p := range d.parts {
		i := slices.IndexFunc(topics, func(t kmsg.ShareAcknowledgeRequestTopic) bool { return t.TopicID == p.id.topic })
		if i < 0 {
			i, topics = len(topics), append(topics, kmsg.ShareAcknowledgeRequestTopic{TopicID: p.id.topic})
		}
		topics[i].Partitions = append(topics[i].Partitions, kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p.id.index, AcknowledgementBatches: batches(p)})
	}
	return topics
}

// selectAcquired leaves out the records that only share a batch with acquired ones.
func selectAcquired(records []*kgo.Record, acquired []acquiredRange) (selected []*Record) {
	for _, a := range acquired {
		for ; len(records) > 0 && records[0].Offset <= a.LastOffset; records = records[1:] {
			if records[0].Offset >= a.FirstOffset {
				selected = append(selected, &Record{records[0], int(a.DeliveryCount), kgo.AckRelease})
			}
		}
	}
	return selected
}

// outcomes covers every acquired offset, with its record's outcome or as a gap.
func (p part) outcomes() (batches []ackBatch) {
	records := p.records
	for _, a := range p.acquired {
		next := a.FirstOffset
		for ; len(records) > 0 && records[0].Offset <= a.LastOffset; records = records[1:] {
			r := records[0]
			batches = appendRange(batches, next, r.Offset-1, gap)
			batches, next = appendRange(batches, r.Offset, r.Offset, r.Outcome), r.Offset+1
		}
		batches = appendRange(batches, next, a.LastOffset, gap)
	}
	return batches
}

func (p part) renewals() (batches []ackBatch) {
	for _, a := range p.acquired {
		batches = appendRange(batches, a.FirstOffset, a.LastOffset, kgo.AckRenew)
	}
	return batches
}

// appendRange adds a range, which may be empty, and merges it with an adjacent one of the same type.
func appendRange(batches []ackBatch, first, last int64, status kgo.AckStatus) []ackBatch {
	switch n := len(batches) - 1; {
	case first > last:
	case n >= 0 && batches[n].LastOffset == first-1 && batches[n].AcknowledgeTypes[0] == int8(status):
		batches[n].LastOffset = last
	default:
		batches = append(batches, ackBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{int8(status)}})
	}
	return batches
}
