package uplink

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
)

// formerMax is how many of this cluster's earlier IDs a link remembers.
const formerMax = 8

// A task whose state has come from a backup takes these steps before it sends anything. They can be
// repeated, because task.RestoredKey is deleted only after their result is stored.
//
//  1. Discard the planned batches, and with them the original's producer IDs (loadRestore).
//  2. Replace the IDs of this cluster's topics (mapRestored).
//  3. Once the source's topics are known, mark what the original may have delivered (markOverlaps).

func (r *runner) loadRestore() {
	value := r.env.State.Get(task.RestoredKey)
	if value == nil {
		return
	}
	r.restored = &stored.Restore{Cluster: r.env.Origin}
	_ = json.Unmarshal(value, r.restored) // without it, the current topics count
	if !slices.Contains(r.Former, r.restored.Cluster) {
		r.Former = append(r.Former[max(len(r.Former)+1-formerMax, 0):], r.restored.Cluster)
	}
	for _, t := range r.topics {
		for _, s := range t.streams {
			if s.refill = nil; s.flight != nil {
				s.written, s.flight, s.piece = s.flight.End, nil, nil
			}
		}
		r.touch(t.streams...)
	}
}

func (r *runner) mapRestored(ctx context.Context) error {
	var streams []*stream
	for _, t := range r.sortedTopics() {
		if local := r.restored.Topics[t.target]; r.direction == down && bytes.Equal(local.Was, t.targetID[:]) {
			copy(t.targetID[:], local.ID)
		}
		streams = append(streams, t.streams...)
	}
	r.touch(streams...)
	if r.direction == down {
		return nil
	}
	if _, err := r.source.Restore(ctx, streams); err != nil {
		return err
	}
	for _, s := range streams {
		if s.topic.id = s.topic.streams[0].TopicID; s.At.Offset < s.Latest {
			s.overlap.end = s.Latest
		}
		if _, listed := r.restored.Topics[s.topic.name]; !listed { // the overlap can include new records
			s.written = unknownOffset
		}
	}
	return nil
}

func (r *runner) markOverlaps() {
	for _, t := range r.sortedTopics() {
		name := t.name
		if r.direction == down {
			name = targetName(r.env.Config, t.name)
		}
		local, listed := r.restored.Topics[name]
		if r.direction == up && !bytes.Equal(local.ID, t.id[:]) || !listed && t.target == "" {
			continue
		}
		skips := false
		for _, s := range t.streams {
			if local.Was == nil {
				s.written = unknownOffset
			}
			skips = s.markOverlap(local.Ends, r.direction) || skips
		}
		if r.touch(t.streams...); skips {
			r.incident(task.Incident{Code: codeRestoreSkipped, Effect: task.Gap, Text: fmt.Sprintf(
				"the backup has no position in topic %s, and start.from=latest skips what was not yet copied; set the offsets to copy it", t.name)})
		}
	}
	r.restored, r.urgent = nil, true
}

// markOverlap takes the restored end offsets of the local topic. It reports whether start.from makes
// the stream skip records.
func (s *stream) markOverlap(ends []int64, d direction) (skips bool) {
	latest := s.At.Offset == reader.Latest
	if d == down {
		if grown := s.partition < 0 || int(s.partition) >= len(ends) || ends[s.partition] > s.written; grown && !latest {
			s.overlap.end = math.MaxInt64
		}
		return latest
	}
	var end int64 // of a partition that was added after the restore
	if int(s.index) < len(ends) {
		end = ends[s.index]
	}
	if latest {
		s.At = reader.At(end)
	}
	if s.overlap.end = 0; s.At.Offset < end {
		s.overlap.end = end
	}
	return latest && end > 0
}
