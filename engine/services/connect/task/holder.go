package task

import (
	"context"

	"cairn/engine/storage/hold"
)

// Holder moves a connector's retention hold forward. holder.Holder documents the methods.
type Holder interface {
	// Keep sets the positions of all partitions. Call it after they are in the task's state.
	Keep(all []hold.Position)
	// Resume returns where to read a partition that is unseen or has lost records, and the loss.
	Resume(context.Context, hold.Position) (next hold.Position, lost hold.Loss, err error)
	// Backlog describes what follows the positions that were last given to Keep.
	Backlog(context.Context) (hold.Backlog, error)
}
