package logdirs

import (
	"cairn/engine/broker/catalog"
	"cairn/engine/broker/seglog"
)

// FollowCommitInterval passes cairn.commit.interval.ms to the commit journals of the log directories,
// now and whenever the setting changes.
func (set *Set) FollowCommitInterval(c *catalog.Catalog) {
	apply := func(before, after *catalog.Snapshot) {
		if before != nil && before.Settings == after.Settings {
			return
		}
		for _, dir := range set.Opened() {
			dir.Journal.SetCommitInterval(after.Settings.Milliseconds("cairn.commit.interval.ms"))
		}
	}
	apply(nil, c.Current())
	c.OnChange(apply)
}

// JournalStats returns the counters of the commit journal in one of the directories from
// Paths. They are zero if the directory could not be opened.
func (set *Set) JournalStats(path string) seglog.JournalStats {
	for _, d := range set.dirs {
		if d.path == path && d.dir != nil {
			return d.dir.Journal.Stats()
		}
	}
	return seglog.JournalStats{}
}
