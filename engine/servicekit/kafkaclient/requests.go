package kafkaclient

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Timestamps with a special meaning in ListOffsets.
const (
	Latest   = -1
	Earliest = -2
)

// produceResponseBytesMax is far above what a thousand batches need.
const produceResponseBytesMax = 512 << 10

// produceByID is the first version of Produce that has topic IDs (KIP-516).
const produceByID = 13

// ErrOmitted means that a response lacks a partition of the request.
var ErrOmitted = errors.New("the broker's response omits the partition")

// Partition names a partition.
type Partition struct {
	Topic string `json:"Topic"`
	Index int32  `json:"Index"`
}

// Batch is a record batch for a partition. Data is borrowed until the request returns.
type Batch struct {
	Partition
	// TopicID, if not zero, makes a topic with another ID refuse the batch. See Client.Produce.
	TopicID [16]byte
	Data    []byte
	// ExtraTime is added to the time for which the request may make no progress.
	ExtraTime time.Duration
}

// Ack is the result of producing a batch.
type Ack struct {
	// Base is the offset of the batch's first record, if Err is nil.
	Base int64
	Err  error
}

// Supports reports whether a broker takes a version of an API. It connects if necessary.
func (c *Client) Supports(ctx context.Context, key kmsg.Key, version int16) (bool, error) {
	cn, err := c.acquire(ctx, AnyBroker)
	if err != nil {
		return false, err
	}
	defer c.release(cn, nil)
	theirs, ok := cn.versions[int16(key)]
	return ok && theirs[1] >= version, nil
}

// Produce sends batches for distinct partitions to their leader, with acks=all, and returns their
// results in order. With explain, the broker says why it refuses a batch. That takes a message for
// each invalid record, which for a large batch is many times the size of the request. Topic IDs apply
// if all batches have one and the broker supports them, and they imply explain.
func (c *Client) Produce(ctx context.Context, broker int32, batches []Batch, explain bool) []Ack {
	request := call{req: kmsg.NewPtrProduceRequest(), versionMax: 7, body: produceBody(batches, c.cfg.Stall*2/3), bytesMax: produceResponseBytesMax}
	names := map[[16]byte]string{}
	for _, b := range batches {
		names[b.TopicID] = b.Topic
		request.extraTime = max(request.extraTime, b.ExtraTime)
	}
	if explain {
		request.versionMax = 8
	}
	if _, anonymous := names[[16]byte{}]; !anonymous {
		request.bodyByID = produceBodyByID(batches, c.cfg.Stall*2/3)
	}
	resp, err := c.do(ctx, broker, request)
	found := map[Partition]Ack{}
	if err == nil {
		err = ErrOmitted
		for _, t := range resp.(*kmsg.ProduceResponse).Topics {
			for _, p := range t.Partitions {
				message := p.ErrorMessage
				if len(p.ErrorRecords) > 0 && p.ErrorRecords[0].ErrorMessage != nil {
					message = p.ErrorRecords[0].ErrorMessage
				}
				found[Partition{cmp.Or(t.Topic, names[t.TopicID]), p.Partition}] = Ack{p.BaseOffset, Error(p.ErrorCode, message)}
			}
		}
	}
	acks := make([]Ack, len(batches))
	for i, b := range batches {
		var ok bool
		if acks[i], ok = found[b.Partition]; !ok {
			acks[i].Err = err
		}
	}
	return acks
}

// produceBody encodes a produce request of the versions 3 to 8 around the batches.
func produceBody(batches []Batch, timeout time.Duration) (parts [][]byte) {
	topics := GroupBy(batches, func(b Batch) string { return b.Topic })
	b := []byte{0xff, 0xff, 0xff, 0xff} // no transactional ID, and acks=-1
	b = binary.BigEndian.AppendUint32(b, uint32(timeout.Milliseconds()))
	b = binary.BigEndian.AppendUint32(b, uint32(len(topics)))
	for _, topic := range topics {
		b = binary.BigEndian.AppendUint32(appendString(b, topic[0].Topic), uint32(len(topic)))
		for _, batch := range topic {
			b = binary.BigEndian.AppendUint32(b, uint32(batch.Index))
			b = binary.BigEndian.AppendUint32(b, uint32(len(batch.Data)))
			parts, b = append(parts, b, batch.Data), nil
		}
	}
	return parts
}

// produceBodyByID is produceBody for the version produceByID. Each structure ends with a zero, the
// number of its tagged fields.
func produceBodyByID(batches []Batch, timeout time.Duration) (parts [][]byte) {
	appendLength := func(b []byte, n int) []byte { return binary.AppendUvarint(b, uint64(n)+1) }
	topics := GroupBy(batches, func(b Batch) [16]byte { return b.TopicID })
	b := []byte{0, 0xff, 0xff} // no transactional ID, and acks=-1
	b = appendLength(binary.BigEndian.AppendUint32(b, uint32(timeout.Milliseconds())), len(topics))
	for _, topic := range topics {
		b = appendLength(append(b, topic[0].TopicID[:]...), len(topic))
		for _, batch := range topic {
			b = appendLength(binary.BigEndian.AppendUint32(b, uint32(batch.Index)), len(batch.Data))
			parts, b = append(parts, b, batch.Data), []byte{0}
		}
		b = append(b, 0)
	}
	return append(parts, append(b, 0))
}

