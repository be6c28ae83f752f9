package connect

import (
	"context"

	"cairn/engine/services/connect/task"
	"cairn/platform/clock"
)

// Tree is the tree of a state.
type Tree = tree

// Acquire acquires a slot on a tree that a test can make unreliable.
func Acquire(ctx context.Context, t Tree, slot string) (task.State, error) {
	return acquire(ctx, t, slot)
}

// Expirer returns a function that looks for expired incidents, as a worker with another clock would.
func (r *Runtime) Expirer(c clock.Clock) func(context.Context) error {
	other := &Runtime{deps: r.deps, store: r.store, types: r.types}
	other.deps.Clock = c
	return func(ctx context.Context) error {
		s, err := other.readLatest(ctx)
		if err != nil {
			return err
		}
		return other.expireIncidents(ctx, s)
	}
}

// FindingsAt returns the findings of a connector, as a node with another clock would.
func (r *Runtime) FindingsAt(ctx context.Context, name string, at clock.Clock) ([]task.Finding, error) {
	s, c, err := r.readConnector(ctx, name)
	if err != nil {
		return nil, err
	}
	other := &Runtime{cfg: r.cfg, deps: r.deps}
	other.deps.Clock = at
	return diagnose(other.status(ctx, c, r.survey(ctx, s, name))), nil
}
