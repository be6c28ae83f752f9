package uplink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
)

// flushedAfter is twice the time after which a node flushes a topic with cairn.durability=replicated.
const flushedAfter = time.Minute

// refill lets a downlink copy records again that its local topic has acknowledged and then lost:
//
//  1. Each delivery keeps a checkpoint that is old enough to be flushed, and the target's leader epoch.
//  2. If that epoch later ends below stream.written, the log was truncated.
//  3. The stream returns to the checkpoint, and skips the records that are left (overlap.go).
//
// The exported fields are stored.
type refill struct {
	Epoch   int32      `json:"epoch"`
	Flushed checkpoint `json:"flushed"`

	// recent replaces Flushed once it is old enough.
	recent                checkpoint
	recentAt, deliveredAt time.Time
	// blocked means that the target could not be checked, so nothing may be added to it.
	blocked bool
}

// checkpoint is a position in the source. In the target, the records before it are below Written, and
// the later ones begin at Next or above.
type checkpoint struct {
	Offset  int64 `json:"offset"`
	Epoch   int32 `json:"epoch"`
	Records int64 `json:"records"`
	Written int64 `json:"written"`
	Next    int64 `json:"next"`
}

func (s *stream) checkpoint(next int64) checkpoint {
	return checkpoint{s.At.Offset, s.At.Epoch, s.At.Records, s.written, next}
}

// delivered takes the checkpoint before a batch that has just been acknowledged.
func (f *refill) delivered(before checkpoint, now time.Time) {
	switch {
	case now.Sub(f.deliveredAt) >= flushedAfter:
		f.Flushed, f.recent, f.recentAt = before, before, now
	case now.Sub(f.recentAt) >= flushedAfter:
		f.Flushed, f.recent, f.recentAt = f.recent, before, now
	}
	f.deliveredAt = now
}

// restartAt discards all other checkpoints.
func (f *refill) restartAt(c checkpoint, now time.Time) {
	f.Flushed, f.recent, f.recentAt, f.deliveredAt = c, c, now, now
}

// trackDelivery is called before a stream moves past its delivered flight.
func (r *runner) trackDelivery(s *stream) {
	if r.direction == up {
		return
	}
	if s.refill == nil {
		s.refill = &refill{Epoch: -1}
	}
	s.refill.Epoch = max(s.refill.Epoch, r.target.Topic(s.topic.target).LeaderOf(s.partition).Epoch)
	s.refill.delivered(s.checkpoint(s.flight.End), time.Now())
}

// checkTargets rewinds the streams whose target partition has lost records.
func (r *runner) checkTargets(ctx context.Context) {
	streams := slices.DeleteFunc(slices.Clone(r.streams), func(s *stream) bool { return s.refill == nil })
	unavailable := r.target.refresh(ctx, streams)
	for _, s := range streams {
		err := unavailable
		if err == nil {
			err = r.checkTarget(ctx, s)
		}
		s.refill.blocked = err != nil && (s.flight != nil || s.behind())
		if s.refill.blocked && !time.Now().Before(s.retryAt) {
			r.targetFailed(s, err)
		}
		if kafkaclient.Is(err, kafkaclient.ErrStalled, context.DeadlineExceeded) {
			unavailable = err // one timeout stands for the rest
		}
	}
}

func (r *runner) checkTarget(ctx context.Context, s *stream) error {
	meta := r.target.Topic(s.topic.target)
	if errors.Is(meta.Err, kerr.UnknownTopicOrPartition) || meta.Err == nil && meta.ID != s.topic.targetID {
		r.restartMirror(s.topic)
		return nil // assign handles a replaced topic
	}
	l := &kafkaclient.EpochLookup{Partition: s.destination().Partition, Leader: meta.LeaderOf(s.partition), Epoch: s.refill.Epoch}
	switch {
	case l.Leader.Broker < 0:
		return kerr.LeaderNotAvailable
	case l.Leader.Epoch <= l.Epoch:
		return nil
	case l.Epoch >= 0:
		if r.target.Client.EpochEnds(ctx, []*kafkaclient.EpochLookup{l}); l.Err != nil {
			return l.Err
		}
		if l.End >= 0 && l.End < s.written {
			r.rewind(s, l.End)
		}
	}
	s.refill.Epoch = l.Leader.Epoch
	return nil
}

// rewind returns a stream to its checkpoint, because the target was truncated at the given offset.
func (r *runner) rewind(s *stream, end int64) {
	c, latest := s.refill.Flushed, max(s.Latest, s.At.Offset)
	cause := fmt.Sprintf("%s-%d was truncated from offset %d to %d", s.topic.target, s.partition, s.written, end)
	if end < c.Written {
		r.incident(task.Incident{Code: codeTargetGap, Effect: task.Gap, Records: c.Written - end, Text: fmt.Sprintf(
			"%s, and %s is copied again only from offset %d; lower the connector's offsets to copy more", cause, &s.Cursor, c.Offset)})
	} else {
		r.note(codeTargetRefilled, cause+", and the lost records are copied again")
	}
	c.Written, c.Next = min(c.Written, end), min(c.Next, end)
	s.refill.restartAt(c, time.Now())
	s.overlap = overlap{end: max(s.overlap.end, s.cursor().Offset)}
	s.Cursor, s.flight, s.piece = s.Ahead(reader.Stored(c.Offset, c.Epoch, c.Records)), nil, nil
	s.written, s.Latest, s.end = c.Next, latest, latest
	s.acquit()
	r.sender.Retire(s.destination().Partition)
	r.source.forget(s)
	r.touch(s)
}
