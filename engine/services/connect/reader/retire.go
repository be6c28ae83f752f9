package reader

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
)

// bookmarksKey is the key of the bookmarks in the task's state. Older releases ignore it.
const bookmarksKey = "cairn.bookmarks"

// Retire accounts for all partitions of a topic that the metadata lacks, or lists with another ID.
// The task then forgets them. It fails if the hold shows that the metadata is stale.
//
// It stores the positions and the attachment, which may be nil, in case the topic is restored.
func (r *Reader[P]) Retire(ctx context.Context, topic string, partitions []P, attachment json.RawMessage) (Harm, error) {
	total, b := hold.Loss{Exact: true, Deleted: true}, bookmark{Name: topic, Attachment: attachment}
	for _, p := range partitions {
		c := p.base()
		at := progress{Offset: max(c.At.Offset, 0), Attempted: p.Attempted()}
		end, loss, err := hold.Position{Offset: c.Latest}, hold.Loss{Records: max(c.Latest-at.Offset, 0), Deleted: true}, error(nil)
		if r.Holder != nil {
			end, loss, err = r.Holder.Resume(ctx, c.Held())
		}
		if err != nil || !loss.Deleted {
			return Harm{}, fmt.Errorf("find topic %s: %w", topic, cmp.Or(err, error(kerr.UnknownTopicID)))
		}
		if loss.Records > 0 {
			at.End, at.Lost = end.Offset, loss.Records
		}
		b.Partitions, total.Exact = append(b.Partitions, at), total.Exact && loss.Exact
	}
	if r.Lineages != nil && len(partitions) > 0 {
		if err := r.storeBookmark(ctx, &b, partitions[0].base().TopicID); err != nil {
			return Harm{}, fmt.Errorf("store the positions in the deleted topic %s: %w", topic, err)
		}
	}
	for _, at := range b.Partitions {
		total.Records += at.Lost
	}
	return r.deleted(total, "topic "+topic+" was deleted"), nil
}

// storeBookmark first takes the records that are already restored out of the bookmark's losses.
func (r *Reader[P]) storeBookmark(ctx context.Context, b *bookmark, id [16]byte) (err error) {
	if b.Topic, err = r.Lineages.ByID(id); err != nil {
		return err
	}
	for i, at := range b.Partitions {
		if start := b.Topic.Start(i); start > 0 && max(at.Offset, at.Attempted) <= start {
			b.Partitions[i].Unread, b.Partitions[i].Attempted = true, 0
		}
	}
	b.Topic.Starts = nil
	if next, err := r.Lineages.Current(ctx, b.Name, [16]byte{}); err == nil {
		for i, at := range b.Partitions {
			b.Partitions[i].Lost -= at.recovered(next.Start(i), next.Shared(b.Topic, i))
		}
	}
	err = r.Env.State.Commit(ctx, task.Change{Put: map[string][]byte{bookmarksKey: r.bookmarks().with(*b).encode()}})
	if errors.Is(err, task.ErrStateTooLarge) {
		r.raise(task.CodeRestoreRepeated, task.Repeated, 0, "the connector's state has no room for its positions in the deleted topic "+
			b.Name+"; if you restore that topic, set the connector's offsets")
		return nil
	}
	return err
}

func (r *Reader[P]) bookmarks() (all bookmarks) {
	if json.Unmarshal(r.Env.State.Get(bookmarksKey), &all) != nil {
		return nil
	}
	return all
}

// Continuation says where a task continues in a topic that was deleted and then restored.
type Continuation struct {
	// Offsets has the next offset to read in each partition.
	Offsets []int64
	// Recovered is the number of records that Retire has counted as lost, and that are back.
	Recovered int64
	// Previous is the ID of the last related topic that the task has read, and Attachment is what it
	// gave to Retire then. Shared has the offsets below which both topics have the same records.
	Previous   []byte
	Attachment json.RawMessage
	Shared     []int64
}

// Continue must precede the first read of a topic. It returns nil unless the topic was restored from
// one that the task has retired. After an error, as during that restore, the topic must wait.
func (r *Reader[P]) Continue(ctx context.Context, t *kafkaclient.Topic) (*Continuation, error) {
	if r.Lineages == nil {
		return nil, nil
	}
	origin, err := r.Lineages.Current(ctx, t.Name, t.ID)
	if err != nil || origin.Ancestors == nil {
		return nil, err
	}
	related := r.bookmarks().relatedTo(t.Name, origin)
	if len(related) == 0 {
		return nil, nil
	}
	last, doubtful := related[len(related)-1], int64(0)
	c := &Continuation{Previous: last.Topic.ID, Attachment: last.Attachment}
	for i := range t.Leaders {
		offset, recovered, repeated := related.resume(origin, i)
		c.Offsets, c.Shared = append(c.Offsets, offset), append(c.Shared, origin.Shared(last.Topic, i))
		c.Recovered, doubtful = c.Recovered+recovered, doubtful+repeated
	}
	if doubtful > 0 {
		r.raise(task.CodeDeliveryRepeated, task.Repeated, doubtful, "topic "+t.Name+" was deleted during their delivery, and then restored")
	}
	r.Env.Log.Info("a topic was restored; continuing at the previous positions", "topic", t.Name, "recovered", c.Recovered)
	return c, nil
}
