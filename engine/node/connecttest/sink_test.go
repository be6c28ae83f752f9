package connecttest_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node/connecttest"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/sink"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
)

// sinkRig runs sinks for a topic with five records.
type sinkRig struct {
	*testing.T
	address string
	from    string // start.from
	id      [16]byte
	state   *tasktest.State
	env     *task.Env
	stop    func() error
	batches chan *sink.Batch
}

// start runs a task that calls handle, if not nil, and then passes each batch to r.batches.
func (r *sinkRig) start(target sink.Target, handle func(context.Context, *sink.Batch)) {
	batches := make(chan *sink.Batch, 10)
	typ := sink.Define(&task.Type{Validate: func(settings.Config) error { return nil }, Run: func(ctx context.Context, env *task.Env) error {
		target.RecordsMax, target.BytesMax = 10, 1000
		target.Deliver = func(ctx context.Context, all []*sink.Batch) (int, error) {
			if b := all[0]; handle != nil {
				handle(ctx, b)
			} else {
				for i := range b.Records {
					b.Delivered(env, &b.Records[i])
				}
			}
			batches <- all[0]
			return 1, nil
		}
		return sink.Run(ctx, env, target)
	}})
	r.env = tasktest.NewEnv(r.T, typ, map[string]string{"topics": "t", "start.from": cmp.Or(r.from, "earliest")}, r.address)
	r.env.State, r.batches = r.state, batches
	r.stop, _ = tasktest.Start(r.T, typ, r.env)
}

func (r *sinkRig) want(b *sink.Batch, want string) *sink.Batch {
	r.Helper()
	got := ""
	for _, record := range b.Records {
		got += string(record.Value)
	}
	if got != want {
		r.Errorf("the batch has %q, want %q", got, want)
	}
	return b
}

func (r *sinkRig) stopWith(code task.Code, records int64) {
	r.Helper()
	err := r.stop()
	if got := tasktest.Incidents(r.env); err != nil || got[code].Records != records || len(got) != int(min(records, 1)) {
		r.Errorf("the incidents are %v, want %d records for %s (%v)", got, records, code, err)
	}
}

// store writes a position in the form of the first release with sinks.
func (r *sinkRig) store(partition string) {
	topic := fmt.Appendf(nil, `{"id":%q,"stream":"S","partitions":[%s]}`, base64.StdEncoding.EncodeToString(r.id[:]), partition)
	if err := r.state.Commit(r.Context(), task.Change{Put: map[string][]byte{"started": {1}, "topic/t": topic}}); err != nil {
		r.Fatal(err)
	}
}

func TestSink(t *testing.T) {
	c := connecttest.Start(t, connecttest.Options{})
	client := c.Kafka(1)
	topic, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "t")
	for _, value := range []byte("abcde") {
		err = errors.Join(err, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte{value}}).FirstErr())
	}
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]func(*sinkRig){
		"outcomes": missingOutcomesAreIncidents, "peek": peekMovesNothing, "crash": onlyACrashRepeats,
		"postpone": aPostponedRecordKeepsThePosition,
		"old-plan": anOldPlanKeepsItsStream, "cut-plan": aTruncatedPlanRenewsTheStream, "old-backup": aBackupWithoutPositions,
		"latest": latestIsTheRestoredEnd,
	} {
		t.Run(name, func(t *testing.T) {
			test(&sinkRig{T: t, address: c.Address(1, "kafka"), id: topic.ID, state: &tasktest.State{}})
		})
	}
}

func missingOutcomesAreIncidents(r *sinkRig) {
	r.start(sink.Target{}, func(_ context.Context, b *sink.Batch) {
		b.Delivered(r.env, &b.Records[0])
		b.Filtered(&b.Records[1])
	})
	<-r.batches
	r.stopWith(task.CodeUnaccounted, 3)
}

