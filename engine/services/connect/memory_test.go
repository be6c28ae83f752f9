package connect_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node"
	"cairn/engine/node/connecttest"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/storage/hold"
	"cairn/platform/host"
)

// startWaiting starts nodes without free memory, and a connector c that waits on the returned node.
func startWaiting(t *testing.T, nodes int) (r *rig, machines map[int]host.Root, owner int) {
	t.Helper()
	t.Parallel()
	r, machines = &rig{t: t, runs: make(chan *run, 10)}, map[int]host.Root{}
	once := r.probe("once", task.Once)
	once.Holds = func(settings.Config) hold.Selector { return hold.Selector{Topics: []string{"held"}} }
	r.Cluster = connecttest.Start(t, connecttest.Options{Nodes: nodes, Types: []*task.Type{once}, Configure: func(id int, _ *node.Config, deps *node.Deps) {
		deps.Host = host.Root(t.TempDir())
		machines[id] = deps.Host
		tasktest.SetFreeMemory(t, deps.Host, 1)
	}})
	r.Create("c", "once", map[string]string{})
	s := r.Await(1, "c", func(s connect.Status) bool { return len(s.Tasks) == 1 && s.Tasks[0].Error == "it waits for memory" })
	return r, machines, int(s.Tasks[0].Node)
}

func TestTaskWaitsForMemoryAndKeepsItsHold(t *testing.T) {
	r, machines, _ := startWaiting(t, 1)
	client := r.Kafka(1)
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "held")
	r.ok(err)
	r.ok(client.ProduceSync(t.Context(), &kgo.Record{Topic: "held"}).FirstErr())
	r.Await(1, "c", func(s connect.Status) bool { return s.Tasks[0].Summary == "retention keeps 1 unsent record for it" })
	if found, _ := r.Runtime(1).Findings(); len(found) != 1 || found[0].Code != "connector-waits-for-memory" || !found[0].Bad || len(r.runs) > 0 {
		t.Fatalf("%d runs, and the findings %+v", len(r.runs), found)
	}
	r.contains(r.request(1, "/metrics"), "cairn_task_memory_waiting_tasks 1\n")

	tasktest.SetFreeMemory(t, machines[1], 40)
	r.next()
	if found, _ := r.Runtime(1).Findings(); len(found) > 0 {
		t.Fatalf("a running task has the findings %+v", found)
	}
}

func TestWaitingTaskMovesToANodeWithMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	r, machines, owner := startWaiting(t, 3)
	other := owner%3 + 1
	tasktest.SetFreeMemory(t, machines[other], 40)
	moved := r.next()
	if r.ok(moved.put("k", "1")); int(moved.NodeID) != other {
		t.Fatalf("the task runs on node %d, want %d", moved.NodeID, other)
	}
}
