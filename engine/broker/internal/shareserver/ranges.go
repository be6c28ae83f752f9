package shareserver

import (
	"context"
	"maps"
	"slices"
	"sync"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/group"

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
			found := logRanges(snap, led, func(req kmsg.Request, resp kmsg.Response) bool { return s.brokers.call(ctx, leader, req, resp) == nil })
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

// logRanges returns the ranges that one leader reports.
func logRanges(snap *catalog.Snapshot, led []group.Partition, call leaderCall) map[group.Partition]LogRange {
	const earliest, latest = -2, -1
	ranges := map[group.Partition]LogRange{}
	for some := range slices.Chunk(led, partitionsPerRequest) {
		starts := listOffsets(snap, some, earliest, call)
		if starts == nil {
			break
		}
		for i, end := range listOffsets(snap, some, latest, call) {
			if starts[i] >= 0 && end >= 0 {
				ranges[some[i]] = LogRange{starts[i], end}
			}
		}
	}
	return ranges
}

// listOffsets returns an offset or -1 for each partition, or nil if the leader does not respond.
func listOffsets(snap *catalog.Snapshot, some []group.Partition, timestamp int64, call leaderCall) (offsets []int64) {
	req, resp := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1}, new(kmsg.ListOffsetsResponse)
	for _, p := range some {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: snap.TopicByID(p.Topic).Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: p.Number, CurrentLeaderEpoch: -1, Timestamp: timestamp},
		}})
	}
	if !call(req, resp) || len(resp.Topics) != len(some) {
		return nil
	}
	for _, t := range resp.Topics {
		if len(t.Partitions) != 1 {
			return nil
		}
		offsets = append(offsets, t.Partitions[0].Offset)
	}
	return offsets
}
