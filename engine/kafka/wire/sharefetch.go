package wire

import (
	"cairn/platform/sockio"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// EncodeShareFetch returns the frame of a ShareFetch response of version 1 or 2, without copying the
// records. The records argument has a part, possibly empty, for each partition of resp in order.
func EncodeShareFetch(correlation int32, resp *kmsg.ShareFetchResponse, records []sockio.Part) ([]sockio.Part, error) {
	var e FetchEncoder // flexible from version 0
	e.buf = appendResponseHeader(make([]byte, 0, 64+64*len(records)), correlation, true)
	e.int32(resp.ThrottleMillis)
	e.int16(resp.ErrorCode)
	e.nullable(resp.ErrorMessage)
	e.int32(resp.AcquisitionLockTimeoutMillis)
	e.count(len(resp.Topics))
	for _, t := range resp.Topics {
		e.buf = append(e.buf, t.TopicID[:]...)
		e.count(len(t.Partitions))
		for i := range t.Partitions {
			e.sharePartition(&t.Partitions[i], records[i])
		}
		records = records[len(t.Partitions):]
		e.noTags()
	}
	e.count(len(resp.NodeEndpoints))
	for _, n := range resp.NodeEndpoints {
		e.int32(n.NodeID)
		e.string(n.Host)
		e.int32(n.Port)
		e.nullable(n.Rack)
		e.noTags()
	}
	e.noTags()
	return e.frame()
}

func (e *FetchEncoder) sharePartition(p *kmsg.ShareFetchResponseTopicPartition, records sockio.Part) {
	e.int32(p.Partition)
	e.int16(p.ErrorCode)
	e.nullable(p.ErrorMessage)
	e.int16(p.AcknowledgeErrorCode)
	e.nullable(p.AcknowledgeErrorMessage)
	e.int32(p.CurrentLeader.LeaderID)
	e.int32(p.CurrentLeader.LeaderEpoch)
	e.noTags()
	length := records.Length + int64(len(records.Bytes))
	e.bytesLength(length)
	if length > 0 {
		e.cuts = append(e.cuts, fetchCut{len(e.buf), records})
		e.records += length
	}
	e.count(len(p.AcquiredRecords))
	for _, a := range p.AcquiredRecords {
		e.int64(a.FirstOffset)
		e.int64(a.LastOffset)
		e.int16(a.DeliveryCount)
		e.noTags()
	}
	e.noTags()
}
