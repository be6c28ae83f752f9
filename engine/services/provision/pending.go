package provision

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"cairn/engine/control/health"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/quorum"
)

const (
	servingQuery = "node-serving"
	queryTimeout = 2 * time.Second
)

// servePending tells `cairn doctor --wait` what to wait for, on this node and on the others.
func (p *provisioner) servePending() {
	p.env.Host.Handle(servingQuery, func(json.RawMessage) (any, error) { return p.serving(), nil })
	p.env.Health.AddPending(func(ctx context.Context) []string {
		if !p.serving() {
			return []string{"this node is not serving clients"}
		}
		pending := p.missingNodes(ctx)
		if f := p.incomplete.Load(); f != nil {
			pending = append(pending, f.Text)
		}
		return pending
	})
}

func (p *provisioner) serving() bool {
	select {
	case <-p.env.Ready:
		return p.env.Health.CheckReady() == nil
	default:
		return false
	}
}

// missingNodes describes the expected nodes and the members that do not serve.
func (p *provisioner) missingNodes(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, health.StatusTimeout)
	defer cancel()
	cluster, err := p.env.Cluster.AwaitStatus(ctx)
	if err != nil {
		return []string{"the cluster's nodes are unknown: " + err.Error()}
	}
	return missingOf(cluster.Members, p.cfg.Nodes, func(node int32) bool { return p.serves(ctx, node) })
}

func missingOf(members []ensemble.ClusterMember, expected int, serves func(node int32) bool) (missing []string) {
	count := 0
	for _, m := range members {
		replaced := !m.Alive && quorum.IsDisplaced(m.Peer) // its own finding lasts until its replicas have moved
		if m.State == "leaving" || replaced {
			continue
		}
		count++
		if !m.Alive || m.State == "joining" || !serves(int32(m.Server)) {
			missing = append(missing, fmt.Sprintf("node %d does not serve yet", m.Server))
		}
	}
	if count < expected {
		missing = append(missing, fmt.Sprintf("the cluster has %d of the %d nodes that the setting expect names", count, expected))
	}
	return missing
}

// serves asks a member whether it serves clients. The previous release does not know the query, so there
// its broker's registration decides.
func (p *provisioner) serves(ctx context.Context, node int32) (serving bool) {
	if node == p.self {
		return p.serving()
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if err := p.env.Host.Query(ctx, node, servingQuery, nil, &serving); !errors.Is(err, errors.ErrUnsupported) {
		return err == nil && serving
	}
	catalog := p.store.ReadCatalog(p.self)
	return catalog != nil && catalog.Broker(node) != nil
}
