package reaper

import (
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/platform/clock"
)

// containerScan scans the tree for expired container and TTL znodes, like ZooKeeper's
// ContainerManager. A full scan starts every check interval and proceeds in steps. Each step
// examines a few thousand znodes and proposes a batch of deletions, within the rate limit.
type containerScan struct {
	next   time.Duration // time of the next step
	round  time.Duration // start time of the current full scan, or 0 between scans
	cursor uint32
}

const (
	reapScan  = 8 << 10 // znodes scanned per step
	reapBatch = 256     // znodes deleted per entry
)

// step continues the scan, and returns an entry to propose or nil.
func (r *containerScan) step(cfg Config, now clock.Now, tree Tree) *znode.Entry {
	if now.Mono < r.next {
		return nil
	}
	if r.round == 0 {
		r.round = now.Mono
	}
	most := min(reapBatch, max(1, cfg.ContainersPerMinute/60))
	neverUsedMs := cfg.ContainerNeverUsed.Milliseconds()
	ops, cursor := r.scan(now, tree, most, neverUsedMs)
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

// agingTree is a Tree that can measure each znode's age separately, as znode.Tree does.
type agingTree interface {
	ReapableAt(cursor uint32, scan, most int, neverUsedMs int64, nowMs func(mtime, keepMs int64) int64) ([]jute.Op, uint32)
}

// scan examines the next znodes. Their age is measured by the cluster's time, because one wrong
// timestamp moves the tree's time ahead for good. Only a znode that was modified after such a
// timestamp ages by the tree's time.
func (r *containerScan) scan(now clock.Now, tree Tree, most int, neverUsedMs int64) ([]jute.Op, uint32) {
	latest := max(now.UnixMilli(), tree.TimeMs())
	aging, ok := tree.(agingTree)
	if !ok || now.Basis == nil {
		return tree.Reapable(r.cursor, reapScan, most, latest, neverUsedMs)
	}
	return aging.ReapableAt(r.cursor, reapScan, most, neverUsedMs, func(mtime, keepMs int64) int64 {
		switch {
		case !now.Known():
			return mtime
		case mtime > latest && now.Age(mtime) > clock.Millis(keepMs): // the tree's time was set back
			return mtime + keepMs + 1
		case mtime > now.UnixMilli():
			return latest
		}
		return now.UnixMilli() - now.Grace(clock.Millis(keepMs)).Milliseconds()
	})
}
