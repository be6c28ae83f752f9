package uplink

import (
	"context"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/governor"
)

// budget is a task's share of the node's free memory in bytes. With less than an ample share, the task
// is lean: it has smaller rounds, builds nothing ahead, and keeps only fetched and unacknowledged
// batches. Lean tasks build one at a time, so they need a single compressor among them.
type budget int

func (b budget) lean() bool { return b < governor.Ample }

// limit lowers the size of a buffer to what the share allows.
func (b budget) limit(bytes int) int {
	if b.lean() {
		return min(bytes, int(b)/8)
	}
	return bytes
}

// roundBytes limits the batches that are fetched ahead, and those that are kept for a retry.
func (b budget) roundBytes() int { return b.limit(limits.UplinkRoundBytesMax) }

// borrow waits for a lean task's turn to build, and returns the function that ends it.
func (b *builder) borrow(ctx context.Context, src *source) (giveBack func()) {
	done := src.Env.Memory.Exclusive(ctx)
	return func() {
		b.release()
		src.release()
		done()
	}
}

// release frees all buffers but the stashes.
func (src *source) release() {
	src.Release()
	src.spare, src.lent = delivery.Buffers{}, nil
}
