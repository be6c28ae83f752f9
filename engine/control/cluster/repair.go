package cluster

import (
	"context"
	"fmt"
	"slices"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/quorum"
)

// repair changes the files of a closed ensemble. A request for one is only in memory, so that no
// later start acts on a check that is out of date.
type repair func(ensemble.Config, ensemble.Deps) error

// Recover restarts this node as the only voter, unless membership.Survey.CheckRecovery refuses.
// The admin must have confirmed each absent node as off.
func (m *Manager) Recover(ctx context.Context, off []int32) error {
	check := func(s membership.Survey) error {
		err := s.CheckRecovery()
		for _, node := range s.Absent() {
			if err == nil && !slices.Contains(off, int32(node)) {
				err = fmt.Errorf("node %d does not respond: confirm that it is switched off", node)
			}
		}
		return err
	}
	return m.requestRepair(ctx, check, func(cfg ensemble.Config, deps ensemble.Deps) error {
		r, err := ensemble.Recover(cfg, deps)
		if err == nil {
			m.log.Warn("an admin has recovered the cluster from this node", "fenced", r.ServersAway, "uncommitted_entries_kept", r.Entries)
		}
		return err
	})
}

// Rejoin restarts this node with its log set aside, unless membership.Survey.CheckRejoin refuses.
func (m *Manager) Rejoin(ctx context.Context) error {
	return m.requestRepair(ctx, membership.Survey.CheckRejoin, ensemble.Discard)
}

func (m *Manager) requestRepair(ctx context.Context, check func(membership.Survey) error, do repair) error {
	if m.IsClone() {
		return ErrClone
	}
	s, err := m.ensemble.Survey(ctx)
	if err == nil {
		err = check(s)
	}
	if err != nil {
		return err
	}
	if !m.repair.CompareAndSwap(nil, &do) {
		return ErrMembershipChanged
	}
	m.restartNeeded.Store(true)
	return nil
}

// Repair carries out a request of Recover or Rejoin, if there is one. Call it after the ensemble has
// closed, and before the data directory is unlocked.
func (m *Manager) Repair(cfg ensemble.Config, deps ensemble.Deps) error {
	if do := m.repair.Load(); do != nil {
		return (*do)(cfg, deps)
	}
	return nil
}

// shareFormerIDs lets the link fence the nodes that were removed after a recovery. The simulation's
// link has no keys, and so needs no such ids.
func (m *Manager) shareFormerIDs(b ensemble.Batch) {
	l, ok := m.deps.Link.(interface{ SetFormerEnsembles([]string) })
	for _, c := range b.Changes {
		if i, err := quorum.ParseIdentity(c.Data); ok && err == nil {
			l.SetFormerEnsembles(i.Was)
		}
	}
}
