package logdirs

import (
	"time"

	"cairn/engine/base/pressure"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/seglog"
)

// LifeTarget returns the target life of the devices that hold the log directories.
func LifeTarget(s *settings.Broker) pressure.Target {
	return pressure.Target{
		Years: int(s.Int("cairn.flash.life.years")), IntervalMax: s.Milliseconds("cairn.commit.interval.max.ms"),
		Overridden: s.IsSet("cairn.commit.interval.ms"),
	}
}

// WearLimit returns the longest commit interval that a target for the disk's life may cause.
func WearLimit(s *settings.Broker) time.Duration {
	if target := LifeTarget(s); target.Years > 0 && !target.Overridden {
		return target.IntervalMax
	}
	return 0
}

// FollowCommitInterval passes cairn.commit.interval.ms and the limit for SetWearInterval to the commit
// journals of the log directories, now and whenever the settings change. It also tells the journals
// which topics belong to transforms.
func (set *Set) FollowCommitInterval(c *catalog.Catalog) {
	for _, dir := range set.Opened() {
		dir.Journal.SetStateTopics(catalog.IsProtected)
	}
	apply := func(before, after *catalog.Snapshot) {
		if before != nil && before.Settings == after.Settings {
			return
		}
		for _, dir := range set.Opened() {
			dir.Journal.SetWearLimit(WearLimit(after.Settings))
			dir.Journal.SetCommitInterval(after.Settings.Milliseconds("cairn.commit.interval.ms"))
		}
	}
	apply(nil, c.Current())
	c.OnChange(apply)
}

// SetWearInterval calls seglog.Journal.SetWearInterval for one of the directories from Paths.
func (set *Set) SetWearInterval(path string, interval time.Duration) {
	for _, d := range set.dirs {
		if d.path == path && d.dir != nil {
			d.dir.Journal.SetWearInterval(interval)
		}
	}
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
