package topics

import (
	"errors"

	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"
)

// A log is an orphan if its partition has vanished from the cluster metadata, and this node has seen no
// request to delete or move it. Either that happened while the node was away, or the ensemble has lost
// the partition's creation. The node cannot tell which, so it keeps the log and reports it.

// Orphans returns the paths of the orphaned logs. It may be called from any goroutine, and may block
// on disk I/O.
func (t *Topics) Orphans() (paths []string) {
	for _, dir := range t.reports.dirs {
		found, _ := dir.Orphans.List() // a failed directory has a finding of its own
		paths = append(paths, found...)
	}
	return paths
}

// keepOrphan renames the directory of a closed log. It blocks on disk I/O.
func (r *reports) keepOrphan(dir *seglog.Dir, tp seglog.TopicPartition) error {
	err := dir.Orphans.Add(tp)
	if errors.Is(err, seglog.ErrNotExist) {
		return err
	}
	logFor(r.observer.Log, tp).Warn("the cluster metadata no longer has this partition; setting its log aside", "directory", dir.Path(), "error", err)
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
		if p == nil || p.fate.removes() || p.topicID != was.ID {
			continue
		}
		var after *catalog.Partition
		if is != nil && is.ID == was.ID {
			after = is.Partition(int32(i))
		}
		if after == nil || (!after.Holds(o.cfg.BrokerID) && after.LeaderEpoch <= before.LeaderEpoch) {
			o.review(p, vanished)
		}
	}
}
