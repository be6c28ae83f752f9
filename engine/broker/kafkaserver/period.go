package kafkaserver

import (
	"math"
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/periodquery"
	"cairn/engine/storage/seglog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// periodSearchTime is how long one request may extend the period index. The client then sends another.
const periodSearchTime = 300 * time.Millisecond

// periodLookup serves one ListOffsets request that carries a query of package periodquery, on the
// connection's reader goroutine. Its partitions share one search, and so one time limit.
type periodLookup struct {
	s         *Server
	r         *request
	search    seglog.PeriodSearch
	rangesMax int
}

// run needs the right to read the topic. A malformed query, or one for several topics, gets
// INVALID_REQUEST.
func (l *periodLookup) run(req *kmsg.ListOffsetsRequest, query []byte) *kmsg.ListOffsetsResponse {
	clock := l.s.deps.Clock
	deadline := clock.Now().Mono + periodSearchTime
	l.search.Semaphore, l.search.Expired = l.s.searchSlot, func() bool { return clock.Now().Mono >= deadline }
	resp := kmsg.NewPtrListOffsetsResponse()
	for i := range req.Topics {
		in := &req.Topics[i]
		topic, code := l.r.findTopic(l.s.deps.Catalog.Current(), in.Topic, [16]byte{}, false, acl.Read)
		period, ranges, ok := periodquery.ParseQuery(query, len(in.Partitions))
		if !ok || len(req.Topics) > 1 {
			code = kerr.InvalidRequest.Code
		}
		l.search.Times, l.rangesMax = spanOf(period), periodquery.RangesMax(len(in.Partitions))
		out := kmsg.ListOffsetsResponseTopic{Topic: in.Topic}
		for j := range in.Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition, p.ErrorCode = in.Partitions[j].Partition, code
			if code == codeNone {
				p.ErrorCode = l.find(topic, ranges[j], &p)
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// find searches a range of one partition, and sets the result or returns an error code.
func (l *periodLookup) find(t *catalog.Topic, r periodquery.Range, out *kmsg.ListOffsetsResponseTopicPartition) int16 {
	_, v, code := l.s.findLeader(t, out.Partition)
	if code != codeNone {
		return code
	}
	found := periodquery.Collector{Max: l.rangesMax}
	next := l.search.Run(l.r.context(), v.Log, r.Start, r.End, func(start, end int64) {
		found.Add(periodquery.Range{Start: start, End: end})
	})
	out.UnknownTags.Set(periodquery.Tag, periodquery.EncodeResult(next, found.Ranges()))
	return codeNone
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
