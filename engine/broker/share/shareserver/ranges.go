package shareserver

import (
	"context"
	"maps"
	"slices"
	"sync"

	"cairn/engine/broker/group"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/kafkaread"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// partitionsPerRequest limits a request to a leader.
const partitionsPerRequest = 500

// LogRange is a partition's log start offset and high watermark, according to its leader.
type LogRange struct{ Start, End int64 }

// LogRanges requests the ranges of distinct partitions from all their leaders at once. It omits the
// partitions whose leaders have not responded when the context ends.
func (s *Server) LogRanges(ctx context.Context, snap *catalog.Snapshot, partitions []group.Partition) map[group.Partition]LogRange {
	var mu sync.Mutex // protects all
	var requests sync.WaitGroup
	all := map[group.Partition]LogRange{}
	for leader, led := range byLeader(snap, partitions) {
		requests.Add(1)
		request := func() {
			defer requests.Done()
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(s.ctx, cancel)()
			found := logRanges(ctx, snap, led, func(req kmsg.Request, resp kmsg.Response) bool { return s.brokers.call(ctx, leader, req, resp) == nil })
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(all, found)
		}
		if !s.spawn(request) {
			requests.Done()
		}
	}
	requests.Wait()
	return all
}

// byLeader groups the partitions that have a leader.
func byLeader(snap *catalog.Snapshot, partitions []group.Partition) map[int32][]group.Partition {
	led := map[int32][]group.Partition{}
	for _, p := range partitions {
		if at := snap.TopicByID(p.Topic).Partition(p.Number); at != nil {
			led[snap.LeaderOf(at)] = append(led[snap.LeaderOf(at)], p)
		}
	}
	delete(led, catalog.NoLeader)
	return led
}

// leaderCall sends a request to one leader, and reports whether it has responded.
type leaderCall func(kmsg.Request, kmsg.Response) bool

// Request implements kmsg.Requestor for ListOffsets.
func (call leaderCall) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	req.SetVersion(7)
	resp := req.ResponseKind()
	if !call(req, resp) {
		return nil, kerr.BrokerNotAvailable
	}
	return resp, nil
}

// logRanges returns the ranges that one leader reports.
func logRanges(ctx context.Context, snap *catalog.Snapshot, led []group.Partition, call leaderCall) map[group.Partition]LogRange {
	ranges := map[group.Partition]LogRange{}
	for some := range slices.Chunk(led, partitionsPerRequest) {
		var requested []kafkaread.Partition
		for _, p := range some {
			requested = append(requested, kafkaread.Partition{Topic: snap.TopicByID(p.Topic).Name, Index: p.Number, LeaderEpoch: -1})
		}
		starts, err := kafkaread.ListOffsets(ctx, call, requested, kafkaread.Query{Timestamp: kafkaread.Earliest})
		if err != nil {
			break
		}
		ends, _ := kafkaread.ListOffsets(ctx, call, requested, kafkaread.Query{Timestamp: kafkaread.Latest}) // each has the error
		for i, p := range some {
			if starts[i].Err == nil && ends[i].Err == nil {
				ranges[p] = LogRange{starts[i].Offset, ends[i].Offset}
			}
		}
	}
	return ranges
}
