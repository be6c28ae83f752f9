package connect_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
	"cairn/platform/clock"
)

// reports matches a connector whose findings are exactly these, as "code" or "code=records".
func reports(want ...string) func(connect.Status) bool {
	return func(s connect.Status) bool {
		all := s.Findings
		for _, t := range s.Tasks {
			all = append(all, t.Findings...)
		}
		var got []string
		for _, f := range all {
			got = append(got, strings.TrimSuffix(fmt.Sprintf("%s=%d", f.Code, f.Records), "=0"))
		}
		return slices.Equal(got, want)
	}
}

func (r *run) drop(records int64) {
	r.Incident(task.Incident{Code: task.CodeInputDeleted, Effect: task.Dropped, Records: records, Text: "because of " + password})
}

func TestALossStaysUntilItIsAcknowledged(t *testing.T) {
	r, ctx := newRig(t, 1, nil), t.Context()
	r.Create("a", "once", map[string]string{"password": password})
	run := r.next()
	run.drop(3)
	r.ok(run.put("position", "3"))
	r.contains(fmt.Sprint(r.znodes(1, stored.States)), `"records":3`)
	run.drop(4) // no commit follows
	connecttest.Eventually(t, "the runtime has stored it", func() bool { return strings.Contains(fmt.Sprint(r.znodes(1, stored.States)), `"records":7`) })
	run.drop(1) // only the stop stores it
	r.Stop(1)
	r.Open(1)
	run = r.next()
	before := r.znodes(1, stored.States)
	r.contains(strings.ReplaceAll(r.request(1, "/doctor"), `": `, `":`), "connector a: 8 records were dropped", "because of [hidden]",
		`"code":"input-deleted"`, `"subject":"connector/a"`, `"records":8`)
	r.contains(r.request(1, "/metrics"), `cairn_connector_incident_records{connector="a",type="once",code="input-deleted",effect="dropped"} 8`,
		`cairn_connector_findings{connector="a",type="once",code="input-deleted",grade="bad"} 1`)
	if r.ok(run.put("position", "3")); !maps.Equal(before, r.znodes(1, stored.States)) {
		t.Fatal("a task without new incidents has written its state")
	}

	run.drop(10)
	r.ok(r.Runtime(1).Acknowledge(ctx, "a"))
	r.Await(1, "a", reports())
	run.drop(2)
	r.ok(r.Runtime(1).SetTarget(ctx, "a", connect.Paused))
	r.Await(1, "a", connecttest.In(connect.Paused))
	r.Await(1, "a", reports("input-deleted=2"))
	r.ok(r.Runtime(1).Acknowledge(ctx, "a"))
	r.Await(1, "a", reports())
}

func TestALossExpiresAWeekAfterItsLatestIncident(t *testing.T) {
	r, virtual := newRig(t, 1, nil), clock.NewVirtual(time.Now())
	r.Create("a", "once", nil)
	run, expire := r.next(), r.Runtime(1).Expirer(virtual)
	after := func(days int, want ...string) {
		virtual.Advance(time.Duration(days) * 24 * time.Hour)
		virtual.JumpWall(-time.Duration(days) * 24 * time.Hour) // the stamps come from the node's real clock
		r.ok(run.State.Commit(t.Context(), task.Change{}))
		r.ok(expire(t.Context()))
		r.Await(1, "a", reports(want...))
	}
	run.drop(1)
	after(0, "input-deleted=1")
	after(6, "input-deleted=1")
	run.drop(2)
	after(0, "input-deleted=3")
	after(6, "input-deleted=3")
	after(1)
}

func TestALossMovesWithItsTask(t *testing.T) {
	r := newRig(t, 3, nil)
	r.Create("a", "once", nil)
	first := r.next()
	first.drop(3)
	r.ok(first.put("position", "3"))
	r.Isolate(int(first.NodeID), true)
	second := r.next()
	second.drop(4)
	third := int(6 - first.NodeID - second.NodeID)
	r.Await(third, "a", reports("input-deleted=7"))
	r.ok(r.Runtime(third).Acknowledge(t.Context(), "a"))
	r.Await(int(second.NodeID), "a", reports())
}

