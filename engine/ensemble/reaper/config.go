package reaper

import (
	"fmt"
	"time"
)

// Config holds the timeouts and rate limits for expiring client sessions, the nodes' own sessions,
// and container and TTL znodes.
type Config struct {
	// Tick is ZooKeeper's tickTime. Sessions expire at multiples of Tick, so at most one Tick late.
	Tick time.Duration
	// ContainerCheckInterval is how often container and TTL znodes are checked for expiry
	// (znode.container.checkIntervalMs).
	ContainerCheckInterval time.Duration
	// ContainersPerMinute limits how many expired znodes are deleted per minute
	// (znode.container.maxPerMinute).
	ContainersPerMinute int
	// ContainerNeverUsed is the age at which a container that never had a child is deleted
	// (znode.container.maxNeverUsedIntervalMs). 0, the default in ZooKeeper 3.9.5, means never.
	ContainerNeverUsed time.Duration
	// NodeLease is how long a node may be silent before its own session expires. That session owns
	// the ephemeral znodes that announce the node to the cluster (its registration).
	NodeLease time.Duration
	// NodeSilence is how long another node may be silent before the leader assumes that the node's
	// reports of active client sessions are being lost. It must exceed the interval between
	// reports.
	NodeSilence time.Duration
	// NodeResponsive is how long a partitioned node may keep responding to its clients' pings.
	// During that time the clients believe that their sessions are alive.
	NodeResponsive time.Duration
	// SelfID is this node's id, or 0 for none. Unlike the other nodes' sessions (see NodeLease),
	// this node's own session never expires while the process runs.
	SelfID uint64
	// ProposalsMax limits the number of entries that one Step returns.
	ProposalsMax int
}

// Default returns a Config with the defaults of ZooKeeper 3.9.5.
func Default() Config {
	return Config{
		Tick:                   2 * time.Second,
		ContainerCheckInterval: time.Minute,
		ContainersPerMinute:    10000,
		NodeLease:              1500 * time.Millisecond,
		NodeSilence:            500 * time.Millisecond,
		NodeResponsive:         2 * time.Second,
		ProposalsMax:           256,
	}
}

// Validate returns an error for the first invalid value.
func (c Config) Validate() error {
	switch {
	case c.Tick < time.Millisecond:
		return fmt.Errorf("the session expiry tick (tickTime) is %v, but must be at least 1 ms", c.Tick)
	case c.ContainerCheckInterval < time.Millisecond:
		return fmt.Errorf("container check interval is %v, but must be at least 1 ms", c.ContainerCheckInterval)
	case c.ContainersPerMinute < 1:
		return fmt.Errorf("the limit on znode deletions per minute (znode.container.maxPerMinute) is %d, but must be at least 1", c.ContainersPerMinute)
	case c.ContainerNeverUsed < 0:
		return fmt.Errorf("the expiry age for unused containers (znode.container.maxNeverUsedIntervalMs) is %v, but must not be negative", c.ContainerNeverUsed)
	case c.NodeLease < time.Millisecond:
		return fmt.Errorf("node lease is %v, but must be at least 1 ms", c.NodeLease)
	case c.NodeSilence < time.Millisecond || c.NodeResponsive < 0:
		return fmt.Errorf("NodeSilence (%v) must be at least 1 ms, and NodeResponsive (%v) must not be negative", c.NodeSilence, c.NodeResponsive)
	case c.ProposalsMax < 1:
		return fmt.Errorf("the limit on expiry proposals per step (ProposalsMax) is %d, but must be at least 1", c.ProposalsMax)
	}
	return nil
}
