package connect

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/ensemble/znode"
	"cairn/engine/storage/backup/lineage"
)

// lineages implements task.Lineages.
type lineages struct{ runtime *Runtime }

// Current implements task.Lineages. The tree is at least as new as the catalog, so it has the
// lineage of a topic that is no longer loading.
func (l lineages) Current(ctx context.Context, name string, id [16]byte) (lineage.Topic, error) {
	catalog, anyID := l.runtime.deps.Kafka.Catalog, id == [16]byte{}
	if !anyID && catalog().TopicByID(id) == nil { // another broker has listed it
		if err := l.runtime.store.Sync(ctx); err != nil {
			return lineage.Topic{}, fmt.Errorf("read the cluster metadata: %w", err)
		}
	}
	switch t := catalog().Topic(name); {
	case t == nil || t.Deleting || (!anyID && t.ID != id):
		return lineage.Topic{}, fmt.Errorf("find topic %s: %w", name, kerr.UnknownTopicID)
	case t.Loading():
		return lineage.Topic{}, fmt.Errorf("the restore of topic %s has not completed: %w", name, kerr.OffsetNotAvailable)
	default:
		return l.ByID(t.ID)
	}
}

// ByID implements task.Lineages.
func (l lineages) ByID(id [16]byte) (t lineage.Topic, err error) {
	err = l.runtime.store.View(func(tree *znode.Tree) {
		data, _, _ := tree.Peek(lineage.Path(id[:]))
		t = lineage.Decode(id[:], data)
	})
	return t, err
}
