package connect

import (
	"cairn/engine/api"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
	"cairn/engine/services/connect/task"
	"cairn/platform/observe"
)

// metricsTimeout is how long a scrape waits for the backlogs of the tasks that do not run.
const metricsTimeout = time.Second

const (
	// Passed: this number of connectors and transforms has no finding. Grade: ok.
	codeConnectorsHealthy doctor.Code = "connectors-healthy"
)

// WriteMetrics writes the metrics of this node's tasks in the Prometheus text format.
func (r *Runtime) WriteMetrics(w io.Writer) {
	tasks, s := r.localTasks(), r.current()
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, metricsTimeout)
	defer cancel()
	writeMemoryMetrics(w, r.cfg.Memory.Status())
	placed := placeTasks(s)
	v := &survey{s, r.conditions(), placed, map[int32]peerResponse{r.cfg.NodeID: r.localStatuses("")}, true}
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
		writeFindings(w, c, diagnose(r.status(ctx, c, v)))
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
		write("cairn_connector_inputs_total", n.Inputs)
		write("cairn_connector_delivered_inputs_total", n.Delivered)
		write("cairn_connector_filtered_inputs_total", n.Filtered)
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

func writeFindings(w io.Writer, c *connector, found []task.Finding) {
	values := map[string]int64{}
	for _, f := range found {
		labels, grade := []string{"connector", c.name, "type", c.Type, "code", string(f.Code)}, "note"
		if f.Bad {
			grade = "bad"
		}
		values[observe.Series("cairn_connector_findings", append(labels, "grade", grade)...)]++
		if f.Effect != "" {
			values[observe.Series("cairn_connector_incident_records", append(labels, "effect", string(f.Effect))...)] += f.Records
		}
	}
	for _, series := range slices.Sorted(maps.Keys(values)) {
		_, _ = fmt.Fprintf(w, "%s %d\n", series, values[series]) // w is a buffer
	}
}

// current returns this node's copy of the connectors, or nil if there are none. Waiting for the latest
// tree would delay the doctor when it is needed most.
func (r *Runtime) current() *snapshot {
	r.mu.Lock()
	working := r.working
	r.mu.Unlock()
	if !working {
		return nil
	}
	if s, err := r.load(); err == nil {
		return s
	}
	return r.latest.Load()
}

// Findings returns the problems of all connectors for `cairn doctor`, and the number of connectors
// that run without one.
func (r *Runtime) Findings() (list []task.Finding, healthy int) {
	s := r.current()
	if s == nil {
		return nil, 0
	}
	ctx, cancel := context.WithTimeout(r.ctx, writeTimeout)
	defer cancel()
	v := r.survey(ctx, s, "")
	for _, node := range slices.Sorted(maps.Keys(v.responses)) {
		list = append(list, v.responses[node].Memory.findings(node)...)
		unpublished := v.responses[node].Unpublished
		for _, name := range slices.Sorted(maps.Keys(unpublished)) {
			list = append(list, task.Finding{Code: codeUnpublished, Subject: subject(name, node, ""), Bad: true,
				Text: fmt.Sprintf("[connector.%s] in the cairn.toml of node %d cannot run: %s", name, node, unpublished[name])})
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
		text := fmt.Sprintf("connectors do not run on %s yet; if that lasts after the start, read the node's log", nodeList(without))
		list = append(list, task.Finding{Code: codeNoWorker, Subject: "cluster", BadAfter: doctor.Deliberate, Text: text})
	}
	return list, healthy
}

// Diagnose returns the Findings in the form of `cairn doctor`.
func (r *Runtime) Diagnose() (list []doctor.Finding) {
	found, healthy := r.Findings()
	list = forDoctor(found)
	if healthy > 0 {
		list = append(list, doctor.Finding{Grade: doctor.Fine, Code: codeConnectorsHealthy, Subject: "cluster",
			Text: plural.Count(healthy, "connector") + plural.Choose(healthy, " runs", " run") + " without problems"})
	}
	return list
}

// Ports returns the listeners of the connectors that are meant to run.
func (r *Runtime) Ports() (ports []doctor.ConnectorPort) {
	for _, c := range knownSnapshot(r).byName() {
		if c.typ != nil && c.typ.Listens != nil && c.Target == string(Running) {
			address, authenticated := c.typ.Listens(r.looseConfig(c))
			ports = append(ports, doctor.ConnectorPort{Connector: c.name, Address: address, Authenticated: authenticated})
		}
	}
	return ports
}

func forDoctor(found []task.Finding) (list []doctor.Finding) {
	for _, f := range found {
		grade := doctor.Note
		if f.Bad {
			grade = doctor.Bad
		}
		list = append(list, doctor.Finding{
			Grade: grade, Text: f.Text, Code: doctor.Code(f.Code), Subject: f.Subject,
			Effect: string(f.Effect), Records: f.Records, BadAfter: f.BadAfter, Remedy: remedyOf(f),
		})
	}
	return list
}

// remedyOf offers no button for a restored connector: its original may still run elsewhere.
func remedyOf(f task.Finding) api.Remedy {
	name, _, _ := strings.Cut(strings.TrimPrefix(f.Subject, "connector/"), "/")
	switch {
	case f.Effect != "":
		return doctor.Action(api.Acknowledge, "connectors", name)
	case f.Code == codePaused:
		return doctor.Action("resume", "connectors", name)
	case f.Code == codeFailed:
		return doctor.Action("restart", "connectors", name)
	}
	return api.Remedy{}
}

// explainsPause reports whether a finding already says why a connector does not run.
func explainsPause(f task.Finding) bool {
	return f.Code == codePaused || f.Code == codeRestored || f.Code == codeOrphaned
}

// diagnose returns the findings of one connector, each beginning with its name.
func diagnose(s Status) (list []task.Finding) {
	prefix, slot := "connector "+s.Name, int32(0)
	add := func(separator string, findings ...task.Finding) {
		for _, f := range findings {
			f.Subject, f.Text = cmp.Or(f.Subject, subject(s.Name, slot, "")), prefix+separator+strings.ReplaceAll(f.Text, "\n", "; ")
			list = append(list, f)
		}
	}
	add(": ", s.Findings...)
	if s.Target != Running && !slices.ContainsFunc(list, explainsPause) {
		add(" ", task.Finding{Code: codePaused, Bad: s.pausedTooLong, Text: fmt.Sprintf("is %s; `cairn connect resume %s` starts it", strings.ToLower(string(s.Target)), s.Name)})
	}
	for _, t := range s.Tasks {
		if len(s.Tasks) > 1 {
			prefix = fmt.Sprintf("connector %s on node %d", s.Name, t.Node)
		}
		if s.Placement != task.Once {
			slot = t.Node
		}
		switch {
		case t.State == Failed:
			add(" ", task.Finding{Code: codeFailed, Bad: true, Text: "has failed: " + t.Error})
		case slices.ContainsFunc(t.Findings, func(f task.Finding) bool { return f.Code == codeWaitsForMemory }):
		case t.State == Unassigned && t.Error != "":
			add(" ", task.Finding{Code: codeUnassigned, Bad: true, Text: "does not run: " + t.Error})
		case t.State == Unassigned:
			add(" ", task.Finding{Code: codeStarting, BadAfter: doctor.Transient, Text: "is starting"})
		}
		add(": ", t.Findings...)
	}
	return list
}
