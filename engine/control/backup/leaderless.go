package backup

import (
	"time"

	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/backup/series"
)

// leaderWait is how long a scheduled backup waits for a partition's leader. It covers an election.
const leaderWait = 15 * time.Second

// standIn gives the offsets at which a backup keeps a partition without a leader. If it is nil or
// returns false, the backup needs the leader.
type standIn func(t *catalog.Topic, partition int) (sourceRange, bool)

// storedRanges returns a standIn with what a series already has, so that one offline partition
// does not stop the backups of all others.
func storedRanges(state *series.State) standIn {
	began := time.Now()
	return func(t *catalog.Topic, partition int) (sourceRange, bool) {
		p := state.Positions[series.KeyOf(t.ID[:], partition)]
		return sourceRange{start: min(p.Start, p.Offset), stable: p.Offset, end: p.Offset}, time.Since(began) >= leaderWait
	}
}

// findBehind sets the ranges of the partitions that the backup does not read.
func (t *source) findBehind(s *catalog.Snapshot, stored standIn) {
	t.behind = map[int32]bool{}
	for i, p := range t.Partitions {
		if stored == nil || s.LeaderOf(p) != catalog.NoLeader {
			continue
		}
		if r, ok := stored(t.Topic, i); ok {
			t.ranges[i], t.behind[int32(i)] = r, true
		}
	}
}

// describeBehind counts the partitions that a backup does not read, and names their topics.
func describeBehind(topics []*source) (partitions int, names string) {
	var list []string
	for _, t := range topics {
		if len(t.behind) > 0 {
			partitions, list = partitions+len(t.behind), append(list, t.Name)
		}
	}
	if list == nil {
		return 0, ""
	}
	return partitions, nameTopics(list)
}
