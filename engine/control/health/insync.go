package health

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"

	v1 "cairn/engine/api"
	"cairn/engine/base/plural"
	"cairn/engine/control/httpjson"
	"cairn/engine/kafka/catalog"
)

// /readyz?replicas=in-sync tells an orchestrator when it may stop the next node of a rolling
// restart: when this node has caught up after its start. Two rules keep the probe from making an
// outage worse:
//
//   - A partition without a leader does not delay it. Such a partition waits for another node, and
//     the orchestrator may not start that node until this node is ready.
//   - Each partition must catch up only once. A replica that falls behind later does not take the
//     node out of service, where it may be the leader of other partitions.

// serveReady implements /readyz.
func (r *Reporter) serveReady(w http.ResponseWriter, request *http.Request) {
	if r.cfg.Witness {
		w.Header().Set(v1.WitnessHeader, "true")
	}
	check := r.CheckReady
	if values, ok := request.URL.Query()["replicas"]; ok {
		if !slices.Equal(values, []string{"in-sync"}) {
			httpjson.WriteStatus(w, errors.New("the only value of the parameter replicas is in-sync"), http.StatusBadRequest)
			return
		}
		check = r.checkCaughtUp
	}
	httpjson.Probe(check).ServeHTTP(w, request)
}

// checkCaughtUp is like CheckReady, but also requires that the node has caught up since its start.
func (r *Reporter) checkCaughtUp() error {
	if err := r.CheckReady(); err != nil {
		return err
	}
	predecessors, err := r.deps.Cluster.Predecessors()
	if err != nil {
		return err
	}
	var replaced []int32
	for _, p := range predecessors {
		if p.Votes {
			return fmt.Errorf("this node replaces node %d, which is still a voter", p.Node)
		}
		replaced = append(replaced, p.Node)
	}
	if r.deps.Broker == nil {
		return nil
	}
	return r.catchUp.check(r.deps.Broker.Catalog(), r.cfg.NodeID, replaced)
}

type partitionID struct {
	topic catalog.UUID
	index int32
}

// catchUp tracks the partitions that have not been in sync on this node since its start. It
// allocates nothing until the first check.
type catchUp struct {
	mu      sync.Mutex
	started bool
	pending map[partitionID]struct{}
}

// check returns an error if a pending partition that has a leader still needs to be copied: to this
// node, or to the replacement of a replica on one of the replaced nodes.
func (c *catchUp) check(s *catalog.Snapshot, self int32, replaced []int32) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.started && len(c.pending) == 0 {
		return nil
	}
	pending := map[partitionID]struct{}{}
	copying, example := 0, ""
	for t := range s.Topics() {
		for _, p := range t.Partitions {
			id := partitionID{p.Topic, p.Index}
			if _, was := c.pending[id]; c.started && !was || t.Deleting || !p.HasState {
				continue
			}
			// Without a leader the ISR is not current: the election may still drop this node.
			led := s.LeaderOf(p) != catalog.NoLeader
			behind := slices.Contains(p.Original(), self) && (!led || !slices.Contains(p.ISR, self))
			if !behind && !slices.ContainsFunc(replaced, p.Holds) {
				continue
			}
			pending[id] = struct{}{}
			if led {
				if copying++; example == "" {
					example = fmt.Sprintf("%s-%d", t.Name, p.Index)
				}
			}
		}
	}
	c.started, c.pending = true, pending
	if copying > 0 {
		return fmt.Errorf("this node is still catching up on %s, such as %s", plural.Count(copying, "partition"), example)
	}
	return nil
}
