package shareserver

import (
	"context"
	"slices"
	"time"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/group"
	"cairn/engine/broker/internal/sharegroup"
)

const unfetchedTimeout = 2 * time.Second

// addUnfetched adds the records of partitions that a group has never fetched from, such as added
// ones, to the backlog of another partition of their topic. offsets is the result of ReadOffsets.
// That lists all partitions of a subscribed topic, so only a topic without workers is affected.
func (s *Server) addUnfetched(snap *catalog.Snapshot, id string, offsets []sharegroup.Offset, backlogs []sharegroup.Backlog) {
	overrides, _ := snap.GroupOverrides(id)
	if !snap.Settings.ShareGroup(overrides).Earliest { // the group would skip those records
		return
	}
	unfetched := unlisted(snap, offsets)
	if len(unfetched) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, unfetchedTimeout)
	defer cancel()
	for p, r := range s.LogRanges(ctx, snap, unfetched) {
		if i := slices.IndexFunc(backlogs, func(b sharegroup.Backlog) bool { return b.Topic == p.Topic }); i >= 0 {
			backlogs[i].Waiting += r.End - r.Start
		}
	}
}

// unlisted returns the other partitions of the topics that have an offset. The offsets are sorted.
func unlisted(snap *catalog.Snapshot, offsets []sharegroup.Offset) (missing []group.Partition) {
	for some := range group.ByTopic(offsets) {
		t := live(snap.TopicByID(some[0].Topic))
		for n := int32(0); t != nil && int(n) < len(t.Partitions); n++ {
			if len(some) > 0 && some[0].Number == n {
				some = some[1:]
			} else {
				missing = append(missing, group.Partition{Topic: t.ID, Number: n})
			}
		}
	}
	return missing
}
