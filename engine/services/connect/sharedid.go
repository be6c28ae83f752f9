package connect

import (
	"context"
	"errors"
	"path"
	"slices"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/expiry"
	"cairn/engine/services/connect/ledger"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
)

// A restore creates all definitions in one transaction, so they have the same czxid. Their tasks would
// share one state and fence each other, as they do in a cluster that 3a362fa has restored. So the
// workers create all but one of these definitions again.

// copiedState is the data of a znode below stored.Restored whose children come from this cluster.
const copiedState = "copy"

// separateIDs gives a new ID to each connector that has the ID of another one.
func (r *Runtime) separateIDs(ctx context.Context, s *snapshot) (err error) {
	upgraded, now := true, r.stamp()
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
		if !c.adopting && !c.stateless() {
			if err := r.store.View(func(t *znode.Tree) { ops = slices.Concat(ops, copyOps(t, c), s.sharingOps(t, c, now)) }); err != nil {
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

// stateless reports whether 3a362fa has restored the connector, and it has neither run nor been stopped
// to set its offsets. Any state under its ID is then that of other connectors.
func (c *connector) stateless() bool {
	return c.Restored && c.Origin == "" && State(c.Target) == Paused && !c.adopting
}

// sharingOps returns the operations that record an incident if other connectors may have overwritten
// the positions of c. That also applies to the one that keeps the ID. They must follow copyOps.
func (s *snapshot) sharingOps(t *znode.Tree, c *connector, now expiry.Stamp) (ops []jute.Op) {
	writers := slices.DeleteFunc(s.byName(), func(o *connector) bool {
		return o.id != c.id || o.stateless() || !o.single() || o.keepsTopics()
	})
	slot := stored.SlotPath(c.id, 0)
	if _, stat, _ := t.Peek(slot); stat.NumChildren == 0 || len(writers) < 2 || !slices.Contains(writers, c) {
		return nil
	}
	book := ledger.Book{codeSharedState: {
		Sum: ledger.Sum{Incidents: 1, Uncounted: 1}, Effect: task.Gap, Stamp: now,
		Text: "it shared its positions with other connectors since a restore; compare its target with its source",
	}}
	for _, w := range writers {
		if !w.duplicate {
			ops = metastore.Upsert(slot+"/"+stored.IncidentsName, stored.Marshal(w.incidents[0].book.Merged(book)))
		}
	}
	return append(ops, createOp(stored.RestoredPath(c.name, 0, stored.IncidentsName), stored.Marshal(book)))
}
