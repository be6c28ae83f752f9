package connect

import (
	"context"

	"cairn/engine/internal/services/connect/task"
)

// Tree is the tree of a state.
type Tree = tree

// Acquire acquires a slot on a tree that a test can make unreliable.
func Acquire(ctx context.Context, t Tree, slot string) (task.State, error) {
	return acquire(ctx, t, slot)
}
