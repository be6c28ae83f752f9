package fleetread

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api/fleet"
	"cairn/engine/kafka/kafkaread"
)

// batchAt returns a batch of one record, with a valid length and CRC.
func batchAt(offset int64) []byte {
	data := (&kmsg.RecordBatch{FirstOffset: offset, Magic: 2, NumRecords: 1}).AppendTo(nil)
	binary.BigEndian.PutUint32(data[8:], uint32(len(data)-12))
	binary.BigEndian.PutUint32(data[17:], crc32.Checksum(data[21:], crc32.MakeTable(crc32.Castagnoli)))
	return data
}

// The broker fills each response with one batch, and like Kafka does not say where a log starts.
func TestReaderCatchesUpEachSite(t *testing.T) {
	const start, end = 3, 5
	sites := []string{"a", "b", "denied", "throttled"}
	broker := kafkaread.RequestFunc(func(_ context.Context, untyped kmsg.Request) (kmsg.Response, error) {
		switch req := untyped.(type) {
		case *kmsg.ListOffsetsRequest:
			resp := &kmsg.ListOffsetsResponse{}
			for _, topic := range req.Topics {
				offset := map[int64]int64{kafkaread.Earliest: start, kafkaread.Latest: end}[topic.Partitions[0].Timestamp]
				resp.Topics = append(resp.Topics, kmsg.ListOffsetsResponseTopic{Topic: topic.Topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}})
			}
			return resp, nil
		case *kmsg.FetchRequest:
			resp, full := &kmsg.FetchResponse{}, false
			for _, topic := range req.Topics {
				p := kmsg.FetchResponseTopicPartition{HighWatermark: end, LogStartOffset: -1}
				switch from := topic.Partitions[0].FetchOffset; {
				case topic.Topic == fleet.TopicPrefix+"throttled":
					continue
				case topic.Topic == fleet.TopicPrefix+"denied":
					p.ErrorCode = kerr.TopicAuthorizationFailed.Code
				case from < start:
					p.ErrorCode = kerr.OffsetOutOfRange.Code
				case !full:
					p.RecordBatches, full = batchAt(from), true
				}
				resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{Topic: topic.Topic, Partitions: []kmsg.FetchResponseTopicPartition{p}})
			}
			return resp, nil
		}
		resp := &kmsg.MetadataResponse{}
		for _, site := range sites {
			resp.Topics = append(resp.Topics, kmsg.MetadataResponseTopic{Topic: new(fleet.TopicPrefix + site), Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)})
		}
		return resp, nil
	})
	histories, err := new(Reader).Read(t.Context(), Client{Any: broker, Broker: func(int32) kmsg.Requestor { return broker }}, nil)
	if err != nil || len(histories) != len(sites) {
		t.Fatalf("%+v: %v", histories, err)
	}
	for i, want := range []error{nil, nil, kerr.TopicAuthorizationFailed, errOmitted} {
		h := histories[i]
		if !errors.Is(h.Err, want) || (want == nil && (h.Next != end || len(h.Entries) != end-start)) {
			t.Errorf("site %s: %+v", sites[i], h)
		}
	}
}
