package broker

import (
	"path"
	"time"

	"cairn/engine/base/pressure"
	"cairn/engine/broker/controller"
	"cairn/engine/broker/logdirs"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/seglog"
)

// TopicsDir is the default log directory, relative to the data directory.
const TopicsDir = "topics"

// logDirPaths returns the log directories from log.dirs, or else log.dir, or else the default.
func (b *Broker) logDirPaths() ([]string, error) {
	paths, err := settings.LogDirsOf(b.cfg.Operator.Settings)
	if paths == nil && err == nil {
		paths = []string{path.Join(b.cfg.Data, TopicsDir)}
	}
	return paths, err
}

func (b *Broker) newDirs() *logdirs.Set {
	return logdirs.New(
		logdirs.Config{ID: b.cfg.ID, Data: b.cfg.Data, Limits: b.cfg.Limits.Storage, Adjust: b.cfg.Adjust.Dirs},
		logdirs.Deps{
			Runtime: b.deps.Runtime, FS: b.deps.FS, Observer: b.deps.Observer, Random: b.deps.Random, Syncer: b.deps.Syncer,
			Running: b.running, JournalAllowed: b.deps.updateKept, OnSweep: b.sweepDue,
			Replicas:  func(visit func(*replica.Replica)) { b.topics.All(visit) },
			OnCorrupt: func(tp seglog.TopicPartition, cause *seglog.CorruptionError) { b.topics.Corrupt(tp, cause) },
			OnFailed:  func() { b.registration.UpdateAsync() },
			OnSpace:   func() { b.registration.Update() },
		})
}

func (b *Broker) sweepDue() {
	if t := b.topics; t != nil {
		t.SweepDue()
	}
}

// logSizes implements topics.Deps.LogSizes.
func (k brokers) logSizes(broker int32, done func(map[catalog.PartitionID]int64, error)) {
	k.HighestEpochs(broker, func(logs []controller.PartitionEpoch, err error) {
		sizes := make(map[catalog.PartitionID]int64, len(logs))
		for _, l := range logs {
			sizes[catalog.PartitionID{Topic: l.Topic, Index: l.Partition}] = l.Bytes
		}
		done(sizes, err)
	})
}

// FlushTime returns the recent flush latency of a device that holds logs, or 0 if it is unknown.
func (b *Broker) FlushTime(device uint64) time.Duration { return b.dirs.FlushTime(device) }

// LogDirFailed reports whether a log directory has failed since the broker opened it. Its partitions
// stay offline until the broker restarts.
func (b *Broker) LogDirFailed() bool { return b.dirs.Failed() }

// Interrupted returns the error of a log directory that a shortage has taken offline, if a restart of
// the node brings it back. b may be nil.
func (b *Broker) Interrupted() error {
	if b == nil {
		return nil
	}
	return b.dirs.Interrupted()
}

// JournalStats returns the counters of the commit journal in one of the directories from
// Broker.LogDirs. They are zero if the directory could not be opened.
func JournalStats(b *Broker, path string) seglog.JournalStats { return b.dirs.JournalStats(path) }

// LifeTarget returns the target life of the devices that hold the log directories. b may be nil.
func LifeTarget(b *Broker) pressure.Target {
	if b == nil {
		return pressure.Target{}
	}
	return logdirs.LifeTarget(b.catalog.Current().Settings)
}

// SetWearInterval sets the commit interval with which one of the directories from Broker.LogDirs
// reaches LifeTarget.
func SetWearInterval(b *Broker, path string, interval time.Duration) {
	b.dirs.SetWearInterval(path, interval)
}

// LogDirs returns the paths of the log directories.
func (b *Broker) LogDirs() (paths []string) { return b.dirs.Paths() }
