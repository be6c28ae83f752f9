package uplink

import (
	"context"
	"fmt"
	"time"

	"cairn/engine/base/plural"
	"cairn/engine/services/connect/reader"
	"cairn/engine/storage/hold"
)

func (s *stream) held() hold.Position {
	p := s.Held()
	if s.flight != nil {
		p.Planned = s.piece.to.Offset
	}
	return p
}

// noteHarm adds what has happened to the source to the status.
func (r *runner) noteHarm(harm reader.Harm) {
	loss, cause := harm.Lost, "in the source, "+harm.Cause
	if loss.Records > 0 {
		r.Lost, r.Inexact = r.Lost+loss.Records, r.Inexact || !loss.Exact
		amount := plural.Count(loss.Records, "unsent record")
		if !loss.Exact {
			amount = "up to " + amount
		}
		cause += fmt.Sprintf(": %s %s lost", amount, plural.Choose(loss.Records, "is", "are"))
	}
	r.record(loss.Records > 0 || harm.Rewound, cause)
}

// repair gives a position in the source's log to each stream that lacks one. A stream with a flight
// waits until that is settled, so that only one of the two changes its position.
func (r *runner) repair(ctx context.Context) {
	due, skipping := r.byUrgency((*stream).needsRepair), map[*stream]bool{}
	for _, s := range due {
		skipping[s] = r.direction == up && s.At.Offset == reader.Latest
	}
	for _, res := range r.source.Repair(ctx, due) {
		s := res.Partition
		if res.Err != nil {
			r.sourceFailed(s, res.Err)
			continue
		}
		if res.Moved {
			r.source.forget(s)
			s.end = s.Latest
		}
		if res.Moved && s.refill != nil {
			s.refill.restartAt(s.checkpoint(s.written), time.Now())
		}
		if res.Rewound { // the following offsets have new records
			s.overlap = overlap{}
			s.history.truncate(s.At.Offset)
		}
		if skipping[s] {
			s.history.Floor = s.At.Offset
		}
		if res.Cause != "" {
			r.noteHarm(res.Harm)
		}
		r.touch(s)
		r.urgent = true
	}
}

func (s *stream) needsRepair() bool {
	return s.topic.meta != nil && int(s.index) < len(s.topic.meta.Leaders) && s.flight == nil && !s.waiting() && !s.Readable()
}
