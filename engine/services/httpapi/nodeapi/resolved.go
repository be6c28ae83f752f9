package nodeapi

import (
	"context"
	"time"

	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/httpapi/nodeapi/resolved"
)

const (
	problemsQuery = "problems"
	// problemsAgeMax is how old a node's diagnosis may be when its problems are requested.
	problemsAgeMax = time.Second
)

// ResolvedFindings lists the problems that have ended in the last seven days.
type ResolvedFindings struct {
	Findings []ResolvedFinding `json:"findings" doc:"The 200 that have ended last, the newest first."`
}

// ResolvedFinding is a problem that has ended.
type ResolvedFinding struct {
	Code     string      `json:"code"`
	Subject  string      `json:"subject"`
	Text     string      `json:"text" doc:"The last text that the finding had."`
	Grade    string      `json:"grade" enum:"bad"`
	Node     int32       `json:"node" doc:"The node that showed it first."`
	Since    route.Int64 `json:"since" doc:"When it was first shown, in Unix milliseconds."`
	Resolved route.Int64 `json:"resolved" doc:"When it was found to have ended, in Unix milliseconds."`
}

func (n *routes) ownProblems(ctx context.Context) resolved.Log {
	n.Diagnoses.Refresh(ctx, problemsAgeMax)
	return n.problems.Log()
}

// listResolved omits what only the nodes know that are unreachable.
func (n *routes) listResolved(ctx context.Context, _ *struct{}) (ResolvedFindings, error) {
	logs := []resolved.Log{n.ownProblems(ctx)}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	for _, r := range host.QueryOthers[resolved.Log](ctx, n.Host, n.Members(), problemsQuery, nil) {
		if r.Err == nil {
			logs = append(logs, r.Value)
		}
	}
	return ResolvedFindings{route.Convert(resolved.Combine(logs, n.Clock.Now().Wall), func(p resolved.Problem) ResolvedFinding {
		return ResolvedFinding{string(p.Code), p.Subject, p.Text, string(doctor.Bad), p.Node, route.Int64(p.Since), route.Int64(p.Resolved)}
	})}, nil
}
