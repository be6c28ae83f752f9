package uplink

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/peer"
	"cairn/engine/services/connect/task"
)

const (
	// extraProbes is high, because a probe stores nothing.
	extraProbes = 2
	// A proxy's buffer hides the progress of a request. So each timeout gives the next attempt more
	// time, until that suffices for slowestRate bytes per second.
	extraTimeStep = 30 * time.Second
	slowestRate   = 500
)

func extraTimeFor(bytes int) time.Duration { return time.Duration(bytes/slowestRate) * time.Second }

// trial is the evidence against a stream's batch. A peer.Classifier weighs it.
type trial struct {
	classifier peer.Classifier
	// verdict is applied once the target has been asked whether the batch has arrived after all.
	verdict peer.Verdict
	// noResponse counts the requests in a row without a response, and cause is the last one's
	// error.
	noResponse int
	cause      error
	// splitEnd is the end offset of the batch that was split.
	splitEnd int64
}

func signalOf(err error) peer.Signal {
	switch refusal := delivery.RefusalOf(err); {
	case refusal == delivery.TooLarge:
		return peer.Oversized
	case refusal == delivery.Invalid, refusal == delivery.BadTimestamp:
		return peer.Invalid
	case delivery.NoResponse(err):
		return peer.Unexplained
	}
	return peer.Unavailable
}

func requestOf(f *delivery.Flight) peer.Request {
	return peer.Request{Records: int(f.Count), Bytes: len(f.Data)}
}

// acquit discards the evidence against a stream's batch, after a sign of an outage.
func (s *stream) acquit() {
	s.trial.classifier.Reset()
	if s.trial = (trial{classifier: s.trial.classifier}); s.flight != nil {
		s.flight.Alone, s.flight.ExtraTime = false, 0
	}
}

// weigh passes the results of a round's requests to the classifiers. The first probe that fails stands for
// the rest, so that an outage does not cost a timeout for each partition.
func (r *runner) weigh(ctx context.Context, streams []*stream, took time.Duration) {
	probing := true
	for _, s := range streams {
		f, t := s.flight, &s.trial
		if f.Stage == delivery.Delivered {
			continue
		}
		if signalOf(f.Err) != peer.Unexplained {
			s.acquit()
			continue
		}
		t.noResponse, t.cause, t.classifier.ExtraProbes = t.noResponse+1, f.Err, extraProbes
		if errors.Is(f.Err, kafkaclient.ErrStalled) {
			f.ExtraTime = min(2*f.ExtraTime+extraTimeStep, extraTimeFor(f.RequestBytes))
		}
		if t.noResponse > 1 && f.RequestBytes > len(f.Data) {
			r.ceiling.lower(f.RequestBytes)
		}
		f.Alone = t.noResponse > 2
		signal, alone := peer.Unexplained, f.RequestBytes == len(f.Data)
		// Attempts on a slow link take minutes, so one probe is enough for a split, which blames nothing.
		if alone && took > 2*requestTime && t.noResponse == 1 && f.Count > 1 && len(f.Data) > requestBytesMin {
			if probing = probing && r.target.Probe(ctx, f); probing {
				signal = peer.Oversized
			}
		}
		if t.verdict = t.classifier.Failed(requestOf(f), signal); t.verdict == peer.Probe && alone {
			probing = probing && r.target.Probe(ctx, f)
			t.classifier.Probed(probing)
		}
		if t.classifier.Confirming() || t.condemned() {
			s.failures = min(s.failures, failuresShown-1)
		}
	}
}

// next begins the trial of the following batch.
func (t *trial) next() { *t = trial{classifier: t.classifier, splitEnd: t.splitEnd} }

func (t *trial) condemned() bool { return t.verdict != peer.Retry && t.verdict != peer.Probe }

// reject acts on the verdict against a batch that will not be sent again.
func (r *runner) reject(ctx context.Context, s *stream, f *delivery.Flight, p *piece, verdict peer.Verdict) error {
	noResponse := delivery.NoResponse(f.Err)
	if verdict == peer.Split {
		s.countMax, s.trial.splitEnd = p.count/2, max(s.trial.splitEnd, p.to.Offset)
		if noResponse {
			r.ceiling.lower(len(f.Data))
		} else if signalOf(f.Err) == peer.Oversized {
			s.topic.learn()
			s.topic.bytesMax = max(len(f.Data)/2, 512)
		}
		return nil
	}
	reason := fmt.Errorf("topic %s refuses the record: %w", s.topic.target, f.Err)
	if delivery.RefusalOf(f.Err) == delivery.TooLarge {
		reason = fmt.Errorf("topic %s refuses the record; raise its %s in the target to at least %d: %w", s.topic.target, sizeSetting, len(f.Data), f.Err)
	}
	if noResponse {
		reason = fmt.Errorf("requests with this record fail repeatedly, while other requests succeed: %w", f.Err)
	}
	if noResponse && verdict == peer.BadRecord {
		r.ceiling = ceiling{} // the size was not the cause
	} else if noResponse {
		reason = fmt.Errorf("%d bytes are too large for the link or the target; lower max.record.bytes to save the attempts: %w", len(f.Data), reason)
	}
	if r.schemas.translator != nil {
		reason = fmt.Errorf("%w; any schema IDs in this dead letter are the target's", reason)
	}
	record := r.builder.onlyRecord(f.Data)
	record.Offset, s.countMax = p.first, 1
	return r.deadLetter(ctx, s, p, task.DeadLetter{Record: record, Reason: reason})
}
