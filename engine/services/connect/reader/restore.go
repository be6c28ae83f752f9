package reader

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
)

// Restore moves positions from a backup to the restored topics of the same names, and returns how many
// records may be repeated, for Resumed. It sets Cursor.TopicID, and Cursor.Latest to the restored end.
// A topic that was deleted before the backup or after the restore keeps its old ID, so the task retires
// it as usual.
//
// After an error, no position has changed. Otherwise the task must store the positions, and delete
// task.RestoredKey.
func (r *Reader[P]) Restore(ctx context.Context, partitions []P) (total int64, err error) {
	var restore stored.Restore
	_ = json.Unmarshal(r.Env.State.Get(task.RestoredKey), &restore) // without it, the current topics count
	names := []string{}
	for _, p := range partitions {
		names = append(names, p.base().Name.Topic)
	}
	slices.Sort(names)
	topics, err := r.Client.Metadata(ctx, slices.Compact(names))
	if err != nil {
		return 0, fmt.Errorf("list the restored topics: %w", err)
	}
	var mapped []P
	for _, p := range partitions {
		c := p.base()
		now, then := topics[c.Name.Topic], restore.Topics[c.Name.Topic]
		switch {
		case errors.Is(now.Err, kerr.UnknownTopicOrPartition):
		case now.Err != nil:
			return 0, fmt.Errorf("find the restored topic %s: %w", now.Name, now.Err)
		case int(c.Name.Index) < len(now.Leaders) && continues(then, c, now.ID):
			c.Follow(now)
			mapped = append(mapped, p)
		}
	}
	surveys := r.survey(ctx, mapped, true)
	for i, s := range surveys {
		if err := cmp.Or(s.start.Err, s.end.Err); err != nil {
			return 0, fmt.Errorf("find the end of the restored partition %s: %w", mapped[i].base(), err)
		}
	}
	for i, s := range surveys {
		c, end := mapped[i].base(), s.end.Offset
		if ends := restore.Topics[c.Name.Topic].Ends; int(c.Name.Index) < len(ends) {
			end = ends[c.Name.Index]
		} else if ends != nil {
			end = 0 // the partition was added after the restore
		}
		if c.At == At(c.At.Offset) && c.At.Offset <= s.end.Offset {
			end = max(end, c.At.Offset) // an operator has set it, perhaps after the restore
		}
		to, repeated := c.At.restored(s.start.Offset, end)
		if to.Offset < c.At.Offset {
			r.overshot(c, to.Offset)
		}
		c.At, c.TopicID, c.Latest, c.checked, total = to, topics[c.Name.Topic].ID, end, false, total+repeated
	}
	return total, nil
}

// continues reports whether the topic with the given ID has the records that the cursor was reading.
func continues(t stored.RestoredTopic, c *Cursor, id [16]byte) bool {
	saved := t.Was == nil || c.anonymous() || c.TopicID == id || bytes.Equal(t.Was, c.TopicID[:])
	return saved && (t.ID == nil || bytes.Equal(t.ID, id[:]))
}
