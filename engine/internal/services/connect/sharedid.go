package connect

import (
	"context"
	"errors"
	"path"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/internal/services/connect/stored"
)

// A restore creates all definitions in one transaction, so they have the same czxid. Their tasks would
// share one state and fence each other, as they do in a cluster that 3a362fa has restored. So the
// workers create all but one of these definitions again.

// copiedState is the data of a znode below stored.Restored whose children come from this cluster.
const copiedState = "copy"

// separateIDs gives a new ID to each connector that has the ID of an earlier one.
func (r *Runtime) separateIDs(ctx context.Context, s *snapshot) (err error) {
	upgraded := true
	for _, w := range s.workers {
		upgraded = upgraded && w.Adopts
	}
	for _, c := range s.byName() {
		if !c.duplicate || s.staging || !c.adopting && !upgraded {
			continue
		}
		// The new definition may have the version of the old one, so another znode tells a worker with
		// a stale snapshot that this is done.
		root := stored.StatePath(c.id)
		ops := []jute.Op{
			{Type: znode.OpEnsure, Path: root}, createOp(root+"/separated-"+c.name, nil),
			{Type: jute.OpDelete, Path: c.path(), Version: c.version}, createOp(c.path(), stored.Marshal(c.Definition)),
		}
		if !c.adopting {
			if err := r.store.View(func(t *znode.Tree) { ops = append(ops, copyOps(t, c)...) }); err != nil {
				return err
			}
		}
		err = errors.Join(err, r.store.Write(ctx, ops...))
	}
	return err
}

// copyOps returns the operations that fence a connector's tasks, and leave their keys for adoption.
func copyOps(t *znode.Tree, c *connector) []jute.Op {
	root := stored.StatePath(c.id)
	ops := []jute.Op{{Type: znode.OpEnsure, Path: stored.Restored}, createOp(stored.Restored+"/"+c.name, []byte(copiedState))}
	t.Walk(root, func(p string, data []byte, stat jute.Stat) bool {
		_, slot, child, _ := stored.SplitState(p)
		if _, isKey := stored.KeyOf(child); isKey && c.single() == (slot == 0) {
			ops = append(ops, createOp(stored.RestoredPath(c.name, slot, child), data))
		} else if path.Dir(p) == root {
			ops = append(ops, setOp(p, nil, stat.Version))
		}
		return true
	})
	return ops
}
