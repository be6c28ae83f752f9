package uplink

import (
	"context"
	"slices"

	"cairn/engine/services/connect/delivery"
)

// seriesMax bounds a stream's state, and the batches that its verification downloads.
const seriesMax = 4

// seriesStreamsMax is the number of streams up to which a link stores its series. A stream then takes
// up to 1 KiB, and all chunks of a topic must fit in limits.TaskChangeBytesMax.
const seriesStreamsMax = 500

// series describes one producer's batches since a stream's last verification, except the batch of
// stream.receipt. A partition that has lost all batches of a producer accepts any sequence number
// from it, so the last batch proves nothing about the others. Such a loss includes the first one.
type series struct {
	First receipt `json:"first"`
	// Records counts all the producer's records up to the end of the series.
	Records int64 `json:"records"`
}

// addToSeries takes a receipt that is not kept as stream.receipt.
func (s *stream) addToSeries(r receipt) {
	p := s.planOf(r)
	records := int64(p.Sequence) + int64(p.Count)
	switch i := slices.IndexFunc(s.series, func(e series) bool { return e.First.producer() == p.Producer }); {
	case r == receipt{}:
	case i >= 0:
		s.series[i].Records = max(s.series[i].Records, records)
	default:
		s.series = append(s.series[:min(len(s.series), seriesMax-1)], series{r, records})
	}
}

// limitSeries sets state.large. A link that has become large rewrites the chunks that have series.
func (st *state) limitSeries() {
	streams := 0
	for _, t := range st.topics {
		streams += len(t.streams)
	}
	wasLarge := st.large
	st.large = streams > seriesStreamsMax
	if wasLarge || !st.large {
		return
	}
	for _, t := range st.topics {
		for _, s := range t.streams {
			if len(s.series) > 0 {
				st.touch(s)
			}
		}
	}
}

// verifySeries looks for the first batch of each series of a target partition, given the evidence
// about its last batch. It returns an upper bound of the lost records, or false if it must be retried.
func (g *gapDetector) verifySeries(ctx context.Context, streams []*stream, last *delivery.Evidence, maySearch func() bool) (lost int64, done bool) {
	searchable := last.Known || last.Log == delivery.Present // the target grants Read, and keeps producer IDs
	for _, s := range streams {
		for len(s.series) > 0 {
			first := s.series[0].First
			e := &delivery.Evidence{Plan: s.planOf(first), End: first.searchEnd(last.End)}
			if searchable {
				if g.target.Topic(e.Plan.Topic) == nil || !maySearch() {
					return 0, false
				}
				g.target.Query(ctx, delivery.QueryLog, []*delivery.Evidence{e})
			}
			switch {
			case e.Err != nil:
				return 0, false
			case e.Log == delivery.Absent: // retention and compaction give Unknown
				return seriesRecords(streams), true
			}
			s.series = s.series[1:]
			g.touch(s)
		}
	}
	return 0, true
}

// seriesRecords counts each producer once, because the streams share its sequence numbers.
func seriesRecords(streams []*stream) (sum int64) {
	records := map[delivery.Producer]int64{}
	for _, s := range streams {
		for _, e := range s.series {
			records[e.First.producer()] = max(records[e.First.producer()], e.Records)
		}
	}
	for _, n := range records {
		sum += n
	}
	return sum
}
