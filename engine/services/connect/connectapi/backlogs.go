package connectapi

import (
	"context"
	"maps"

	v1 "cairn/engine/api"
)

type backlogsInput struct {
	Name string `query:"name" doc:"Only this connector."`
}

func (c routes) backlogs(ctx context.Context, in *backlogsInput) (v1.Backlogs, error) {
	all, err := c.runtime.Backlogs(ctx, in.Name, nil)
	return v1.Backlogs{Items: all}, ProblemOf(err)
}

type updateInput struct {
	ConnectorName
	Body v1.ConnectorUpdate
}

func (c routes) previewLoss(ctx context.Context, in *updateInput) (v1.Backlogs, error) {
	info, err := c.runtime.Get(ctx, in.Name)
	if err != nil {
		return v1.Backlogs{}, ProblemOf(err)
	}
	next := maps.Clone(info.Config)
	maps.Copy(next, in.Body.Set)
	for _, key := range in.Body.Unset {
		delete(next, key)
	}
	all, err := c.runtime.Backlogs(ctx, in.Name, next)
	return v1.Backlogs{Items: all}, ProblemOf(err)
}
