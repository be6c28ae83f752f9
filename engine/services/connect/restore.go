package connect

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"cairn/engine/base/limits"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
)

// A restore cannot write a task's state, whose path has the czxid of the new definition. It leaves the
// znodes below stored.Restored, and the workers move them. The connector does not run before that.

// adoptRestored moves a batch of each connector's restored znodes, which wakes the worker again. It
// deletes those that a canceled restore has left.
func (r *Runtime) adoptRestored(ctx context.Context, s *snapshot) (err error) {
	if s.staging {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.restored)) {
		if c := s.connectors[name]; c == nil || c.typ != nil && !c.duplicate {
			err = errors.Join(err, r.store.Write(ctx, adoptOps(c, name, s.restored[name])...))
		}
	}
	return err
}

// adoptOps returns the next transaction for one connector, which is nil if it does not exist. Each
// znode is deleted in the transaction that copies it, so only one worker succeeds.
func adoptOps(c *connector, connectorName string, znodes map[string][]byte) (ops []jute.Op) {
	parent := stored.Restored + "/" + connectorName
	copied := string(znodes[parent]) == copiedState
	// A node of 3a362fa drops Origin when it writes a definition.
	adopt, marker := c != nil && (c.Origin != "" || c.Restored || copied), stored.KeyName(task.RestoredKey)
	put := func(slot int32, name string, data []byte) {
		if adopt {
			ops = append(append(ops, c.check()), metastore.Upsert(stored.SlotPath(c.id, slot)+"/"+name, data)...)
		}
	}
	paths := slices.Sorted(maps.Keys(znodes))[1:] // without the parent
	var slot int32
	if len(paths) > 0 {
		_, slot, _, _ = stored.SplitRestored(paths[0])
	}
	earlier := stored.RestoredPath(connectorName, slot, marker)
	size, moved := 0, 0
	for _, p := range paths {
		if _, of, name, _ := stored.SplitRestored(p); of == slot && p != earlier {
			if size += len(znodes[p]); len(ops) > purgeBatch || moved > 0 && size > limits.TaskChangeBytesMax {
				return ops
			}
			put(slot, name, znodes[p])
			ops, moved = append(ops, deleteOp(p)), moved+1
		}
	}
	// The slot is complete. An older backup has no values, but a single task must learn of the restore.
	if adopt && !copied && (len(paths) > 0 || c.single()) {
		put(slot, marker, restoredValue(znodes[parent], znodes[earlier]))
	}
	if _, exists := znodes[earlier]; exists {
		ops, moved = append(ops, deleteOp(earlier)), moved+1
	}
	if moved == len(paths) {
		ops = append(ops, deleteOp(parent))
	}
	return ops
}

// restoredValue returns the value of task.RestoredKey, given the value in the backup, if any.
func restoredValue(described, saved []byte) []byte {
	var facts, earlier stored.Restore
	_ = json.Unmarshal(described, &facts) // empty if the restoring node does not serve Kafka
	if json.Unmarshal(saved, &earlier) == nil {
		facts = facts.After(earlier)
	}
	return stored.Marshal(facts)
}
