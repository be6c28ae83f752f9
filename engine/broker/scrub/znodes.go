package scrub

import (
	"context"
	"fmt"
	"time"
)

// acceptTime is how long the acknowledgement of lost znode writes waits for the ensemble.
const acceptTime = 10 * time.Second

// acceptZnodeLoss acknowledges the reports of lost raft entries. They are stored in the tree, so one
// node does that for all, and no pass is needed.
func (s *Scrubber) acceptZnodeLoss() (Cluster, error) {
	ctx, cancel := context.WithTimeout(context.Background(), acceptTime)
	defer cancel()
	accepted, err := s.deps.AcceptIncidents(ctx)
	if err != nil {
		return Cluster{}, fmt.Errorf("acknowledge the lost znode writes: %w", err)
	}
	status := s.Status()
	status.Accepted = accepted
	return Cluster{Nodes: []Status{status}}, nil
}
