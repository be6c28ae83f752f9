package keeper

import (
	"time"

	"cairn/engine/ensemble/znode"
	"cairn/platform/clock"
)

// reaper scans the tree for expired container and TTL znodes, like ZooKeeper's ContainerManager. A
// full scan starts every check interval and proceeds in steps. Each step examines a few thousand
// znodes and proposes a batch of deletions, within the rate limit.
type reaper struct {
	next   time.Duration // time of the next step
	round  time.Duration // start time of the current full scan, or 0 between scans
	cursor uint32
}

const (
	reapScan  = 8 << 10 // znodes scanned per step
	reapBatch = 256     // znodes deleted per entry
)

// step continues the scan, and returns an entry to propose or nil.
func (r *reaper) step(cfg Config, now clock.Now, tree Tree) *znode.Entry {
	if now.Mono < r.next {
		return nil
	}
	if r.round == 0 {
		r.round = now.Mono
	}
	nowMs := max(now.UnixMilli(), tree.TimeMs())
	most := min(reapBatch, max(1, cfg.ContainersPerMinute/60))
	neverUsedMs := cfg.ContainerNeverUsed.Milliseconds()
	ops, cursor := tree.Reapable(r.cursor, reapScan, most, nowMs, neverUsedMs)
	r.cursor = cursor
	pause := time.Duration(len(ops)) * time.Minute / time.Duration(cfg.ContainersPerMinute)
	if cursor == 0 {
		// If the scan took longer than the check interval, the next scan starts right away.
		r.next = max(r.round+cfg.ContainerCheckInterval, now.Mono+max(pause, time.Millisecond))
		r.round = 0
	} else {
		r.next = now.Mono + pause
	}
	if len(ops) == 0 {
		return nil
	}
	return &znode.Entry{Kind: znode.KindReap, Flags: znode.FlagInternal, Ops: ops, NeverUsedMs: neverUsedMs}
}
