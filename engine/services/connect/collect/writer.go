package collect

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

const (
	writerKey = "writer"
	// idleTime is how long after a write its acknowledgement is saved. Saving it at once would double
	// the disk writes of a quiet log.
	idleTime = 30 * time.Second
)

// The connector's topic refuses its log entries, for example because a disk is full or replicas are
// offline. The connector retries. Grade: bad.
const codeUnwritable task.Code = "log-topic-unwritable"

// The connector's topic lost log entries that it had acknowledged, for example in an unclean leader
// election. The connector does not read them again. Grade: bad.
const codeTruncated task.Code = "log-topic-truncated"

// Writer writes a task's entries exactly once to one partition of its topic. Only Annotate is safe for
// concurrent use.
type Writer struct {
	*delivery.Writer
	env     *task.Env
	changes func() map[string][]byte
	wrote   time.Duration
	failure atomic.Pointer[failure] // that is being retried
	// deadRecords and deadBytes count the dead letters of the current write.
	deadRecords, deadBytes int
	restored               surplus
	earlier                earlier
}

// OpenWriter resumes from the task's state. The keys that changes returns are saved together with the
// writer's position; the function may be nil. replay is as in delivery.Config.
func OpenWriter(ctx context.Context, env *task.Env, changes func() map[string][]byte,
	replay func(ctx context.Context, from, to []byte) ([]delivery.Record, error),
) (*Writer, error) {
	client, err := env.Kafka(kgo.ClientID(ClientID))
	if err != nil {
		return nil, err
	}
	if changes == nil {
		changes = func() map[string][]byte { return map[string][]byte{} }
	}
	w, topic := &Writer{env: env, changes: changes}, env.Config.String("topic")
	env.Meters.UseTopic(topic)
	restored := slices.Contains(env.State.Keys(), task.RestoredKey)
	w.Writer, err = delivery.Open(ctx, delivery.Config{
		Client: kafkaclient.Local(client), Topic: topic, Key: Hostname(), State: env.State.Get(writerKey), Restored: restored, Replay: replay,
		Save: func(ctx context.Context, state []byte) error {
			put := changes()
			put[writerKey] = state
			ReportRepeats(env, topic, env.State.Get(writerKey), state)
			return env.State.Commit(ctx, task.Change{Put: put})
		},
		DeadLetter: w.deadLetter,
		OnRetry:    w.retried,
		OnLoss: func(n int64) {
			env.Incident(task.Incident{Code: codeTruncated, Effect: task.Dropped, Records: n,
				Text: "topic " + topic + " lost them after it had acknowledged them; the original log may still have them"})
		},
	})
	if err == nil && restored {
		if err = w.resumeRestored(ctx); err != nil {
			w.Close()
		}
	}
	return w, err
}

// SavedPosition returns the position in a task's state, or nil.
func SavedPosition(state task.State) []byte { return delivery.PositionOf(state.Get(writerKey)) }

func (w *Writer) deadLetter(ctx context.Context, r delivery.Record, cause error) error {
	w.deadRecords, w.deadBytes = w.deadRecords+1, w.deadBytes+len(r.Key)+len(r.Value)
	return DeadLetter(ctx, w.env, r, cause)
}

// DeadLetter writes a record that its topic has refused to the dead letter topic.
func DeadLetter(ctx context.Context, env *task.Env, r delivery.Record, cause error) error {
	letter := &kgo.Record{Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		letter.Headers = append(letter.Headers, kgo.RecordHeader(h))
	}
	return env.DeadLetter(ctx, task.DeadLetter{Record: letter, Reason: cause})
}

// ReportRepeats records an incident if a delivery.Writer's state has more possible repeats than the
// stored one.
func ReportRepeats(env *task.Env, topic string, stored, state []byte) {
	if n := delivery.PossiblyTwiceOf(state) - delivery.PossiblyTwiceOf(stored); n > 0 {
		env.Incident(task.Incident{Code: task.CodeDeliveryRepeated, Effect: task.Repeated, Records: n,
			Text: "topic " + topic + " could not tell whether it had a batch, which was then written again"})
	}
}

// Write is like delivery.Writer's, and counts the records.
func (w *Writer) Write(ctx context.Context, records []delivery.Record, position func(n int) []byte) error {
	w.deadRecords, w.deadBytes = 0, 0
	if err := w.countRepeats(ctx, records); err != nil {
		return err
	}
	before := w.Delivered()
	skipped, err := w.writeNew(ctx, records, position)
	if err != nil {
		return err
	}
	size := 0
	for _, r := range records {
		size += len(r.Key) + len(r.Value)
	}
	w.env.Meters.Records.Add(int64(len(records) - w.deadRecords))
	w.env.Meters.Bytes.Add(int64(size - w.deadBytes))
	w.env.Settle(task.Outcome{Inputs: int64(len(records)), Delivered: w.Delivered() - before + int64(skipped), DeadLettered: int64(w.deadRecords)})
	w.wrote = w.env.Clock.Now().Mono
	return nil
}

// Idle reports whether it is time to call Flush.
func (w *Writer) Idle() bool { return w.env.Clock.Now().Mono-w.wrote >= idleTime }

// Flush saves the position and the other changes. It writes nothing if there are none.
func (w *Writer) Flush(ctx context.Context) error {
	w.earlier.expire(w.env.Clock.Now().Mono)
	if err := w.Writer.Flush(ctx); err != nil {
		return err
	}
	if put := w.changes(); len(put) > 0 {
		return w.env.State.Commit(ctx, task.Change{Put: put})
	}
	return nil
}

// failure is the latest error of a write.
type failure struct {
	err error
	task.Streak
}

// retried records the outcome of an attempt to write. Calls do not overlap.
func (w *Writer) retried(err error) {
	f := failure{err: err}
	if last := w.failure.Load(); last != nil {
		f.Streak = last.Streak
	}
	f.Observe(err != nil)
	w.failure.Store(&f)
}

// Annotate adds the failure that the writer is retrying to a report.
func (w *Writer) Annotate(r task.Report) task.Report {
	if f := w.failure.Load(); f != nil && f.Lasts() {
		r.Findings = append(slices.Clip(r.Findings), task.Finding{Code: codeUnwritable, Bad: true, Text: f.err.Error()})
	}
	return r
}
