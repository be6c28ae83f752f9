package server

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"cairn/engine/control/privatelog"
)

const (
	// The supervisor runs after each change, and at these intervals while the node serves or does not.
	superviseInterval, retryInterval = time.Second, 100 * time.Millisecond
	// Each attempt to load the log writes a record, so a log that cannot be read has the longer limit.
	backoffMax, loadBackoffMax = time.Second, time.Minute
)

var (
	errMoved    = errors.New("its hub is restarting, or moving to another node")
	errIsolated = errors.New("this node cannot reach a quorum, or cannot write to its disk")
	errNoLeader = errors.New("its log has no leader")
)

// target is where the hub runs. log is set if that is this node.
type target struct {
	node int32
	log  privatelog.Log
}

// supervisor keeps a route to the hub.
type supervisor struct {
	server   *Server
	target   target
	route    *route
	used     privatelog.Log // by the latest hub on this node
	backoff  time.Duration
	retryAt  time.Time
	creating atomic.Bool
	refusal  atomic.Pointer[error] // of the latest creation
}

func (v *supervisor) run() {
	s := v.server
	for s.ctx.Err() == nil {
		v.reconcile()
		s.deps.Topic.Sweep()
		wait := retryInterval
		if s.Serving() || !s.InUse() {
			wait, v.backoff = superviseInterval, 0
		}
		select {
		case <-s.changed:
		case <-time.After(wait):
		case <-s.ctx.Done():
		}
	}
	if v.route != nil {
		v.stop()
	}
}

func (v *supervisor) reconcile() {
	s := v.server
	want, err := v.locate()
	if v.route != nil && (want != v.target || v.route.ctx.Err() != nil) {
		v.stop()
	}
	if want != v.target {
		v.target, v.backoff, v.retryAt = want, 0, time.Time{}
	}
	switch {
	case err != nil:
		s.setOutage(err)
	case v.route != nil && v.route.runner != nil:
		v.route.runner.inspect()
	case v.route != nil || time.Now().Before(v.retryAt):
	case want.node == s.deps.NodeID:
		v.route, v.used = startRunner(s, want.log, want.log == v.used), want.log
	default:
		v.route = startLink(s, want.node)
	}
}

// locate returns the zero target with an error.
func (v *supervisor) locate() (target, error) {
	deps := &v.server.deps
	node, exists := deps.Topic.Leader()
	switch {
	case !deps.HasLease():
		return target{}, errIsolated
	case !exists:
		return target{}, v.create()
	case node < 0:
		return target{}, errNoLeader
	}
	if err := deps.Topic.Check(); err != nil {
		return target{}, err
	}
	if node != deps.NodeID {
		return target{node: node}, nil
	}
	if log, ok := deps.Topic.Led(); ok {
		return target{node, log}, nil
	}
	return target{}, errNoLeader
}

// create asks for the log, and returns why it does not exist yet.
func (v *supervisor) create() error {
	if v.server.InUse() && !time.Now().Before(v.retryAt) && v.creating.CompareAndSwap(false, true) {
		v.delay(backoffMax)
		v.server.deps.Topic.Create(func(err error) {
			v.refusal.Store(&err)
			v.creating.Store(false)
		})
	}
	if err := v.refusal.Load(); err != nil && *err != nil {
		return fmt.Errorf("its log cannot be created: %w", *err)
	}
	return errNoLeader
}

// stop ends the route, closes its clients, and stops its hub.
func (v *supervisor) stop() {
	s, r := v.server, v.route
	cause := r.close(errMoved)
	if s.setOutage(cause) && s.ctx.Err() == nil {
		s.deps.Log.Warn("MQTT clients must reconnect", "hub", v.target.node, "reason", cause)
	}
	if r.runner != nil {
		r.runner.stop(s.ctx.Err() != nil)
	}
	if v.route = nil; errors.Is(cause, errLoad) {
		v.delay(loadBackoffMax)
	} else {
		v.delay(backoffMax)
	}
}

func (v *supervisor) delay(most time.Duration) {
	v.retryAt = time.Now().Add(v.backoff)
	v.backoff = min(max(2*v.backoff, retryInterval/2), most)
}
