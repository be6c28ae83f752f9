package uplink

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// gapDetector reports the acknowledged records that an uplink's target has lost, unless it was
// restored (realign.go). Such a loss shows only after later batches have arrived, so a refill would
// break their order. It does not use leader epochs, because they are reliable only with a metadata
// request for each batch. For a downlink, it reports only a replaced topic.
type gapDetector struct {
	direction direction
	target    targetCluster
	sender    *delivery.Sender
	// streams returns those of the selected topics, by topic and partition. Discovery changes them.
	streams func() []*stream
	// touch marks streams for the next write of the state.
	touch    func(...*stream)
	unassign func(*topic)
	// unalignRestored reports whether a target topic was restored, and if so prepares its refill.
	unalignRestored func(*topic) bool
	addDeficit      func(target string, records int64)
	incident        func(task.Incident)
	config          settings.Config
	// hasAllowance reports whether the monthly allowance has bytes left.
	hasAllowance func() bool
	// verifyAt is when all streams are verified again, and retryAt when the unverified ones are.
	verifyAt, retryAt time.Time
	retries           int
}

// checkOffset reports a loss if a delivered flight was stored below the end of an earlier one.
func (g *gapDetector) checkOffset(s *stream, f *delivery.Flight) {
	if g.direction == down || f.BaseMax < 0 || f.BaseMax >= max(s.written, f.End) {
		return
	}
	if lost := g.lowerWritten(f.Destination, f.BaseMax); lost > 0 {
		g.reportGap(lost, fmt.Sprintf("target partition %s-%d went back from offset %d to %d", f.Topic, f.Index, f.BaseMax+lost, f.BaseMax))
		g.target.Forget(f.Topic) // the whole topic may have been replaced
	}
}

// checkSequence reports a loss if the target has refused a flight because it lacks the batch before.
// Unlike checkOffset, this works after other producers have filled the lost offsets.
func (g *gapDetector) checkSequence(ctx context.Context, f *delivery.Flight) {
	if g.direction == down {
		return
	}
	gap, found := g.sender.FindGap(ctx, f)
	if !found {
		return
	}
	if offsets := g.lowerWritten(f.Destination, gap.End); gap.Records == 0 && gap.End >= 0 {
		gap.Records = offsets
	}
	g.reportGap(gap.Records, fmt.Sprintf("target partition %s-%d has lost acknowledged records", f.Topic, f.Index))
}

// checkReplacement reports the records that a replaced target topic lacks. A restore keeps offsets,
// so a topic of this site alone is complete if its partitions end where they did.
func (g *gapDetector) checkReplacement(ctx context.Context, t *topic) error {
	sent := slices.DeleteFunc(slices.Clone(t.streams), func(s *stream) bool { return !s.hasSent() })
	if len(sent) == 0 {
		return nil
	}
	ends, err := g.target.endOffsets(ctx, t)
	if err != nil {
		return err
	}
	var lost int64
	uncertain := !exclusive(g.config) || slices.Contains(g.sender.Shared, t.target)
	for _, s := range sent {
		uncertain = uncertain || s.written == unknownOffset
		lost += g.lowerWritten(s.destination(), ends[s.partition])
		s.written = 0
	}
	g.touch(sent...)
	switch cause := fmt.Sprintf("target topic %s was replaced", t.target); {
	case g.direction == up && (lost > 0 || uncertain):
		g.addDeficit(t.target, lost)
		g.incident(task.Incident{Code: codeTargetGap, Effect: task.Gap, Key: t.target, Records: lost,
			Text: cause + "; unless that topic is restored from a backup, lower the connector's offsets to send the missing records again"})
	case lost > 0:
		g.reportGap(lost, cause)
	}
	return nil
}

// hasSent reports whether the target partition is expected to have records of the stream.
func (s *stream) hasSent() bool { return s.partition >= 0 && s.written != 0 && s.At.Offset > 0 }

// lowerWritten moves all streams of a target partition back to its new end, so that a loss counts
// once. It returns the number of lost offsets.
func (g *gapDetector) lowerWritten(d delivery.Destination, end int64) (lost int64) {
	for _, s := range g.streams() {
		if s.destination() == d {
			lost, s.written = max(lost, s.written-end), min(s.written, end)
			s.receipt, s.series = receipt{}, nil
			g.touch(s)
		}
	}
	return lost
}

func (g *gapDetector) reportGap(records int64, cause string) {
	g.incident(task.Incident{Code: codeTargetGap, Effect: task.Gap, Records: records,
		Text: cause + "; lower the connector's offsets to send the missing records again"})
}
