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

// stampedTree is a tree whose time is the leader's next timestamp, which advances without writes too.
type stampedTree struct {
	*znode.Tree
	ms int64
}

// TimeMs implements keeper.Tree.
func (t stampedTree) TimeMs() int64 { return t.ms }
