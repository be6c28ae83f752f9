package cluster

import (
	"context"
	"errors"

	"cairn/engine/ensemble"
)

// ProblemRejected is the status message (ensemble.Cluster.Problem) of a node whose key is rejected
// by all other nodes.
const ProblemRejected = "the other nodes reject this node's key, because the node was removed or evicted, or has lost its data directory. " +
	"To add the node again, stop it, give it an empty data directory, remove `join` and `node` from its settings, start it, and run `cairn join`"

// Status calls done with the state of all members, like ensemble.Ensemble.Cluster. It reports a
// standalone node as a cluster with one member.
func (m *Manager) Status(done func(ensemble.Cluster, error)) {
	m.ensemble.Cluster(func(c ensemble.Cluster, err error) {
		if errors.Is(err, ensemble.ErrAlone) {
			c, err = m.standaloneStatus(), nil
		}
		if c.Leader == 0 && m.deps.Link != nil {
			c.Problem = problemWithoutLeader(c, m.deps.Link.KeyRejected(), m.Bootstrapping())
		}
		if m.IsClone() {
			c.Problem = ErrClone.Error()
		}
		done(c, err)
	})
}

// problemWithoutLeader explains why a node knows no leader. The initial members of a new cluster
// leave the bootstrap phase one after another, and accept no key before that, which is no eviction.
// Nor is the rejection of a node that waits to be admitted at its listed address.
func problemWithoutLeader(c ensemble.Cluster, rejected, bootstrapping bool) string {
	const stillBootstrapping = "the cluster is still forming, which normally takes a few seconds: "
	switch {
	case bootstrapping && rejected:
		return stillBootstrapping + "the other initial nodes do not accept this node yet; if this lasts, run `cairn cluster status` on them"
	case bootstrapping && c.Problem != "":
		return stillBootstrapping + c.Problem
	case rejected && !c.Applying:
		return ProblemRejected
	}
	return c.Problem
}

// AwaitStatus is like Status, but blocks. If the context ends first, it returns the context's cause.
func (m *Manager) AwaitStatus(ctx context.Context) (ensemble.Cluster, error) {
	type result struct {
		cluster ensemble.Cluster
		err     error
	}
	done := make(chan result, 1)
	m.Status(func(c ensemble.Cluster, err error) { done <- result{c, err} })
	select {
	case r := <-done:
		return r.cluster, r.err
	case <-ctx.Done():
		return ensemble.Cluster{}, context.Cause(ctx)
	}
}

func (m *Manager) standaloneStatus() ensemble.Cluster {
	s := m.ensemble.Status()
	return ensemble.Cluster{
		Server: s.NodeID, Leader: s.Leader, Serving: s.Serving, Term: s.Term, Zxid: s.Zxid, Rules: s.Rules,
		Members: []ensemble.ClusterMember{{
			Server: s.NodeID, Role: "participant", State: "leader", Alive: true, RaftID: m.ensemble.RaftID(), Build: m.deps.Machine.Version, Rules: s.Rules,
		}},
	}
}
