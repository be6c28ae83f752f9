package task

import (
	"context"

	"cairn/engine/storage/backup/lineage"
)

// Lineages reads the origins of this cluster's topics. All errors are transient.
type Lineages interface {
	// Current describes the topic that has a name. It fails while that topic is being restored. The
	// ID, unless it is zero, must be that topic's.
	Current(ctx context.Context, name string, id [16]byte) (lineage.Topic, error)
	// ByID describes a topic that may have been deleted.
	ByID(id [16]byte) (lineage.Topic, error)
}
