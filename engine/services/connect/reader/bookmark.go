package reader

import (
	"bytes"
	"encoding/json"
	"slices"

	"cairn/engine/storage/backup/lineage"
)

// bookmarksBytesMax limits a task's bookmarks, except for the newest. It suffices for some hundred
// small topics.
const bookmarksBytesMax = 64 << 10

// bookmark is where a task was in a topic that was deleted. The functions of this file are pure.
type bookmark struct {
	Name       string        `json:"name"`
	Topic      lineage.Topic `json:"topic"`
	Partitions []progress    `json:"partitions"`
	// Attachment belongs to the task.
	Attachment json.RawMessage `json:"attachment,omitempty"`
}

// progress is a bookmark's part for one partition.
type progress struct {
	// The records below Offset were delivered, and those below Attempted may have been.
	Offset    int64 `json:"at,omitempty"`
	Attempted int64 `json:"attempted,omitempty"`
	// Lost is the number of records from Offset to End that were counted as deleted.
	End  int64 `json:"end,omitempty"`
	Lost int64 `json:"lost,omitempty"`
	// Unread means that Offset is only where a restore has made the partition start.
	Unread bool `json:"unread,omitempty"`
}

// recovered returns how many of the lost records a range of offsets has at least.
func (p progress) recovered(from, to int64) int64 {
	inside := max(min(to, p.End)-max(from, p.Offset), 0)
	outside := max(p.End-p.Offset, 0) - inside
	return min(max(p.Lost-outside, 0), inside)
}

// bookmarks is ordered from old to new.
type bookmarks []bookmark

// with adds a bookmark, and drops the oldest ones beyond the limit.
func (all bookmarks) with(b bookmark) bookmarks {
	if len(b.Attachment) > bookmarksBytesMax {
		b.Attachment = nil
	}
	all = append(slices.DeleteFunc(slices.Clone(all), func(old bookmark) bool { return bytes.Equal(old.Topic.ID, b.Topic.ID) }), b)
	size := 0
	for i := range slices.Backward(all) {
		size += len(all[i : i+1].encode())
		if size > bookmarksBytesMax && i < len(all)-1 {
			return all[i+1:]
		}
	}
	return all
}

func (all bookmarks) encode() []byte {
	data, _ := json.Marshal(all) // each attachment is valid JSON
	return data
}

// relatedTo returns the bookmarks that apply to a topic. Under another name, a restored topic is a
// new input.
func (all bookmarks) relatedTo(name string, t lineage.Topic) bookmarks {
	return slices.DeleteFunc(slices.Clone(all), func(b bookmark) bool { return b.Name != name || !t.Related(b.Topic) })
}

// resume returns the first offset of a restored partition after all that were delivered from
// earlier topics. Of the records from there on, so many were counted as lost, and so many may be
// repeated. Lost records before a delivered one stay lost, because they would arrive out of order.
func (all bookmarks) resume(t lineage.Topic, partition int) (offset, recovered, repeated int64) {
	all = slices.DeleteFunc(slices.Clone(all), func(b bookmark) bool { return partition >= len(b.Partitions) })
	offset = t.Start(partition)
	for i, b := range all {
		if p := b.Partitions[partition]; !p.Unread || i == 0 { // older bookmarks may have been dropped
			offset = max(offset, min(p.Offset, t.Shared(b.Topic, partition)))
		}
	}
	for _, b := range all {
		p, shared := b.Partitions[partition], t.Shared(b.Topic, partition)
		recovered, repeated = max(recovered, p.recovered(offset, shared)), max(repeated, min(p.Attempted, shared)-offset)
	}
	return offset, recovered, repeated
}
