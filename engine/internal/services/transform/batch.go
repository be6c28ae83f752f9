package transform

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/records"
	"cairn/engine/internal/services/transform/child"
	"cairn/engine/internal/services/transform/inference"
	"cairn/engine/internal/services/transform/steps"
	"cairn/engine/limits"
)

// The size of a batch adapts, so that it takes well below the child's time limit.
const (
	batchRecordsMax = 512
	batchInputBytes = 128 << 10
	batchTime       = limits.TransformCallTime / 4
)

// pending describes the records that the child has received, but not processed.
type pending struct {
	partition      *partition
	first, last    int64
	records, bytes int
	headers        []steps.Header // reused for each record
}

// consume processes the records of a fetch response.
func (s *session) consume(p *partition, result *kmsg.FetchResponseTopicPartition) error {
	s.batch.partition = p
	rest := records.Range{Partition: p.index, Start: p.offset, End: math.MaxInt64}
	err := records.WalkFetched(s.ctx, &s.streamer, result, &rest, s.add)
	if err == nil {
		err = s.process()
	}
	if err == nil && rest.Start > p.offset && rest.Start < rest.End { // it has passed markers or aborted records
		p.offset, s.dirty = rest.Start, true
	}
	return err
}

// add adds a borrowed record to the batch, and processes the batch if that is full.
func (s *session) add(r *records.Record) error {
	b := &s.batch
	alone, reason := s.suspects.judge(r.Partition, r.Offset)
	in := recordOf(r, b.headers[:0])
	b.headers = in.Headers
	if reason = cmp.Or(r.Unreadable, reason); reason != "" {
		err := s.process()
		if err == nil {
			err = s.DeadLetter(steps.DeadLetter{Record: in, Reason: reason})
		}
		if err != nil {
			return err
		}
		return s.advance(r.Offset, 1)
	}
	if b.records == 0 {
		b.first = r.Offset
	}
	s.child.Add(&in)
	b.last, b.records, b.bytes = r.Offset, b.records+1, b.bytes+r.Size
	if alone || b.records >= s.batchMax || b.bytes >= batchInputBytes {
		return s.process()
	}
	return nil
}

// recordOf converts a record without copying its bytes. It appends the headers to the given slice.
func recordOf(r *records.Record, headers []steps.Header) steps.Record {
	for _, h := range r.Headers {
		headers = append(headers, steps.Header(h))
	}
	return steps.Record{Key: r.Key, Value: r.Value, Headers: headers, Time: r.Timestamp, Offset: r.Offset}
}

// process runs the steps on the batch, if there is one.
func (s *session) process() error {
	b := &s.batch
	if b.records == 0 {
		return nil
	}
	began := s.env.Clock.Now()
	s.nowMs = began.Wall.UnixMilli()
	outcome, err := s.child.Process(b.partition.index, s)
	if crash, ok := errors.AsType[*child.Crash](err); ok {
		s.suspects.crashed(b.partition.index, b.first, b.last, crash.Reason, crash.Killed)
		return marked{crash, errRestart}
	} else if err != nil {
		return err
	}
	if took := s.now() - began.Mono; took > batchTime {
		s.batchMax = max(b.records/2, 1)
	} else if took < batchTime/2 && b.records == s.batchMax {
		s.batchMax = min(2*s.batchMax, batchRecordsMax)
	}
	s.count(outcome)
	n := b.records
	b.records, b.bytes = 0, 0
	return s.advance(b.last, n)
}

// advance moves the position past n records, the last of which has the given offset.
func (s *session) advance(last int64, n int) error {
	p := s.batch.partition
	p.offset, p.records, s.dirty = last+1, p.records+int64(n), true
	s.totals.Read += int64(n)
	return s.commitIfDue()
}

func (s *session) count(o child.Outcome) {
	s.batch.partition.waiting = o.Waiting
	s.totals.Filtered += o.Filtered
	s.totals.Late += o.Late
	s.totals.Evicted += o.Evicted
	s.totals.Anomalies += o.Anomalies
}

