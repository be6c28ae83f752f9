package broker

import (
	"cairn/engine/broker/catalog"
	"cairn/engine/broker/seglog"
)

// followCommitInterval passes cairn.commit.interval.ms to the commit journals of the log directories,
// now and whenever the setting changes.
func followCommitInterval(b *Broker) {
	apply := func(before, after *catalog.Snapshot) {
		if before != nil && before.Settings == after.Settings {
			return
		}
		for _, dir := range b.opened() {
			dir.Journal.SetCommitInterval(after.Settings.Milliseconds("cairn.commit.interval.ms"))
		}
	}
	apply(nil, b.catalog.Current())
	b.catalog.OnChange(apply)
}

// JournalStats returns the counters of the commit journal in one of the directories from
// Broker.LogDirs. They are zero if the directory could not be opened.
func JournalStats(b *Broker, path string) seglog.JournalStats {
	for _, d := range b.dirs {
		if d.path == path && d.dir != nil {
			return d.dir.Journal.Stats()
		}
	}
	return seglog.JournalStats{}
}