func peekMovesNothing(r *sinkRig) {
	peeked := make(chan []*sink.Batch, 3)
	r.start(sink.Target{BytesLimit: func() int { return 2 }}, func(ctx context.Context, b *sink.Batch) { peeked <- b.Peek(ctx) })
	for _, want := range []string{"ab", "cd", "e"} {
		r.want(<-r.batches, want)
	}
	r.want((<-peeked)[0], "cde")
	if r.want((<-peeked)[0], "e"); len(<-peeked) > 0 {
		r.Error("Peek has found records behind the last batch")
	}
}

func aPostponedRecordKeepsThePosition(r *sinkRig) {
	r.start(sink.Target{BytesLimit: func() int { return 2 }}, func(_ context.Context, b *sink.Batch) {
		b.Delivered(r.env, &b.Records[0])
		b.Postpone(&b.Records[1], time.Hour, errors.New("no"))
	})
	<-r.batches
	if r.stopWith(task.CodeUnaccounted, 0); len(r.batches) > 0 {
		r.Error("later records have overtaken the postponed one")
	}
	r.start(sink.Target{}, nil)
	r.want(<-r.batches, "abcde")
	r.stopWith(task.CodeDeliveryRepeated, 5)
}

func onlyACrashRepeats(r *sinkRig) {
	r.start(sink.Target{}, func(context.Context, *sink.Batch) { r.state = r.state.TakeOver() })
	<-r.batches
	_ = r.stop() // it is fenced
	r.start(sink.Target{}, nil)
	r.want(<-r.batches, "abcde")
	r.stopWith(task.CodeDeliveryRepeated, 5)
	r.store(`{"offset":3,"records":3}`) // as if two records had arrived since
	r.start(sink.Target{}, nil)
	r.want(<-r.batches, "de")
	r.stopWith(task.CodeDeliveryRepeated, 0)
}

func anOldPlanKeepsItsStream(r *sinkRig) {
	r.store(`{"offset":1,"records":1,"planned":3}`)
	r.start(sink.Target{Repeatable: true}, nil)
	if first, next := r.want(<-r.batches, "bc"), r.want(<-r.batches, "de"); first.Stream != "S" || !first.Repeat || next.Repeat {
		r.Errorf("the batches are %+v and %+v", first, next)
	}
	r.stopWith(task.CodeDeliveryRepeated, 2)
}

func aTruncatedPlanRenewsTheStream(r *sinkRig) {
	r.store(`{"offset":3,"records":3,"planned":9}`)
	r.start(sink.Target{Repeatable: true}, nil)
	b := r.want(<-r.batches, "de")
	if r.stopWith(task.CodeDeliveryRepeated, 2); b.Stream != "S" || bytes.Contains(r.state.Get("topic/t"), []byte(`"S"`)) {
		r.Errorf("the batch has the stream %s, and the state is %s", b.Stream, r.state.Get("topic/t"))
	}
}

func aBackupWithoutPositions(r *sinkRig) {
	err := r.state.Commit(r.Context(), task.Change{Put: map[string][]byte{task.RestoredKey: []byte(`{"topics":{"t":{"ends":[4]}}}`)}})
	r.start(sink.Target{}, nil)
	r.want(<-r.batches, "abcde")
	if r.stopWith(task.CodeRestoreRepeated, 4); err != nil || r.state.Get(task.RestoredKey) != nil {
		r.Errorf("the state has the keys %v (%v)", r.state.Keys(), err)
	}
}

func latestIsTheRestoredEnd(r *sinkRig) {
	err := r.state.Commit(r.Context(), task.Change{Put: map[string][]byte{task.RestoredKey: []byte(`{"topics":{"t":{"ends":[3]}}}`)}})
	r.from = "latest"
	r.start(sink.Target{}, nil)
	r.want(<-r.batches, "de")
	if got := tasktest.Incidents(r.env); err != nil || got["sink-restore-skipped"].Effect != task.Gap {
		r.Errorf("the incidents are %v (%v)", got, err)
	}
}
