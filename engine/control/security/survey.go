package security

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"cairn/engine/control/cluster"
)

// surveyAll is like survey, but gives nodes that do not respond a few seconds to do so. Commands
// that change the cluster use it, so that they do not mistake a slow node for an offline one.
func (s *Service) surveyAll(ctx context.Context, planned plan) (nodes []Node, err error) {
	cluster.Recheck(ctx, func() bool {
		nodes, err = s.survey(ctx, planned)
		return err == nil && allOnline(nodes)
	})
	return nodes, err
}

func allOnline(nodes []Node) bool {
	return !slices.ContainsFunc(nodes, func(n Node) bool { return n.State != Online })
}

// offline returns the IDs of the nodes that the leader cannot reach.
func offline(nodes []Node) (ids []uint64) {
	for _, n := range nodes {
		if n.State == Offline {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// checkReported returns an error for each online node that has not reported its settings.
func checkReported(nodes []Node) error {
	var errs []error
	for _, n := range nodes {
		if n.State == Silent {
			errs = append(errs, fmt.Errorf("node %d is online, but does not report its security settings: retry, or restart that node", n.ID))
		}
	}
	return errors.Join(errs...)
}
