package connect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/base/plural"
	"cairn/engine/services/connect/governor"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
	"cairn/platform/observe"
)

const (
	// moveInterval is how often a task that waits for memory looks for another node.
	moveInterval = 3 * time.Second
	// moveMarginBytes must remain on that node, so that the task does not displace others there.
	moveMarginBytes = 8 << 20
)

// peerMemory is what a node can offer to the tasks of others. Older releases do not send it.
type peerMemory struct {
	AvailableBytes int64 `json:"room_bytes,omitempty"`
	// Full lists the types of which the node cannot run another task.
	Full []string `json:"full,omitempty"`
	// Kills counts the recent out-of-memory kills.
	Kills int `json:"kills,omitempty"`
}

// whileAdmitted calls f when the task has memory, and again after each shortage that has ended f.
func (n *runner) whileAdmitted(log *slog.Logger, f func(context.Context) error) error {
	r, c := n.runtime, n.connector
	t := governor.Task{Name: c.name, Kind: governor.Deferrable, ChildBytes: c.typ.ChildBytes}
	if c.typ.Live {
		t.Kind = governor.Live
	}
	lease := r.cfg.Memory.Join(t)
	defer lease.Close()
	n.update(func(p *phase) { p.memory = lease })
	var logLimiter observe.LogLimiter
	for {
		stay := n.seekNode(lease, log)
		err := lease.Run(n.ctx, func(ctx context.Context) error {
			stay()
			return f(ctx)
		})
		if stay(); !errors.Is(err, governor.ErrShort) || n.ctx.Err() != nil {
			return err
		}
		n.enter(Unassigned, func(p *phase) { p.permanent = false })
		if count, due := logLimiter.Due("memory", r.deps.Clock.Now().Mono); due {
			why, _ := lease.Waiting()
			log.Warn("a connector waits for memory", "reason", why, "stops", count)
		}
	}
}

// seekNode tries to move a single task that lacks memory to another node, until stop is called.
func (n *runner) seekNode(lease *governor.Lease, log *slog.Logger) (stop func()) {
	if lease == nil || !n.connector.single() || n.runtime.deps.DialPeer == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(n.ctx)
	var seeking sync.WaitGroup
	seeking.Go(func() {
		for backoff.Sleep(ctx, moveInterval) {
			if _, need := lease.Waiting(); need > 0 {
				if node := n.runtime.move(ctx, n.connector, need); node != 0 {
					log.Info("a connector moves to a node with more free memory", "to", node)
				}
			}
		}
	})
	return func() {
		cancel()
		seeking.Wait()
	}
}

// move makes a node with enough memory the owner of a task, and returns that node or 0. Every release
// leaves a task with its owner, so the placement needs no rule for this.
func (r *Runtime) move(ctx context.Context, own *connector, need int64) int32 {
	r.moving.Lock()
	defer r.moving.Unlock()
	s, err := r.load()
	if err != nil || ctx.Err() != nil {
		return 0
	}
	c := s.connectors[own.name]
	if c == nil || c.id != own.id || c.ownerVersion != own.ownerVersion {
		return 0
	}
	node := r.survey(ctx, s, c.name).roomiest(c, need)
	if node == 0 {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	owner := stored.Marshal(stored.Owner{Node: node, Session: s.workers[node].session})
	if r.store.Write(ctx, c.check(), setOp(c.ownerPath(), owner, c.ownerVersion)) != nil {
		return 0
	}
	return node
}

// roomiest returns the other node with the most memory among those that can take a task, or 0.
func (v *survey) roomiest(c *connector, need int64) (best int32) {
	tasks := map[int32]int{}
	for _, nodes := range v.placed {
		for _, node := range nodes {
			tasks[node]++
		}
	}
	most := need + moveMarginBytes
	for _, node := range slices.Sorted(maps.Keys(v.responses)) {
		m := v.responses[node].Memory
		if node != c.owner.Node && m.AvailableBytes > most && v.eligible(c, node) && tasks[node] < v.workers[node].TasksMax && !slices.Contains(m.Full, c.Type) {
			best, most = node, m.AvailableBytes
		}
	}
	return best
}

func peerMemoryOf(status governor.Status, types []*task.Type) peerMemory {
	m := peerMemory{AvailableBytes: status.AvailableBytes, Kills: status.Kills}
	for _, t := range types {
		if t.Full != nil && t.Full() {
			m.Full = append(m.Full, t.Name)
		}
	}
	return m
}

// addMemoryWait explains the status of a task that waits for memory.
func addMemoryWait(status *TaskStatus, lease *governor.Lease) {
	if why, _ := lease.Waiting(); why != "" {
		status.Error = "it waits for memory"
		status.Findings = append(status.Findings, task.Finding{Code: codeWaitsForMemory, Bad: true,
			Text: "it waits for memory: " + why + "; give the node more memory, pause other connectors, or make this one smaller"})
	}
}

func (m peerMemory) findings(node int32) []task.Finding {
	if m.Kills == 0 {
		return nil
	}
	return []task.Finding{{Code: codeOutOfMemory, Subject: fmt.Sprintf("node/%d", node), Bad: m.Kills > 1, Text: fmt.Sprintf(
		"node %d has run out of memory: the kernel has recently killed it or a child process %s, so its tasks start one at a time; "+
			"give it more memory, or lower its setting memory", node, plural.Count(m.Kills, "time"))}}
}

func writeMemoryMetrics(w io.Writer, s governor.Status) {
	write := func(metric string, value int64) { _, _ = fmt.Fprintf(w, "%s %d\n", metric, value) } // w is a buffer
	write("cairn_task_memory_limit_bytes", s.LimitBytes)
	write("cairn_task_memory_available_bytes", s.AvailableBytes)
	write("cairn_task_memory_waiting_tasks", int64(s.Waiting))
	write("cairn_task_memory_stops_total", s.Stops)
	write("cairn_task_memory_recent_kills", int64(s.Kills))
}
