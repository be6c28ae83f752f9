package kafkaserver

import (
	"math"
	"time"

	"cairn/engine/access/acl"
	"cairn/engine/api/periodquery"
	"cairn/engine/broker/batch"
	"cairn/engine/broker/seglog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// periodSearchTime is how long one request may extend the period index. The client then sends another.
const periodSearchTime = 300 * time.Millisecond

// findPeriod serves a ListOffsets request that carries a query of package periodquery, on the
// connection's reader goroutine. It needs the right to read the topic. A malformed query, or one for
// several topics, gets INVALID_REQUEST.
func findPeriod(s *Server, r *request, req *kmsg.ListOffsetsRequest, query []byte) *kmsg.ListOffsetsResponse {
	ctx, deadline := r.context(), s.deps.Clock.Now().Mono+periodSearchTime
	search := seglog.PeriodSearch{Turn: s.searchTurn, Expired: func() bool { return s.deps.Clock.Now().Mono >= deadline }}
	resp := kmsg.NewPtrListOffsetsResponse()
	for i := range req.Topics {
		in := &req.Topics[i]
		topic, code := r.findTopic(s.deps.Catalog.Current(), in.Topic, [16]byte{}, false, acl.Read)
		period, ranges, ok := periodquery.ParseQuery(query, len(in.Partitions))
		if !ok || len(req.Topics) > 1 {
			code = kerr.InvalidRequest.Code
		}
		search.Times = spanOf(period)
		out := kmsg.ListOffsetsResponseTopic{Topic: in.Topic}
		for j := range in.Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition, p.ErrorCode = in.Partitions[j].Partition, code
			out.Partitions = append(out.Partitions, p)
			if code != codeNone {
				continue
			}
			result := &out.Partitions[j]
			_, v, leaderCode := s.findLeader(topic, p.Partition)
			if result.ErrorCode = leaderCode; leaderCode != codeNone {
				continue
			}
			found := periodquery.Collector{Max: periodquery.RangesMax(len(in.Partitions))}
			next := search.Run(ctx, v.Log, ranges[j].Start, ranges[j].End, func(start, end int64) {
				found.Add(periodquery.Range{Start: start, End: end})
			})
			result.UnknownTags.Set(periodquery.Tag, periodquery.EncodeResult(next, found.Ranges()))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// spanOf returns the timestamps that a period includes.
func spanOf(p periodquery.Period) batch.TimeSpan {
	switch {
	case p.To == math.MaxInt64:
		return batch.TimeSpan{First: p.From, Last: p.To}
	case p.To <= p.From:
		return batch.TimeSpan{First: 1} // none
	}
	return batch.TimeSpan{First: p.From, Last: p.To - 1}
}
