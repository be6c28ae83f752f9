package shareserver

import (
	"context"
	"maps"
	"slices"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share/sharegroup"
	"cairn/engine/kafka/catalog"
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

// addRecreated adds the partitions of recreated topics to the backlogs of their groups. Deleted
// records count too, or else retention would end the report before anything has counted the loss.
func (s *Server) addRecreated(snap *catalog.Snapshot, groups map[group.Partition][]string, backlogs map[string][]sharegroup.Backlog) {
	if len(groups) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, unfetchedTimeout)
	defer cancel()
	for p, r := range s.LogRanges(ctx, snap, slices.SortedFunc(maps.Keys(groups), group.Partition.Compare)) {
		waiting := max(r.End-s.deps.FirstOffset(p), 0)
		for _, id := range groups[p] {
			backlogs[id] = append(backlogs[id], sharegroup.Backlog{Offset: sharegroup.Offset{Partition: p}, Waiting: waiting})
		}
	}
}

func partitionsOf(snap *catalog.Snapshot, topics [][16]byte) (all []group.Partition) {
	for _, id := range topics {
		t := live(snap.TopicByID(id))
		for n := int32(0); t != nil && int(n) < len(t.Partitions); n++ {
			all = append(all, group.Partition{Topic: id, Number: n})
		}
	}
	return all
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
