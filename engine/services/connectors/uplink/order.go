package uplink

import (
	"context"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// merge orders the backlogs of source partitions that share a target partition, after they have been
// assigned. Added partitions move keys, and compaction would keep an old value that arrives last.
//
//  1. The backlogs take turns, lowest partition first. That needs no clock.
//  2. An uplink first reads the keys of a compacted topic. If a key has moved to a lower partition,
//     the turns are divided so that its newest value arrives last (turns.go).
//
// Only before is stored. After a restart, the remaining backlogs are scheduled again.
type merge struct {
	// before is the number of partitions before the topic grew, or 0 if there is nothing to order.
	before int
	// turns has the remaining turns of each target partition. It is nil until they are scheduled.
	turns map[int32][]turn
	// leaders are those whose logs the turns refer to.
	leaders []kafkaclient.Leader
}

// turnEnd returns the offset below which the stream may send.
func (s *stream) turnEnd() int64 {
	switch turns := s.topic.merge.turns[s.partition]; {
	case len(turns) == 0:
		return math.MaxInt64
	case turns[0].partition == s.index:
		return turns[0].end
	}
	return 0
}

// inTurn reports whether an assigned stream may send its next piece.
func (r *runner) inTurn(ctx context.Context, s *stream) bool {
	if t := s.topic; t.merge.before > 0 && t.merge.turns == nil {
		if err := r.scheduleTurns(ctx, t); err != nil {
			r.failed(s, fmt.Errorf("order the partitions of topic %s: %w", t.name, err), false)
			return false
		}
		r.serve(s)
	}
	if s.next != nil && s.next.last >= s.turnEnd() {
		s.next = nil
	}
	return s.next != nil
}

// endTurns removes the turns that are over.
func (r *runner) endTurns(t *topic) {
	m := &t.merge
	if m.turns == nil || t.meta == nil || !slices.Equal(m.leaders, t.meta.Leaders) { // a new leader's log can be shorter
		m.turns = nil
		return
	}
	for target, turns := range m.turns {
		rest := turns
		for len(rest) > 0 && t.streams[rest[0].partition].At.Offset >= rest[0].end {
			rest = rest[1:]
		}
		if m.turns[target], r.pollDue = rest, r.pollDue || len(rest) < len(turns); len(rest) == 0 {
			delete(m.turns, target)
		} else if next := t.streams[rest[0].partition]; len(rest) < len(turns) {
			next.end = max(next.end, rest[0].end)
		}
	}
	if len(m.turns) == 0 {
		*m = merge{}
		r.touch(t.streams...)
	}
}

func (r *runner) scheduleTurns(ctx context.Context, t *topic) error {
	groups, err := r.mergedBacklogs(ctx, t)
	var compacted bool
	if len(groups) > 0 {
		compacted, err = r.compacted(ctx, t)
	}
	if err != nil {
		return err
	}
	before, now := t.merge.before, len(t.streams)
	all, doubts, unread := map[int32][]turn{}, int64(0), false
	for _, backlogs := range groups {
		var keys keyIndex
		if compacted && r.direction == up { // a downlink would transfer the records twice
			if keys, err = r.indexKeys(ctx, t, backlogs); err != nil {
				return err
			}
		}
		fences, doubtful := keys.fences(int32(before))
		if turns, ignored := schedule(backlogs, fences); compacted || before < now {
			all[t.streams[backlogs[0].partition].partition], doubts = turns, doubts+doubtful+ignored
		}
		unread = unread || keys.spans == nil && !movesUp(backlogs, before, now)
	}
	if compacted && before < now && (doubts > 0 || unread) {
		r.incident(task.Incident{Code: codeKeyOrder, Effect: task.Altered, Records: doubts, Text: fmt.Sprintf(
			"topic %s has grown from %d to %d partitions, which share partitions of %s, and the order of the keys that moved is uncertain; "+
				"compaction may keep an old value, so produce the current values again", t.name, before, now, t.target)})
		before = now // a restart does not report it again
		r.touch(t.streams...)
	}
	t.merge = merge{before, all, t.meta.Leaders}
	r.endTurns(t)
	return nil
}

// mergedBacklogs returns the backlogs of each target partition that has several. They include open
// transactions, behind which older values can wait.
func (r *runner) mergedBacklogs(ctx context.Context, t *topic) ([][]turn, error) {
	var ends []*kafkaclient.Lookup
	for _, group := range kafkaclient.GroupBy(t.streams, func(s *stream) int32 { return s.partition }) {
		for _, s := range group {
			if len(group) > 1 && int(s.index) < len(t.meta.Leaders) {
				ends = append(ends, &kafkaclient.Lookup{Partition: s.Name, Broker: t.meta.LeaderOf(s.index).Broker, Timestamp: kafkaclient.Latest})
			}
		}
	}
	r.source.Client.ListOffsets(ctx, ends, false)
	var backlogs []turn
	for _, end := range ends {
		switch at := t.streams[end.Index].At.Offset; {
		case end.Err != nil:
			r.discoverAt = time.Time{}
			return nil, end.Err
		case at < 0:
			return nil, kerr.OffsetNotAvailable
		case at < end.Offset:
			backlogs = append(backlogs, turn{end.Index, end.Offset})
		}
	}
	groups := kafkaclient.GroupBy(backlogs, func(b turn) int32 { return t.streams[b.partition].partition })
	return slices.DeleteFunc(groups, func(group []turn) bool { return len(group) == 1 }), nil
}

// compacted reports whether the source or the target topic is known to be compacted.
func (r *runner) compacted(ctx context.Context, t *topic) (bool, error) {
	settings, err := topicSettings(ctx, r.source.Client, t.name)
	if err == nil && !compacts(settings) {
		settings, _ = topicSettings(ctx, r.target.Client, t.target) // a target need not tell
	}
	return compacts(settings), err
}

// indexKeys reads the backlogs. The result is zero if they exceed a limit.
func (r *runner) indexKeys(ctx context.Context, t *topic, backlogs []turn) (keyIndex, error) {
	keys, fits, read := keyIndex{spans: map[uint64][]span{}}, true, int64(0)
	for _, b := range backlogs {
		s := t.streams[b.partition]
		q := visiting(b.end, func(offset int64, record *delivery.Record) bool {
			fits = record.Key == nil || keys.add(maphash.Bytes(r.seed, record.Key), s.index, mark{offset, record.Timestamp})
			return fits
		})
		for at := s.At; at.Offset < b.end; {
			p, err := r.build(ctx, s, at, q)
			if err != nil {
				r.sourceFailed(s, err)
				return keyIndex{}, err
			}
			if read += p.stored; !fits || read > limits.UplinkOrderedBytesMax {
				return keyIndex{}, nil
			}
			if p.to.Offset == at.Offset { // a transaction is open
				return keyIndex{}, nil
			}
			at = p.to
		}
	}
	return keys, nil
}
