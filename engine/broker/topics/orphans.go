package topics

import (
	"errors"
	"sync/atomic"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/seglog"
)

// A log is an orphan if its partition has vanished from the cluster metadata, and this node has seen no
// request to delete or move it. Either that happened while the node was away, or the ensemble has lost
// the partition's creation. The node cannot tell which, so it keeps the log and reports it.

// orphans tracks the orphaned logs of all log directories. It is safe for concurrent use.
type orphans struct {
	added   atomic.Int64 // the number of logs set aside since the start
	emptyAt atomic.Int64 // 1 more than added was before the last listing that found no orphan
}

// Orphans returns the paths of the orphaned logs. It may be called from any goroutine, and blocks on
// disk I/O only the first time, and while there are any.
func (t *Topics) Orphans() (paths []string) {
	o := &t.reports.orphans
	state := o.added.Load() + 1
	if o.emptyAt.Load() == state {
		return nil
	}
	for _, dir := range t.reports.dirs {
		found, _ := seglog.Orphans(dir) // a failed directory has a finding of its own
		paths = append(paths, found...)
	}
	if len(paths) == 0 {
		o.emptyAt.Store(state)
	}
	return paths
}

// keepOrphan renames the directory of a closed log. It blocks on disk I/O.
func (r *reports) keepOrphan(dir *seglog.Dir, tp seglog.TopicPartition) error {
	err := seglog.SetAsideOrphan(dir, tp)
	if errors.Is(err, seglog.ErrNotExist) {
		return err
	}
	logFor(r.observer.Log, tp).Warn("the cluster metadata no longer has this partition; setting its log aside", "directory", dir.Path(), "error", err)
	r.orphans.added.Add(1)
	return err
}

// orphaned reports whether the metadata does not know the partition of a log found at startup.
func orphaned(s *catalog.Snapshot, f seglog.Found) bool {
	t := s.Topic(f.Topic)
	return t == nil || t.Partition(f.Partition) == nil || (!f.TopicID.IsZero() && seglog.ID(t.ID) != f.TopicID)
}

// markOrphans is called for each topic after the whole tree has been replaced, which may have taken it
// back in time. It closes the replicas that have vanished without a trace of their deletion or move.
func (o *owner) markOrphans(was, is *catalog.Topic) {
	if was == nil {
		return
	}
	for i, before := range was.Partitions {
		p := o.parts[seglog.TopicPartition{Topic: was.Name, Partition: int32(i)}]
		if p == nil || p.remove || p.topicID != was.ID {
			continue
		}
		var after *catalog.Partition
		if is != nil && is.ID == was.ID {
			after = is.Partition(int32(i))
		}
		if after == nil || (!after.Holds(o.cfg.BrokerID) && after.LeaderEpoch <= before.LeaderEpoch) {
			p.orphan = true
			o.removePart(p)
		}
	}
}
