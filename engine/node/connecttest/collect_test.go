package connecttest_test

import (
	"context"
	"encoding/json"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node/connecttest"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/collect"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
)

// writerRig is a task whose source has one entry for each letter, and cannot replay any.
type writerRig struct {
	*collect.Writer
	t         *testing.T
	env       *task.Env
	timestamp int64
}

func newWriterRig(t *testing.T, cluster *connecttest.Cluster) *writerRig {
	env := tasktest.NewEnv(t, &task.Type{Settings: []settings.Setting{collect.TopicSetting(), collect.StartSetting()}}, map[string]string{"topic": "logs"})
	env.Kafka = func(options ...kgo.Opt) (*kgo.Client, error) {
		return cluster.Kafka(1, append(options, kgo.Dialer(new(net.Dialer).DialContext))...), nil
	}
	r := &writerRig{t: t, env: env, timestamp: time.Now().UnixMilli()}
	r.open(nil)
	return r
}

func (r *writerRig) must(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatal(err)
	}
}

// open restarts the task, after a change of its state.
func (r *writerRig) open(put map[string][]byte) {
	r.must(r.env.State.Commit(r.t.Context(), task.Change{Put: put}))
	w, err := collect.OpenWriter(r.t.Context(), r.env, nil, func(context.Context, []byte, []byte) ([]delivery.Record, error) { return nil, nil })
	r.must(err)
	r.t.Cleanup(w.Close)
	r.Writer = w
}

// openWithPlan restarts the task, after a change of one of the plans in its state.
func (r *writerRig) openWithPlan(field string, change func(*delivery.Plan)) {
	var state map[string]json.RawMessage
	var plan delivery.Plan
	r.must(json.Unmarshal(r.env.State.Get("writer"), &state))
	r.must(json.Unmarshal(state[field], &plan))
	change(&plan)
	state[field], _ = json.Marshal(plan)
	encoded, _ := json.Marshal(state)
	r.open(map[string][]byte{"writer": encoded})
}

func (r *writerRig) write(letters string) {
	var list []delivery.Record
	for letter := range strings.SplitSeq(letters, "") {
		list = append(list, delivery.Record{Timestamp: r.timestamp, Value: []byte(letter)})
	}
	r.must(r.Write(r.t.Context(), list, func(n int) []byte { return []byte(letters[:n]) }))
}

// want checks the only incident, or that there is none if n is 0.
func (r *writerRig) want(code task.Code, n int) {
	r.t.Helper()
	if all := tasktest.Incidents(r.env); len(all) != min(n, 1) || all[code].Records != int64(n) {
		r.t.Fatalf("the incidents are %v, want %d records of %q", all, n, code)
	}
}

func TestARestoredWriterSkipsTheRecordsOfTheBackup(t *testing.T) {
	r := newWriterRig(t, connecttest.Start(t, connecttest.Options{}))
	r.write("ab")
	r.write("cd")
	backup := map[string][]byte{"writer": r.env.State.Get("writer"), task.RestoredKey: []byte("1")}
	r.write("ef")
	if r.open(backup); string(r.Position()) != "ab" || r.env.State.Get(task.RestoredKey) != nil {
		t.Fatalf("the position is %q, and the keys are %q", r.Position(), r.env.State.Keys())
	}
	r.write("cdXec")
	r.timestamp++ // the same text at another time is another entry
	r.write("f")
	r.timestamp--
	r.write("f")
	got := ""
	all, err := r.Latest(t.Context(), 9, func(r *records.Record) { got += string(r.Value) })
	if r.must(err); got != "bcdefXcff" || all {
		t.Errorf("the last records are %q, all: %v", got, all)
	}
	r.want(task.CodeRestoreRepeated, 4)
}

func TestAWriterWithoutAPositionCountsItsRepeats(t *testing.T) {
	r := newWriterRig(t, connecttest.Start(t, connecttest.Options{}))
	r.write("abc")
	r.open(map[string][]byte{"writer": nil})
	r.write("x")
	r.want("", 0)
	r.write("bccx")
	r.want("log-read-again", 2)
}

func TestAStoredBatchThatCannotBeReplayedIsNotRepeated(t *testing.T) {
	cluster := connecttest.Start(t, connecttest.Options{})
	r := newWriterRig(t, cluster)
	r.write("ab")
	newWriterRig(t, cluster).write(strings.Repeat("x", 100))
	if r.open(nil); string(r.Position()) != "ab" {
		t.Errorf("the position is %q", r.Position())
	}
	r.want("", 0)
}

func TestABatchOfUnknownFateIsCounted(t *testing.T) {
	r := newWriterRig(t, connecttest.Start(t, connecttest.Options{}))
	r.write("abc")
	r.openWithPlan("plan", func(p *delivery.Plan) { p.Producer.ID = -1 })
	r.write("abc")
	r.write("d")
	r.want(task.CodeDeliveryRepeated, 3)
}

// A state that is ahead of the topic stands for a topic that has lost its end.
func TestLostAcknowledgedRecordsAreCountedOnce(t *testing.T) {
	cluster := connecttest.Start(t, connecttest.Options{})
	for lost, ahead := range []func(*delivery.Plan){
		func(p *delivery.Plan) { p.Sequence++; p.TopicID[0]++ }, // the topic was recreated
		func(p *delivery.Plan) { p.Sequence++ },
		func(p *delivery.Plan) { p.Producer.ID += 1000 }, // other records have the offsets
		func(p *delivery.Plan) { p.Producer.ID += 1000; p.Count++ },
	} {
		r := newWriterRig(t, cluster)
		r.write("abcdefgh"[2*lost:][:2])
		r.must(r.Flush(t.Context()))
		r.open(nil)
		r.want("", 0)
		r.openWithPlan("last", ahead)
		r.open(nil)
		r.want("log-topic-truncated", lost)
	}
}
