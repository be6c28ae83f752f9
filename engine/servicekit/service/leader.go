package service

import (
	"context"
	"time"

	"cairn/engine/base/backoff"
)

// WhileLeader calls f if this node leads the ensemble, with a context that ends within a second of
// losing the leadership. That is no lock: f must make its writes conditional.
func (e *Env) WhileLeader(ctx context.Context, f func(context.Context)) {
	term := e.Ensemble.Status().Term
	leads := func() bool {
		s := e.Ensemble.Status()
		return s.Serving && s.Leader == s.NodeID && s.Term == term
	}
	if !leads() {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		for ctx.Err() == nil && leads() {
			backoff.Sleep(ctx, time.Second)
		}
	}()
	f(ctx)
}
