package ensemble

import (
	"time"

	"cairn/engine/ensemble/znode"
	"cairn/platform/clock"
)

// leaderTime generates the timestamps that the leader writes into entries. They never decrease,
// even if the wall clock does. While the wall clock is behind the last timestamp, timestamps
// advance at half speed, so the clock eventually catches up. If timestamps stood still instead, a
// single timestamp in the future would stop TTL znodes from expiring until the clock reached that
// timestamp.
type leaderTime struct {
	ms int64         // last timestamp taken from the clock or the tree
	at time.Duration // monotonic time at which that timestamp was taken
}

// now returns the next timestamp, which is never before treeMs.
func (l *leaderTime) now(now clock.Now, treeMs int64) int64 {
	is := l.ms + (now.Mono-l.at).Milliseconds()/2
	given := treeMs
	if !now.Provisional() { // a wrong time in an entry could never be taken back
		given = max(treeMs, now.UnixMilli())
	}
	if given > is {
		l.ms, l.at, is = given, now.Mono, given
	}
	return is
}

// timeOf returns the time for an entry. The reaper's entry never sets the time back, because a znode
// that was modified since the scan would then be in its future.
func (w *writes) timeOf(e *znode.Entry) int64 {
	ms, alone := w.stampNow(), len(w.raft.Conf.Voters)+len(w.raft.Conf.Learners) == 1
	if alone && e.Kind != znode.KindReap && w.time.setBack(w.now, ms) {
		return -w.now.UnixMilli()
	}
	return ms
}

// setBack returns to the cluster's time if the timestamp ms is far ahead of it, and reports whether it
// did. A single node follows its own clock, so one wrong date would otherwise stay for years. A larger
// ensemble must not do this, because members with an older release would keep the later time.
func (l *leaderTime) setBack(now clock.Now, ms int64) bool {
	if now.Basis == nil || !now.Known() || now.UnixMilli() <= 0 || clock.Millis(ms-now.UnixMilli()) <= time.Minute {
		return false
	}
	l.ms, l.at = now.UnixMilli(), now.Mono
	return true
}

// stampedTree is a tree whose time is the leader's next timestamp, which advances without writes too.
type stampedTree struct {
	*znode.Tree
	ms int64
}

// TimeMs implements reaper.Tree.
func (t stampedTree) TimeMs() int64 { return t.ms }