// Read asks for the records of a partition.
type Read struct {
	Partition
	TopicID [16]byte
	// LeaderEpoch makes the request fail if the leader has changed. It may be -1.
	LeaderEpoch int32
	Offset      int64
	// BytesMax, if not zero, replaces Fetch.PartitionBytesMax.
	BytesMax int
}

// Fetch describes a fetch request.
type Fetch struct {
	Reads []Read
	// BytesMax limits the response, and PartitionBytesMax each partition. The first batch is returned
	// whatever its size.
	BytesMax, PartitionBytesMax int
	Wait                        time.Duration
	Committed                   bool
	// ExtraTime is added to the time for which the request may make no progress.
	ExtraTime time.Duration
	// ResponseBytesMax, if not zero, replaces Config.ResponseBytesMax.
	ResponseBytesMax int
	// Buffer, if not nil, is reused for the response. The records are then valid until its next use.
	Buffer *[]byte
}

// Fetch returns a result for each read, in order. It is nil if the response omits the partition, as
// it does when a quota is exceeded.
func (c *Client) Fetch(ctx context.Context, broker int32, f Fetch) ([]*kmsg.FetchResponseTopicPartition, error) {
	type key struct {
		Partition
		id [16]byte
	}
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionEpoch = -1, -1
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, int32(f.BytesMax), int32(f.Wait.Milliseconds())
	if f.Committed {
		req.IsolationLevel = 1
	}
	request, index := call{req: req, wait: f.Wait, extraTime: f.ExtraTime, buffer: f.Buffer, bytesMax: cmp.Or(f.ResponseBytesMax, c.cfg.ResponseBytesMax)}, map[key]int{}
	for _, reads := range GroupBy(f.Reads, func(r Read) string { return r.Topic }) {
		topic := kmsg.FetchRequestTopic{Topic: reads[0].Topic, TopicID: reads[0].TopicID}
		if topic.TopicID == [16]byte{} {
			request.versionMax = 12
		}
		for _, r := range reads {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = r.Index, r.LeaderEpoch, r.Offset, int32(cmp.Or(r.BytesMax, f.PartitionBytesMax))
			topic.Partitions = append(topic.Partitions, p)
		}
		req.Topics = append(req.Topics, topic)
	}
	untyped, err := c.do(ctx, broker, request)
	if err != nil {
		return nil, err
	}
	resp := untyped.(*kmsg.FetchResponse)
	for i, r := range f.Reads {
		if resp.Version >= 13 {
			index[key{Partition{Index: r.Index}, r.TopicID}] = i
		} else {
			index[key{Partition: r.Partition}] = i
		}
	}
	results := make([]*kmsg.FetchResponseTopicPartition, len(f.Reads))
	for _, t := range resp.Topics {
		for j := range t.Partitions {
			if i, ok := index[key{Partition{t.Topic, t.Partitions[j].Partition}, t.TopicID}]; ok {
				results[i] = &t.Partitions[j]
			}
		}
	}
	return results, Error(resp.ErrorCode, nil)
}

// Lookup asks for the first offset at or after a timestamp, and receives the result.
type Lookup struct {
	Partition
	Broker int32
	// Timestamp is in Unix milliseconds, or Latest or Earliest.
	Timestamp int64

	// Offset and Found are the offset and the timestamp of the record. Both are -1 if there is none.
	Offset, Found int64
	Err           error
}

// ListOffsets answers lookups for distinct partitions, with one request for each broker. With
// committed, Latest is the last stable offset instead of the high watermark.
func (c *Client) ListOffsets(ctx context.Context, lookups []*Lookup, committed bool) {
	for _, ofBroker := range GroupBy(lookups, func(l *Lookup) int32 { return l.Broker }) {
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID = -1
		if committed {
			req.IsolationLevel = 1
		}
		index := map[Partition]*Lookup{}
		for _, ofTopic := range GroupBy(ofBroker, func(l *Lookup) string { return l.Topic }) {
			topic := kmsg.ListOffsetsRequestTopic{Topic: ofTopic[0].Topic}
			for _, l := range ofTopic {
				topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: l.Index, CurrentLeaderEpoch: -1, Timestamp: l.Timestamp})
				index[l.Partition], l.Err = l, ErrOmitted
			}
			req.Topics = append(req.Topics, topic)
		}
		resp, err := Request[*kmsg.ListOffsetsResponse](ctx, c, ofBroker[0].Broker, req)
		if err != nil {
			for _, l := range ofBroker {
				l.Err = err
			}
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if l := index[Partition{t.Topic, p.Partition}]; l != nil {
					l.Offset, l.Found, l.Err = p.Offset, p.Timestamp, Error(p.ErrorCode, nil)
					if l.Err == nil && l.Offset < 0 && l.Timestamp < 0 {
						l.Err = ErrOmitted
					}
				}
			}
		}
	}
}

// GroupBy splits a list into the groups that have the same key. It keeps the order of the groups'
// first items, and the order within each group.
func GroupBy[T any, K comparable](list []T, key func(T) K) (groups [][]T) {
	index := map[K]int{}
	for _, item := range list {
		k := key(item)
		i, ok := index[k]
		if !ok {
			i, index[k] = len(groups), len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], item)
	}
	return groups
}
