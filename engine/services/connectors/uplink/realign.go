package uplink

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/base/plural"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/uplink/align"
)

// history lets an uplink refill a target topic that has a new ID, or is in a new cluster:
//
//  1. Discard the planned batches, and mark the streams as unaligned (unalign). Nothing is sent to
//     the topic while it has such streams, so that its end stays that of the backup.
//  2. For each target partition, find where its streams must continue (realign, package align).
//  3. Move them there. The rest is an ordinary backlog, with its hold and its traffic limits.
//
// It is stored, and zero for most streams.
type history struct {
	// Floor is the offset below which the link has skipped records on purpose.
	Floor int64 `json:"floor,omitempty"`
	// Reached is the highest position before a refill. Another backup may have the records up to it.
	Reached int64 `json:"reached,omitempty"`
	// Orphaned is align.Source.Orphaned.
	Orphaned int64 `json:"orphaned,omitempty"`
	// While the stream is Unaligned, Written is its stream.written in the previous target topic.
	Unaligned bool  `json:"unaligned,omitempty"`
	Written   int64 `json:"written,omitempty"`
	// Remapped is align.Source.Remapped.
	Remapped bool `json:"remapped,omitempty"`
}

// truncate forgets the source offsets from end on, which get other records.
func (h *history) truncate(end int64) { h.Floor, h.Reached = min(h.Floor, end), min(h.Reached, end) }

// storedHistory omits what the position implies.
func (s *stream) storedHistory() history {
	h := s.history
	if h.Reached <= s.At.Offset {
		h.Reached = 0
	}
	return h
}

func (s *stream) unaligned() bool { return s.history.Unaligned && s.topic.meta != nil }

// unalign is called when an uplink's target topic may have been restored. The batches in flight are
// not counted as repeated, because the comparison covers them.
func (r *runner) unalign(replaced *topic) {
	for _, t := range r.topics {
		if t.target != replaced.target || t.targetID != replaced.targetID || t.target == "" {
			continue
		}
		for _, s := range t.streams {
			h := &s.history
			h.Reached = max(h.Reached, s.cursor().Offset, s.overlap.end)
			if !h.Unaligned && (h.Reached > h.Floor || s.written > 0) {
				h.Unaligned, h.Written = true, s.written
			}
			if s.flight != nil {
				r.sender.Retire(s.flight.Partition)
			}
			s.flight, s.piece, s.overlap, s.written, s.receipt, s.series = nil, nil, overlap{}, 0, receipt{}, nil
			s.acquit()
			r.source.forget(s)
		}
		t.merge.turns, t.retention = nil, retention{}
		r.touch(t.streams...)
	}
}

// unalignRestored calls unalign if an uplink's target topic was replaced by one that the link has not
// created itself: a topic that was only deleted is not refilled. It reports whether to realign.
func (r *runner) unalignRestored(t *topic) bool {
	meta := r.target.Topic(t.target)
	known := meta != nil && meta.Err == nil && meta.ID != [16]byte{} && t.targetID != [16]byte{}
	if r.direction == down || !known || meta.ID == t.targetID || meta.ID == t.createdID {
		return false
	}
	r.unalign(t)
	return slices.ContainsFunc(t.streams, (*stream).unaligned)
}

// awaitsAlignment reports whether nothing may be sent to a topic's target yet.
func (r *runner) awaitsAlignment(t *topic) bool {
	return slices.ContainsFunc(r.streams, func(s *stream) bool { return s.unaligned() && s.topic.target == t.target })
}

// realignTargets realigns the target partitions of the most urgent unaligned streams.
func (r *runner) realignTargets(ctx context.Context) {
	due := r.byUrgency(func(s *stream) bool { return s.unaligned() && s.readable() })
	due = due[:min(len(due), comparedMax)]
	r.describeTargets(ctx, due)
	for _, s := range due {
		r.account()
		if !s.unaligned() || !r.link.up || r.allowance() == 0 {
			continue
		}
		if err := r.realign(ctx, s); err != nil {
			r.target.Forget(s.topic.target)
			r.targetFailed(s, fmt.Errorf("find the records that it lacks: %w", err))
		}
	}
}

