package connectapi

import (
	"context"
	"slices"

	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/connect"
	"cairn/engine/internal/services/connect/task"
)

// Connector is the state of a connector.
type Connector struct {
	Name      string             `json:"name"`
	Type      string             `json:"type"`
	Direction string             `json:"direction" doc:"source or sink. It is empty if this node does not know the type."`
	Placement string             `json:"placement" doc:"once, every-node or machine. It is empty if this node does not know the type."`
	State     string             `json:"state" enum:"RUNNING,PAUSED,STOPPED,FAILED,UNASSIGNED" doc:"The target, unless a task has failed or has no node."`
	Target    string             `json:"target" enum:"RUNNING,PAUSED,STOPPED" doc:"The state that an admin has asked for."`
	Files     []int32            `json:"files" doc:"The nodes whose cairn.toml defines the connector. If there are any, its settings are read-only."`
	Findings  []ConnectorFinding `json:"findings" doc:"The problems of the connector and of its tasks."`
	Tasks     []ConnectorTask    `json:"tasks"`
}

// ConnectorFinding is a problem of a connector.
type ConnectorFinding struct {
	Code    task.Code   `json:"code" doc:"The kind of finding, which never changes."`
	Subject string      `json:"subject" doc:"What the finding is about, such as connector/cloud."`
	Bad     bool        `json:"bad" doc:"Data is at risk, or an operator must act."`
	Text    string      `json:"text"`
	Effect  task.Effect `json:"effect,omitempty" enum:"dropped,gap,repeated,altered,dead-lettered" doc:"What has happened to records. Such a finding stays for seven days, or until it is acknowledged."`
	Records api.Int64   `json:"records,omitempty" doc:"The number of those records, if it is known."`
}

// FindingOf converts a finding of the runtime.
func FindingOf(f task.Finding) ConnectorFinding {
	return ConnectorFinding{f.Code, f.Subject, f.Bad, f.Text, f.Effect, api.Int64(f.Records)}
}

// ConnectorTask is the state of a task.
type ConnectorTask struct {
	ID       int32             `json:"id"`
	Node     int32             `json:"node" doc:"The node that runs the task, or 0."`
	State    string            `json:"state" enum:"RUNNING,PAUSED,STOPPED,FAILED,UNASSIGNED"`
	Error    string            `json:"error,omitempty"`
	SinceMs  api.Int64         `json:"since_ms,omitempty" doc:"When the task entered its state."`
	Restarts api.Int64         `json:"restarts" doc:"The number of failures on this node."`
	Summary  string            `json:"summary,omitempty"`
	Details  map[string]any    `json:"details,omitempty" doc:"The fields depend on the connector's type."`
	Topics   []string          `json:"topics" doc:"The topics of this cluster that the task has used."`
	Counters ConnectorCounters `json:"counters"`
}

// ConnectorCounters are the metrics of a task since its node started.
type ConnectorCounters struct {
	Inputs         api.Int64 `json:"inputs" doc:"The inputs that the task has moved past. Each was delivered, filtered, dead-lettered or dropped."`
	Delivered      api.Int64 `json:"delivered"`
	Filtered       api.Int64 `json:"filtered" doc:"The inputs that a rule of the user has left out."`
	Records        api.Int64 `json:"records"`
	Bytes          api.Int64 `json:"bytes"`
	DeadLetters    api.Int64 `json:"dead_letters"`
	Lost           api.Int64 `json:"lost"`
	Repeated       api.Int64 `json:"repeated" doc:"The records that may have been delivered twice."`
	Retries        api.Int64 `json:"retries"`
	NetworkBytes   api.Int64 `json:"network_bytes"`
	BacklogRecords api.Int64 `json:"backlog_records"`
	BacklogBytes   api.Int64 `json:"backlog_bytes"`
	Connections    api.Int64 `json:"connections"`
}

func (c routes) list(ctx context.Context, in *api.PageRequest) (api.Page[Connector], error) {
	statuses, err := c.runtime.Statuses(ctx)
	if err != nil {
		return api.Page[Connector]{}, ProblemOf(err)
	}
	all := make([]Connector, len(statuses))
	for i := range statuses {
		all[i] = connectorOf(&statuses[i])
	}
	return api.Paginate(*in, all, func(c Connector) string { return c.Name })
}

func (c routes) get(ctx context.Context, in *ConnectorName) (Connector, error) {
	status, err := c.runtime.Status(ctx, in.Name)
	return connectorOf(&status), ProblemOf(err)
}

func connectorOf(s *connect.Status) Connector {
	c := Connector{
		Name: s.Name, Type: s.Type, Direction: string(s.Direction), Placement: string(s.Placement), Target: string(s.Target),
		Files: append([]int32{}, s.Files...), Findings: []ConnectorFinding{}, Tasks: []ConnectorTask{},
	}
	c.addFindings(s.Findings)
	state := s.Target
	for i := range s.Tasks {
		t := &s.Tasks[i]
		if s.Target == connect.Running && (t.State == connect.Failed || t.State == connect.Unassigned && state != connect.Failed) {
			state = t.State
		}
		c.addFindings(t.Findings)
		c.Tasks = append(c.Tasks, taskOf(t))
	}
	c.State = string(state)
	return c
}

func (c *Connector) addFindings(findings []task.Finding) {
	for _, f := range findings {
		if !slices.Contains(c.Findings, FindingOf(f)) {
			c.Findings = append(c.Findings, FindingOf(f))
		}
	}
}

func taskOf(t *connect.TaskStatus) ConnectorTask {
	n := t.Counters
	out := ConnectorTask{
		ID: int32(t.ID), Node: t.Node, State: string(t.State), Error: t.Error, Restarts: api.Int64(t.Restarts), Summary: t.Summary,
		Topics: append([]string{}, t.Topics...),
		Counters: ConnectorCounters{
			api.Int64(n.Inputs), api.Int64(n.Delivered), api.Int64(n.Filtered),
			api.Int64(n.Records), api.Int64(n.Bytes), api.Int64(n.DeadLetters), api.Int64(n.Lost), api.Int64(n.Repeated), api.Int64(n.Retries),
			api.Int64(n.NetworkBytes), api.Int64(n.BacklogRecords), api.Int64(n.BacklogBytes), api.Int64(n.Connections),
		},
	}
	if !t.Since.IsZero() {
		out.SinceMs = api.Int64(t.Since.UnixMilli())
	}
	if len(t.Details) > 0 {
		_ = api.DecodeJSON(t.Details, &out.Details) // details that are not an object are left out
	}
	return out
}
