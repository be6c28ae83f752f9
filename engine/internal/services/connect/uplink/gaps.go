package uplink

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/internal/servicekit/kafkaclient"
	"cairn/engine/internal/services/connect/delivery"
	"cairn/engine/internal/services/connect/task"
)

// An uplink reports the acknowledged records that its target has lost. It does not refill them as a
// downlink does: its hold has released them, and it may lack the permission to compare. It does not
// use leader epochs either, because they are reliable only with a metadata request for each batch.

// checkOffset reports a loss if a delivered flight was stored below the end of an earlier one.
func (r *runner) checkOffset(s *stream, f *delivery.Flight) {
	if r.direction == down || f.BaseMax < 0 || f.BaseMax >= max(s.written, f.End) {
		return
	}
	if lost := r.lowerWritten(f.Destination, f.BaseMax); lost > 0 {
		r.reportGap(lost, fmt.Sprintf("target partition %s-%d went back from offset %d to %d", f.Topic, f.Index, f.BaseMax+lost, f.BaseMax))
		r.target.Forget(f.Topic) // the whole topic may have been replaced
	}
}

// checkSequence reports a loss if the target has refused a flight because it lacks the batch before.
// Unlike checkOffset, this works after other producers have filled the lost offsets.
func (r *runner) checkSequence(ctx context.Context, f *delivery.Flight) {
	if r.direction == down {
		return
	}
	gap, found := r.sender.FindGap(ctx, f)
	if !found {
		return
	}
	if offsets := r.lowerWritten(f.Destination, gap.End); gap.Records == 0 && gap.End >= 0 {
		gap.Records = offsets
	}
	r.reportGap(gap.Records, fmt.Sprintf("target partition %s-%d has lost acknowledged records", f.Topic, f.Index))
}

// checkReplacement reports the records that a replaced target topic lacks. A restore keeps offsets,
// so a topic of this site alone is complete if its partitions end where they did.
func (r *runner) checkReplacement(ctx context.Context, t *topic) error {
	sent := slices.DeleteFunc(slices.Clone(t.streams), func(s *stream) bool { return !s.hasSent() })
	if r.direction == down || len(sent) == 0 {
		return nil
	}
	ends, err := r.targetEnds(ctx, t)
	if err != nil {
		return err
	}
	var lost int64
	uncertain := !exclusive(r.env.Config) || slices.Contains(r.sender.Shared, t.target)
	for _, s := range sent {
		uncertain = uncertain || s.written == unknownOffset
		lost += r.lowerWritten(s.destination(), ends[s.partition])
		s.written = 0
	}
	r.touch(sent...)
	if lost > 0 || uncertain {
		r.reportGap(lost, fmt.Sprintf("target topic %s was replaced", t.target))
	}
	return nil
}

// checkNewCluster checks all topics at once, because an idle topic never reaches assign.
func (r *runner) checkNewCluster(ctx context.Context) {
	if r.direction == down {
		return
	}
	sent := slices.DeleteFunc(slices.Clone(r.streams), func(s *stream) bool { return !s.hasSent() })
	unavailable := r.refreshTargets(ctx, sent)
	for _, s := range slices.CompactFunc(sent, func(a, b *stream) bool { return a.topic == b.topic }) {
		err := unavailable
		if err == nil {
			err = r.checkReplacement(ctx, s.topic)
		}
		if err != nil {
			r.reportGap(0, fmt.Sprintf("target topic %s could not be checked in the new cluster (%v)", s.topic.target, err))
		}
		if kafkaclient.Is(err, kafkaclient.ErrStalled, context.DeadlineExceeded) {
			unavailable = err // one timeout stands for the rest
		}
	}
}

// hasSent reports whether the target partition is expected to have records of the stream.
func (s *stream) hasSent() bool { return s.partition >= 0 && s.written != 0 && s.At.Offset > 0 }

// targetEnds returns the end offsets of a described target topic. A missing topic has none.
func (r *runner) targetEnds(ctx context.Context, t *topic) (map[int32]int64, error) {
	meta := r.target.Topic(t.target)
	if meta.Err != nil && !errors.Is(meta.Err, kerr.UnknownTopicOrPartition) {
		return nil, meta.Err
	}
	var lookups []*kafkaclient.Lookup
	for i := range meta.Leaders {
		lookups = append(lookups, r.targetLookup(t, int32(i), kafkaclient.Latest))
	}
	r.target.Client.ListOffsets(ctx, lookups, false)
	ends := map[int32]int64{}
	for _, l := range lookups {
		if l.Err != nil {
			return nil, l.Err
		}
		ends[l.Index] = l.Offset
	}
	return ends, nil
}

// lowerWritten moves all streams of a target partition back to its new end, so that a loss counts
// once. It returns the number of lost offsets.
func (r *runner) lowerWritten(d delivery.Destination, end int64) (lost int64) {
	for _, s := range r.streams {
		if s.written > end && s.destination() == d {
			lost, s.written = max(lost, s.written-end), end
			r.touch(s)
		}
	}
	return lost
}

func (r *runner) reportGap(records int64, cause string) {
	r.incident(task.Incident{Code: codeTargetGap, Effect: task.Gap, Records: records,
		Text: cause + "; lower the connector's offsets to send the missing records again"})
}