// realign moves all streams that share the target partition of one.
func (r *runner) realign(ctx context.Context, of *stream) error {
	group := slices.DeleteFunc(slices.Clone(r.streams), func(s *stream) bool { return !s.unaligned() || s.topic.target != of.topic.target })
	if err := r.adoptTarget(ctx, group); err != nil {
		return err
	}
	group = slices.DeleteFunc(group, func(s *stream) bool { return s.partition != of.partition })
	if slices.ContainsFunc(group, func(s *stream) bool { return !s.Readable() }) {
		return kerr.LeaderNotAvailable
	}
	c := &comparison{runner: r, ctx: ctx}
	target, sources := c.openTarget(of), make([]align.Source, len(group))
	for i, s := range group {
		sources[i] = c.openSource(s)
	}
	found := align.Find(target, sources)
	moves := make([]move, len(group))
	for i, s := range group {
		moves[i] = c.planMove(s, sources[i], found.Offsets[i])
	}
	if c.err != nil {
		return c.err
	}
	for i, s := range group {
		r.move(s, moves[i], target.End)
	}
	r.reduceDeficit(of.topic, surplus(target, sources, moves)-found.Doubtful)
	r.reportAlignment(of, found)
	return nil
}

// adoptTarget gives unaligned streams their partitions in the new target topic, which it creates if
// the backup lacks it. They keep their partitions, unless the topic is empty.
func (r *runner) adoptTarget(ctx context.Context, streams []*stream) error {
	before := map[*stream]int32{}
	for _, s := range streams {
		before[s] = s.partition
	}
	for _, group := range kafkaclient.GroupBy(streams, func(s *stream) *topic { return s.topic }) {
		t, emptied := group[0].topic, false
		meta, err := r.locate(ctx, t)
		if err != nil {
			return err
		}
		if meta.ID != t.targetID {
			if err := r.target.checkLoaded(ctx, t); err != nil {
				return err
			}
			ends, err := r.target.endOffsets(ctx, t)
			if err != nil {
				return err
			}
			r.unalign(t) // it may have been replaced again
			t.targetID = meta.ID
			emptied = !slices.ContainsFunc(slices.Collect(maps.Values(ends)), func(end int64) bool { return end > 0 })
			if emptied {
				r.unassign(t)
			}
		}
		if err := r.mapPartitions(ctx, t, len(meta.Leaders)); err != nil {
			return err
		}
		if emptied && slices.ContainsFunc(group, func(s *stream) bool { return s.partition != before[s] }) {
			for _, s := range streams {
				s.history.Remapped = true
			}
			r.touch(streams...)
		}
	}
	return nil
}

// move is where an unaligned stream continues.
type move struct {
	to reader.Position
	// resent counts the delivered records from there on, and expired those before that the target's
	// retention would delete. arrived counts the unacknowledged records that the target has.
	resent, expired, arrived int64
}

func (r *runner) move(s *stream, m move, targetEnd int64) {
	if m.resent+m.expired > 0 {
		r.note(codeTargetRefilled, m.describe(s, targetEnd))
	}
	if m.to.Offset > s.At.Offset {
		passed := m.to.Records - s.At.Records
		r.env.Settle(task.Outcome{Inputs: passed, Delivered: m.arrived, Filtered: passed - m.arrived})
	}
	r.Sent, r.Refilled = r.Sent+m.arrived, r.Refilled+m.resent
	if latest := max(s.Latest, s.At.Offset); m.to.Offset != s.At.Offset {
		s.Cursor = s.Ahead(m.to)
		s.Latest, s.end = latest, latest
	}
	if t := s.topic; m.resent > 0 && t.merge.before == 0 {
		t.merge.before = len(t.streams) // orders the keys of merged partitions again
	}
	s.written, s.err, s.failures, r.urgent = targetEnd, nil, 0, true
	s.history = history{Floor: s.history.Floor, Reached: s.history.Reached, Orphaned: min(s.history.Orphaned, targetEnd)}
	r.source.forget(s)
	r.touch(s)
	r.serve(s)
}

func (m move) describe(s *stream, targetEnd int64) string {
	text := fmt.Sprintf("target partition %s-%d was replaced, and ends at offset %d", s.topic.target, s.partition, targetEnd)
	if m.resent > 0 {
		text += fmt.Sprintf("; the connector refills it with offsets %d to %d of %s (%s)", m.to.Offset, s.At.Offset-1, &s.Cursor, plural.Count(m.resent, "record"))
	}
	if m.expired > 0 {
		text += fmt.Sprintf("; the connector omits %s that the target's retention would delete", plural.Count(m.expired, "record"))
	}
	return text
}

func (r *runner) reportAlignment(s *stream, found align.Result) {
	cause := fmt.Sprintf("target partition %s-%d was replaced", s.topic.target, s.partition)
	r.countRepeats(task.CodeRestoreRepeated, found.Doubtful, cause+", and the connector cannot tell whether it has these records")
	switch {
	case found.Uncertain:
		r.gaps.reportGap(found.Lost, cause+", has other producers, and could not be compared with the source")
	case found.Lost > 0:
		r.incident(task.Incident{Code: codeTargetGap, Effect: task.Gap, Records: found.Lost,
			Text: cause + ", and lacks records that this site no longer has; a backup of the site may have them"})
	}
}
