package connect

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"cairn/engine/internal/plural"
	"cairn/engine/internal/services/connect/task"
	"cairn/platform/observe"
)

// WriteMetrics writes the metrics of this node's tasks in the Prometheus text format.
func (r *Runtime) WriteMetrics(w io.Writer) {
	tasks, s := r.localTasks(), r.latest.Load()
	if s == nil {
		return
	}
	placed := place(s)
	for _, c := range s.byName() {
		write := func(metric string, value int64) {
			_, _ = fmt.Fprintf(w, "%s %d\n", observe.Series(metric, "connector", c.name, "type", c.Type), value) // w is a buffer
		}
		flag := func(metric string, set bool) {
			var value int64
			if set {
				value = 1
			}
			write(metric, value)
		}
		flag("cairn_connector_paused", State(c.Target) != Running)
		flag("cairn_connector_unassigned", State(c.Target) == Running && len(placed[c.name]) == 0)
		t := tasks[c.name]
		if t == nil || t.runner.connector.id != c.id {
			continue
		}
		state, n := t.runner.phase().state, countersOf(&t.history.meters)
		if !slices.Contains(placed[c.name], r.cfg.NodeID) { // the new owner reports the backlog
			n.BacklogRecords, n.BacklogBytes = 0, 0
		}
		flag("cairn_connector_running", state == Running)
		flag("cairn_connector_failed", state == Failed && t.runner.ctx.Err() == nil)
		write("cairn_connector_failures_total", t.history.restarts.Load())
		write("cairn_connector_records_total", n.Records)
		write("cairn_connector_bytes_total", n.Bytes)
		write("cairn_connector_dead_letters_total", n.DeadLetters)
		write("cairn_connector_lost_records_total", n.Lost)
		write("cairn_connector_repeated_records_total", n.Repeated)
		write("cairn_connector_retries_total", n.Retries)
		write("cairn_connector_network_bytes_total", n.NetworkBytes)
		write("cairn_connector_backlog_records", n.BacklogRecords)
		write("cairn_connector_backlog_bytes", n.BacklogBytes)
		write("cairn_connector_connections", n.Connections)
	}
}

// Findings returns the problems of all connectors for `cairn doctor`, and the number of connectors
// that run without one.
func (r *Runtime) Findings() (list []task.Finding, healthy int) {
	r.mu.Lock()
	working := r.working
	r.mu.Unlock()
	if !working {
		return nil, 0
	}
	ctx, cancel := context.WithTimeout(r.ctx, writeTimeout)
	defer cancel()
	s, err := r.load() // waiting for the latest tree would delay the doctor when it is needed most
	if err != nil {
		if s = r.latest.Load(); s == nil {
			return nil, 0
		}
	}
	v := r.survey(ctx, s, "")
	for _, node := range slices.Sorted(maps.Keys(v.responses)) {
		unpublished := v.responses[node].Unpublished
		for _, name := range slices.Sorted(maps.Keys(unpublished)) {
			list = append(list, task.Finding{Bad: true, Text: fmt.Sprintf("[connector.%s] in the cairn.toml of node %d cannot run: %s", name, node, unpublished[name])})
		}
	}
	for _, c := range s.byName() {
		found := diagnose(r.status(ctx, c, v))
		if list = append(list, found...); found == nil {
			healthy++
		}
	}
	var without []int32
	for b := range r.deps.Kafka.Catalog().Brokers() {
		if _, registered := s.workers[b.ID]; !registered && b.ID != r.cfg.NodeID && len(s.connectors) > 0 {
			without = append(without, b.ID)
		}
	}
	if without != nil {
		list = append(list, task.Finding{Text: fmt.Sprintf("connectors do not run on %s: a node with an older release runs none, and its retention "+
			"does not spare unsent records; upgrade it, unless it is just starting", nodeList(without))})
	}
	return list, healthy
}

// diagnose returns the findings of one connector, each beginning with its name.
func diagnose(s Status) (list []task.Finding) {
	prefix := "connector " + s.Name
	add := func(bad bool, format string, args ...any) {
		list = append(list, task.Finding{Bad: bad, Text: prefix + strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "; ")})
	}
	for _, f := range s.Findings {
		add(f.Bad, ": %s", f.Text)
	}
	if s.Target != Running && list == nil {
		add(false, " is %s; `cairn connect resume %s` starts it", strings.ToLower(string(s.Target)), s.Name)
	}
	for _, t := range s.Tasks {
		if len(s.Tasks) > 1 {
			prefix = fmt.Sprintf("connector %s on node %d", s.Name, t.Node)
		}
		switch {
		case t.State == Failed:
			add(true, " has failed: %s", t.Error)
		case t.State == Unassigned && t.Error != "":
			add(true, " does not run: %s", t.Error)
		case t.State == Unassigned:
			add(false, " is starting")
		}
		for _, f := range t.Findings {
			add(f.Bad, ": %s", f.Text)
		}
		if n := t.Counters.DeadLetters; n > 0 {
			add(false, " has written %s to its dead letter topic; their headers give the reasons", plural.Count(int(n), "record"))
		}
	}
	return list
}
