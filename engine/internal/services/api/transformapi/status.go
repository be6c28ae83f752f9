package transformapi

import (
	"context"
	"slices"
	"sync"
	"time"

	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/api/connectapi"
	"cairn/engine/internal/services/connect"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/transform"
)

const (
	// progressTimeout lets a response arrive although a partition is offline.
	progressTimeout = 8 * time.Second
	// progressReadsMax is the number of transforms whose progress one request reads at a time.
	progressReadsMax = 4
)

// Transform is the definition and the state of a transform.
type Transform struct {
	Name             string             `json:"name"`
	From             string             `json:"from"`
	To               string             `json:"to"`
	Routes           []string           `json:"routes" doc:"The further topics to which the steps may send records."`
	DeadLetters      string             `json:"dead_letters"`
	Steps            string             `json:"steps,omitempty" doc:"The steps as text. Only the creator and admins get them."`
	StepTypes        []string           `json:"step_types"`
	Models           []string           `json:"models"`
	Anomalies        []TransformAnomaly `json:"anomalies"`
	Start            string             `json:"start" enum:"earliest,latest"`
	CommitIntervalMs api.Int64          `json:"commit_interval_ms"`
	Creator          string             `json:"creator" doc:"The user whose ACLs apply. It is empty for full access."`
	Editable         bool               `json:"editable" doc:"Whether the caller may manage the transform."`
	Files            []int32            `json:"files" doc:"The nodes whose cairn.toml defines the transform. If there are any, it can only be paused and resumed."`
	State            string             `json:"state" enum:"RUNNING,PAUSED,STOPPED,FAILED,UNASSIGNED"`
	Node             int32              `json:"node" doc:"The node that runs the transform, or 0."`
	Error            string             `json:"error,omitempty"`
	Findings         []TransformFinding `json:"findings"`
	Progress         *TransformProgress `json:"progress,omitempty" doc:"It is absent if it cannot be read at the moment."`
}

// TransformAnomaly describes an anomaly step.
type TransformAnomaly struct {
	Field string `json:"field" doc:"The field that the step watches."`
	Into  string `json:"into" doc:"The field that marks an anomaly in the output."`
}

// TransformFinding is a problem of a transform.
type TransformFinding connectapi.ConnectorFinding

func findingsOf(findings []task.Finding) []TransformFinding {
	list := make([]TransformFinding, len(findings))
	for i, f := range findings {
		list[i] = TransformFinding(connectapi.FindingOf(f))
	}
	return list
}

// TransformProgress counts what a transform has committed since its creation.
type TransformProgress struct {
	Lag         api.Int64 `json:"lag" doc:"The number of input offsets after the committed position."`
	Read        api.Int64 `json:"read"`
	Written     api.Int64 `json:"written"`
	Filtered    api.Int64 `json:"filtered"`
	Errors      api.Int64 `json:"errors" doc:"The number of dead letters."`
	Late        api.Int64 `json:"late" doc:"The records whose window was closed already."`
	Evicted     api.Int64 `json:"evicted" doc:"The keys that a step has dropped because of its max_keys."`
	Anomalies   api.Int64 `json:"anomalies"`
	Lost        api.Int64 `json:"lost" doc:"The input offsets that were deleted before they were read."`
	CommittedMs api.Int64 `json:"committed_ms" doc:"The time of the last commit, or 0."`
}

func visible(caller *transform.Caller, info *connect.Info) bool {
	return info.Type == transform.TypeName && (caller.Viewer || caller.Owns(transform.CreatorIn(info.Config)))
}

// specOf returns the definition of a stored transform, as far as this release can read it.
func (c routes) specOf(info *connect.Info) transform.Spec {
	s, _ := transform.SpecOf(c.parse(info.Config))
	return s
}

// parse ignores the errors, which stored settings have only for masked secrets.
func (c routes) parse(settings map[string]string) task.Config {
	config, _ := c.typ.Parse(settings, true)
	return config
}

func (c routes) list(ctx context.Context, in *api.PageRequest) (api.Page[Transform], error) {
	caller := c.caller(ctx)
	all, err := c.runtime.Statuses(ctx)
	if err != nil {
		return api.Page[Transform]{}, problemOf(err)
	}
	all = slices.DeleteFunc(all, func(s connect.Status) bool { return !visible(caller, &s.Info) })
	page, err := api.Paginate(*in, all, func(s connect.Status) string { return s.Name })
	out := api.Page[Transform]{Items: make([]Transform, len(page.Items)), Next: page.Next, Total: page.Total}
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	var reads sync.WaitGroup
	for first := range progressReadsMax {
		reads.Go(func() {
			for i := first; i < len(page.Items); i += progressReadsMax {
				out.Items[i] = c.describe(ctx, caller, &page.Items[i])
			}
		})
	}
	reads.Wait()
	return out, err
}

func (c routes) get(ctx context.Context, in *TransformName) (Transform, error) {
	caller := c.caller(ctx)
	status, err := c.runtime.Status(ctx, in.Name)
	if err == nil && !visible(caller, &status.Info) {
		err = connect.ErrNotFound
	}
	if err != nil {
		return Transform{}, problemOf(err)
	}
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	return c.describe(ctx, caller, &status), nil
}

func (c routes) describe(ctx context.Context, caller *transform.Caller, status *connect.Status) Transform {
	s := c.specOf(&status.Info)
	t := Transform{
		Name: status.Name, From: s.From, To: s.To, DeadLetters: s.DeadLetters, Start: "earliest", CommitIntervalMs: api.Int64(s.Interval.Milliseconds()),
		Routes: []string{}, StepTypes: []string{}, Models: []string{}, Anomalies: []TransformAnomaly{},
		Creator: s.Creator.User, Editable: caller.Owns(s.Creator), Files: append([]int32{}, status.Files...), State: string(status.Target),
	}
	if s.Latest {
		t.Start = transform.Latest
	}
	if t.Editable {
		t.Steps = s.Text
	}
	if o := s.Outline; o != nil {
		t.Routes, t.StepTypes, t.Models = append(t.Routes, o.Topics()...), append(t.StepTypes, o.Types()...), append(t.Models, o.Models()...)
		for _, a := range o.Anomalies() {
			t.Anomalies = append(t.Anomalies, TransformAnomaly{a.Field, a.Into})
		}
	}
	findings := status.Findings
	for _, task := range status.Tasks { // there is at most one
		t.State, t.Node, t.Error, findings = string(task.State), task.Node, task.Error, slices.Concat(findings, task.Findings)
	}
	t.Findings = findingsOf(findings)
	if p, err := c.node.Progress(ctx, status.Name, status.Instance, &s); err == nil {
		t.Progress = &TransformProgress{
			api.Int64(p.Lag), api.Int64(p.Read), api.Int64(p.Written), api.Int64(p.Filtered), api.Int64(p.Errors), api.Int64(p.Late),
			api.Int64(p.Evicted), api.Int64(p.Anomalies), api.Int64(p.Lost), api.Int64(p.CommittedMs),
		}
	}
	return t
}
