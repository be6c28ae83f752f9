package connect_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
)

// An overloaded machine can let a node's session expire at any time, which moves its task. So these
// tests do not assume that only their own faults start a run.

// nextWhere returns the next run that satisfies a condition and has written a key.
func (r *rig) nextWhere(key string, wanted func(*run) bool) *run {
	r.t.Helper()
	for {
		if next := r.next(); wanted(next) && next.put(key, "1") == nil {
			return next
		}
	}
}

func TestFailover(t *testing.T) {
	r, ctx := newRig(t, 3, nil), t.Context()
	r.Create("a", "once", nil)
	first := r.nextWhere("first", func(*run) bool { return true })
	lost, other := int(first.NodeID), int(first.NodeID)%3+1
	r.Await(other, "a", running(1))

	r.Isolate(lost, true)
	second := r.nextWhere("second", func(n *run) bool { return int(n.NodeID) != lost })
	if second.State.Get("first") == nil {
		t.Fatal("the new owner lacks the former owner's state")
	}
	r.awaitEnd(first)
	connecttest.Eventually(t, "the isolated node has no quorum", func() bool { return !r.Node(lost).Components(t).Ensemble.Serving() })
	r.is(r.Runtime(lost).SetTarget(ctx, "a", connect.Paused), connect.ErrUnavailable)
	r.Await(lost, "a", func(s connect.Status) bool { return s.Tasks[0].State == connect.Unassigned && s.Tasks[0].Error != "" })

	stale := make(chan error)
	go func() { stale <- first.put("stale", "1") }() // waits for the quorum
	r.Isolate(lost, false)
	r.is(<-stale, task.ErrFenced)
	r.Await(lost, "a", running(1))

	r.Stop(int(second.NodeID))
	third := r.nextWhere("third", func(n *run) bool { return n.NodeID != second.NodeID })
	if keys := third.State.Keys(); !slices.Equal(keys, []string{"first", "second", "third"}) {
		t.Fatalf("the state has the keys %q", keys)
	}
}

func TestTasksOnEveryNode(t *testing.T) {
	r, ctx := newRig(t, 3, map[int]map[string]map[string]string{
		2: {"file": table("machine", "two"), "single": table("once", "")},
		3: {"file": table("machine", "three")},
	}), t.Context()
	r.Create("all", "every", nil)
	runs := map[string]*run{}
	for len(runs) < 6 {
		next := r.next()
		runs[fmt.Sprint(next.Name, next.NodeID, next.Config.String("note"))] = next
	}
	for _, key := range []string{"all1", "all2", "all3", "file2two", "file3three", "single2"} {
		if runs[key] == nil {
			t.Fatalf("%s is missing among %v", key, runs)
		}
	}
	metadata, err := kadm.NewClient(r.Kafka(1)).BrokerMetadata(ctx)
	r.ok(err)
	for _, key := range []string{"all1", "all2", "all3"} { // two of them write to another node's broker
		env := runs[key]
		if env.ClusterID != metadata.Cluster {
			t.Fatalf("%s has the cluster ID %q, and clients see %q", key, env.ClusterID, metadata.Cluster)
		}
		p, err := env.NewProducer(env.ctx, "out")
		r.ok(err)
		p.Produce(env.ctx, &kgo.Record{Value: []byte(key)}, nil)
		r.ok(p.Flush(env.ctx))
		r.ok(env.put("k", "1"))
	}
	r.Consume("out", 3)
	r.Await(2, "all", func(s connect.Status) bool {
		return running(3)(s) && s.Tasks[2].Node == 3 && s.Tasks[2].Counters.Records == 1
	})
	if offsets, err := r.Runtime(3).Offsets(ctx, "all"); err != nil || len(offsets) != 3 {
		t.Fatalf("got the offsets %s (%v), want one for each node", offsets, err)
	}
	connecttest.Eventually(t, "a node without the file has the test run on one with it", func() bool {
		checks, err := r.Runtime(1).Test(ctx, "file", nil)
		return err == nil && checks[1].Note == "node 2"
	})
	r.Await(1, "file", running(2))
	r.ok(r.Runtime(1).Restart(ctx, "file", connect.Restart{Task: 1}))
	r.awaitEnd(runs["file3three"])
	if runs["file2two"].ctx.Err() != nil {
		t.Fatal("the restart of one task has stopped another")
	}

	r.Stop(3)
	r.Await(1, "file", func(s connect.Status) bool { return strings.Contains(s.Tasks[1].Error, "node 3 is offline") })
	r.files[3] = map[string]map[string]string{"single": table("once", "newer")}
	r.Open(3)
	r.nextWhere("k", func(n *run) bool { return n.Name == "single" && n.NodeID == 3 })
	r.Await(1, "single", func(s connect.Status) bool {
		return s.Config["note"] == "newer" && len(s.Findings) == 1 && strings.Contains(s.Findings[0].Text, "older settings for it on node 2")
	})
	r.Await(1, "file", running(1))
}