// closeIdle closes the idle windows of a partition that had no further records at the given time.
func (s *session) closeIdle(p *partition, at time.Time) error {
	if s.idleBroken {
		p.waiting = false
	}
	if !p.waiting || s.now()-p.closed < idleInterval {
		return nil
	}
	s.batch.partition, p.closed = p, s.now()
	for more := true; more; {
		before := s.totals
		s.nowMs = s.env.Clock.Now().Wall.UnixMilli()
		outcome, err := s.child.CloseIdle(p.index, at, s)
		if crash, ok := errors.AsType[*child.Crash](err); ok && !crash.Killed { // no record is to blame
			s.idleBroken = true
			s.status.set(noteIdle, "it no longer closes idle windows, because "+crash.Reason+" on one of them; correct the steps after the window")
			return marked{crash, errRestart}
		} else if err != nil {
			return err
		}
		s.count(outcome)
		more, s.dirty = outcome.More, s.dirty || s.totals != before
		if err := s.commitIfDue(); err != nil {
			return err
		}
	}
	return nil
}

// Output implements child.Handler.
func (s *session) Output(out steps.Record) error {
	r := s.kafkaRecord(&out)
	r.Topic, r.Timestamp = cmp.Or(out.Topic, s.spec.To), time.UnixMilli(out.Time)
	target := s.rules[r.Topic]
	if target == nil || r.Topic == s.spec.DeadLetters {
		return s.DeadLetter(steps.DeadLetter{Record: out, Reason: fmt.Sprintf("topic %.250q is not an output of the transform", r.Topic)})
	}
	if reason := target.refusal(r, out.Time, s.nowMs); reason != "" {
		return s.DeadLetter(steps.DeadLetter{Record: out, Reason: reason})
	}
	s.totals.Written++
	s.writtenBytes += int64(len(r.Key) + len(r.Value))
	return s.transaction.produce(s.ctx, r)
}

// DeadLetter implements child.Handler. It copies the record.
func (s *session) DeadLetter(d steps.DeadLetter) error {
	origin := s.kafkaRecord(&d.Record)
	origin.Topic, origin.Offset = s.spec.From, d.Record.Offset
	room := s.rules[s.spec.DeadLetters].batchBytes - batchOverhead
	r := task.DeadLetterRecord(s.env.Name, origin, d.Reason[:min(len(d.Reason), room/4)], room)
	r.Topic, r.Partition, r.Timestamp = s.spec.DeadLetters, origin.Partition, s.env.Clock.Now().Wall
	s.totals.Errors++
	return s.transaction.produce(s.ctx, r)
}

func (s *session) kafkaRecord(from *steps.Record) *kgo.Record {
	r := &kgo.Record{Key: from.Key, Value: from.Value, Partition: s.batch.partition.index}
	for _, h := range from.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader(h))
	}
	return r
}

// Infer implements child.Handler. It waits for a server that is down. A transaction must not stay open
// meanwhile, and cannot be committed in the middle of a batch, so the session then starts again.
func (s *session) Infer(call steps.Call) ([]byte, error) {
	if !slices.Contains(s.spec.Outline.URLs(), call.URL) {
		return nil, errUnknownServer
	}
	for tries := 0; ; tries++ {
		body, err := inference.Post(s.ctx, s.http, call)
		if _, rejected := errors.AsType[*steps.Rejection](err); err == nil || rejected {
			s.status.set(noteInference, "")
			return body, err
		}
		if s.ctx.Err() == nil {
			s.env.Meters.Retries.Add(1)
			s.status.set(noteInference, "it waits for its inference server: "+s.env.ExplainTLS(err).Error())
		}
		if s.dirty || s.transaction.open {
			task.Sleep(s.ctx, max(s.nextCommit-s.now(), 0)) // then the next session commits its first record
			return nil, errRestart
		}
		if !task.Sleep(s.ctx, min(task.Backoff(tries), refreshInterval)) {
			return nil, s.ctx.Err()
		}
		if !s.identity.caller().Admin {
			return nil, errRestart
		}
	}
}

var errUnknownServer = errors.New("the child process has asked for a server that the steps do not name")

// inferenceClient returns a client with the transform's TLS settings.
func inferenceClient(env *task.Env) (*http.Client, error) {
	config, err := env.ClientTLS()
	if err != nil {
		return nil, err
	}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: config, IdleConnTimeout: time.Minute}}, nil
}
