package uplink

import (
	"context"
	"fmt"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// deadLetterTimeout lets the other topics continue while the dead letter topic is unavailable.
const deadLetterTimeout = 30 * time.Second

// settle acts on the stage of a stream's flight.
func (r *runner) settle(ctx context.Context, s *stream) error {
	f, p := s.flight, s.piece
	switch f.Stage {
	case delivery.Ready:
		return nil
	case delivery.Uncertain:
		r.targetFailed(s, f.Err)
		return nil
	case delivery.Delivered:
		s.trial.classifier.Succeeded(requestOf(f))
		if s.trial.next(); p.to.Offset >= s.trial.splitEnd {
			s.acquit()
		}
		r.trackDelivery(s)
		r.gaps.checkOffset(s, f)
		r.gaps.keepReceipt(s, f)
		r.retention.check(ctx, s.topic, f, p)
		s.flight, s.piece, s.written = nil, nil, f.After
		r.delivered(s, p)
		return nil
	case delivery.Dropped:
		r.gaps.checkSequence(ctx, f)
	}
	s.flight, s.piece = nil, nil
	r.source.forget(s)
	r.touch(s)
	r.serve(s)
	s.end = max(s.end, p.to.Offset)
	switch refusal := delivery.RefusalOf(f.Err); {
	case f.Err == nil:
		s.acquit()
	case delivery.NoResponse(f.Err):
		verdict := s.trial.verdict
		s.trial.next()
		return r.reject(ctx, s, f, p, verdict)
	case refusal == delivery.BadCodec && r.lowerCodec(f.Data):
	case refusal == delivery.BadCodec:
		r.targetFailed(s, fmt.Errorf("%w; check compression.type and enable.idempotence", f.Err))
	case refusal == delivery.NotRefused:
		r.targetFailed(s, f.Err)
	case refusal == delivery.TooLarge && p.count == 1 && r.makeRoom(ctx, s, f):
	case refusal == delivery.BadTimestamp && r.narrowWindow(s, p, f.Err):
	default:
		return r.reject(ctx, s, f, p, s.trial.classifier.Failed(requestOf(f), signalOf(f.Err)))
	}
	return nil
}

func (r *runner) delivered(s *stream, p *piece) {
	r.Sent, r.Restamped = r.Sent+int64(p.count), r.Restamped+int64(p.restamped)
	s.topic.deliveredAt = time.Now()
	r.recheck.deliveredAt = s.topic.deliveredAt
	r.env.Meters.Records.Add(int64(p.count))
	r.env.Meters.Bytes.Add(p.payload)
	if s.refusals = 0; s.countMax > 0 {
		if s.countMax *= 2; s.countMax > 1<<20 {
			s.countMax = 0
		}
	}
	if p.restamped > 0 {
		r.tally.restampedAt = time.Now()
	}
	r.pass(s, p, task.Outcome{Delivered: int64(p.count)})
}

// pass moves a stream to the end of a piece. The outcome is that of the records that were not skipped.
func (r *runner) pass(s *stream, p *piece, o task.Outcome) {
	o.Inputs, o.Filtered = p.to.Records-p.from.Records, p.skipped
	r.Skipped, r.Dead = r.Skipped+o.Filtered, r.Dead+o.DeadLettered
	r.env.Settle(o)
	r.tally.passed, r.tally.offsets = r.tally.passed+p.stored, r.tally.offsets+p.to.Offset-p.from.Offset
	s.At, s.err, s.failures, s.retryAt = p.to, nil, 0, time.Time{}
	s.raises = 0
	// Without a plan, nothing else would write the position while skipped records keep coming.
	r.urgent = r.urgent || time.Since(r.tally.committed) > time.Minute && p.count == 0
	if s.At.Offset >= s.turnEnd() {
		r.endTurns(s.topic)
	}
	r.touch(s)
	r.serve(s)
}

func (r *runner) deadLetter(ctx context.Context, s *stream, p *piece, letter task.DeadLetter) error {
	letter.Record.Topic, letter.Record.Partition = s.topic.name, s.index
	// A dead letter that a link refuses would become another one, without end.
	if r.direction == down || s.topic.name != r.env.Config.String(task.DeadLettersSetting) {
		writing, cancel := context.WithTimeout(ctx, deadLetterTimeout)
		defer cancel()
		if err := r.env.DeadLetter(writing, letter); err != nil {
			if ctx.Err() != nil {
				return err
			}
			s.next = nil
			r.failed(s, err, false)
			return nil
		}
	}
	o := task.Outcome{DeadLettered: 1}
	if s.next = nil; p.dead != nil {
		o.DeadLettered = p.to.Records - p.from.Records
	}
	r.pass(s, p, o)
	return nil
}

// lowerCodec reports whether another codec can be tried, after the target has refused a batch's.
func (r *runner) lowerCodec(refused []byte) bool {
	h, _ := batch.Parse(refused) // this task has built it
	codec := h.Attributes.Codec()
	if codec == batch.None || r.env.Config.String("compression.type") != "auto" {
		return false
	}
	if codec == r.builder.codec { // otherwise another batch of the round has lowered it
		if r.builder.codec = batch.None; codec == batch.Zstd {
			r.builder.codec = batch.Gzip
		}
		r.env.Log.Info("the target refuses a compression type", "refused", codec.String(), "next", r.builder.codec.String())
	}
	return true
}

// narrowWindow reports whether the records can be tried with other timestamps.
func (r *runner) narrowWindow(s *stream, p *piece, refusal error) bool {
	const statedMax = 3
	t, now := s.topic, r.env.Clock.Now().UnixMilli()
	if p.count > delivery.ExplainedCountMax { // the target states its limits only for a small request
		s.countMax = max(p.count/8, delivery.ExplainedCountMax)
		return true
	}
	s.refusals++
	w, ok := statedWindow(refusal.Error(), now)
	if !ok || s.refusals > statedMax {
		if w, ok = guessedWindow(t.guesses, now); !ok {
			return false
		}
		t.guesses++
	}
	t.learn()
	t.window = &w
	return true
}

// learn restarts the time for which a topic's limits apply.
func (t *topic) learn() {
	if t.window != nil {
		t.window = new(t.window.after(time.Since(t.learned)))
	}
	t.learned = time.Now()
	for _, s := range t.streams {
		s.next = nil
	}
}
