package series

import (
	"context"

	"cairn/engine/storage/backup/objects"
)

// Versioned reports whether the store is known to keep deleted objects as noncurrent versions.
// Pruning then frees no space.
func (r *Repository) Versioned(ctx context.Context) bool {
	v, ok := r.Store.(objects.Versioner)
	return ok && v.Versioned(ctx)
}