func TestOutcomesMustAddUp(t *testing.T) {
	r := newRig(t, 1, nil)
	r.Create("a", "every", nil)
	run := r.next()
	run.Settle(task.Outcome{Inputs: 100, Delivered: 50, Filtered: 10, DeadLettered: 38})
	s := r.Await(1, "a", reports("dead-letters=38", "records-unaccounted=2", "dead-letter-share"))
	if n := s.Tasks[0].Counters; n.Inputs != 100 || n.Delivered != 50 || n.Filtered != 10 || n.Lost != 2 || s.Findings[0].Subject != "connector/a/node/1" {
		t.Fatalf("the status is %+v", s)
	}
	run.Settle(task.Outcome{Inputs: 1000, Delivered: 1000})
	r.Await(1, "a", reports("dead-letters=38", "records-unaccounted=2"))
}

func TestOneStuckPartitionIsAFinding(t *testing.T) {
	r, ctx := newRig(t, 1, nil), t.Context()
	client := r.Kafka(1, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	topic, err := kadm.NewClient(client).CreateTopic(ctx, 2, 1, nil, "held")
	r.ok(err)
	r.ok(client.ProduceSync(ctx, &kgo.Record{Topic: "held"}, &kgo.Record{Topic: "held", Partition: 1}).FirstErr())
	r.Create("a", "once", map[string]string{task.StallSetting: "1s"})
	run := r.next()
	at := func(index int32, offset int64) hold.Position {
		return hold.Position{Partition: hold.Partition{TopicID: topic.ID, Index: index}, Offset: offset}
	}
	run.Holder.Keep([]hold.Position{at(0, 1), at(1, 0)})
	r.Await(1, "a", func(s connect.Status) bool {
		run.Settle(task.Outcome{Inputs: 1, Delivered: 1}) // the task as a whole makes progress
		return reports("connector-stalled")(s) && strings.Contains(s.Tasks[0].Findings[0].Text, "in held-1 for")
	})
	run.Holder.Keep([]hold.Position{at(0, 1), at(1, 1)})
	r.Await(1, "a", reports())
	run.Meters.BacklogBytes.Store(1)
	r.Await(1, "a", reports("connector-stalled"))
}

func TestARestartLoopIsAFinding(t *testing.T) {
	r := newRig(t, 1, nil)
	r.Create("a", "once", nil)
	for range 5 {
		r.next().end <- func() error { return errors.New("broken") }
	}
	r.Await(1, "a", reports("connector-restart-loop"))
}

func TestMetricsShowTheLossOfAPausedConnector(t *testing.T) {
	r, ctx := newRig(t, 1, nil), t.Context()
	admin := kadm.NewClient(r.Kafka(1))
	topic, err := admin.CreateTopic(ctx, 1, 1, nil, "held")
	r.ok(err)
	r.ok(r.Kafka(1).ProduceSync(ctx, &kgo.Record{Topic: "held"}, &kgo.Record{Topic: "held"}).FirstErr())
	r.Create("a", "once", nil)
	r.next().Holder.Keep([]hold.Position{{Partition: hold.Partition{TopicID: topic.ID}, Offset: 1}})
	r.ok(r.Runtime(1).SetTarget(ctx, "a", connect.Paused))
	r.Await(1, "a", connecttest.In(connect.Paused))
	_, err = admin.DeleteRecords(ctx, kadm.Offsets{"held": {0: {At: 2}}})
	r.ok(err)
	connecttest.Eventually(t, "the metrics have the finding", func() bool {
		return strings.Contains(r.request(1, "/metrics"), `code="connector-backlog-deleted",grade="bad"} 1`)
	})
}
