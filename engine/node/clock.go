package node

import (
	"context"
	"path"
	"slices"

	"cairn/engine/control/builddate"
	"cairn/engine/control/clustertime"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
)

// openClusterTime replaces the node's clock with the cluster's time, for all components that open
// later.
func (n *Node) openClusterTime() error {
	cfg := clustertime.Config{
		NodeID: uint64(n.id.Number), Data: n.cfg.Data, LogDir: path.Join(n.cfg.Data, ensembleDir), Standalone: n.cfg.Ensemble == nil, Built: builddate.Time,
	}
	deps := clustertime.Deps{
		Runtime: n.deps.Runtime, Clock: n.deps.Clock, FS: n.deps.FS, Log: n.deps.Observer.Log, Synchronised: n.clockSynchronised, Plausible: builddate.Plausible,
	}
	if host := n.deps.Host; host != "" {
		cfg.BootID, cfg.LostTime = host.BootID(), host.LostTime(builddate.Plausible)
		deps.Booted, deps.Suspended = clock.Booted, clock.Suspended
	}
	machine := n.deps.Appliance
	if machine != nil {
		deps.SetClock = machine.SetClock
	}
	n.time = clustertime.Open(cfg, deps)
	n.onClose("cluster time", n.time.Close)
	if deps.SetClock != nil {
		machine.OnTime(func() error { return n.time.Confirm(context.Background(), n.time.System()) })
		n.onClose("time confirmation", func() error { machine.OnTime(nil); return nil })
	}
	n.deps.Clock, n.deps.Runtime = n.time, mailbox.WithTime(n.deps.Runtime, n.time.Adjust)
	return nil
}

// compareClocks starts comparing this node's clock with those of the other nodes.
func (n *Node) compareClocks() error {
	if n.link == nil {
		return nil
	}
	members := func() ([]uint64, bool) {
		s := n.ensemble.Status()
		return slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Voters, s.Learners)))), s.Serving
	}
	n.time.Attach(clustertime.Cluster{Members: members, Request: n.raft.RequestAsync})
	n.onClose("clock comparison", n.time.Detach)
	return nil
}

// clockSynchronised reports whether the machine's clock is synchronised or trusted by the operator.
// Only then are timestamps and certificates validated. A plausible date is not enough: some boards
// resume from the time at which they were switched off, so their clock can be far behind.
func (n *Node) clockSynchronised() bool {
	switch {
	case n.cfg.ClockTrusted:
		return true
	case n.deps.Synchronised != nil:
		return n.deps.Synchronised()
	}
	return clock.Synchronised()
}
