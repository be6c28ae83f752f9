package auditor

import (
	"bytes"
	"path"
	"slices"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/holder"
	"cairn/engine/services/audit"
	"cairn/engine/storage/hold"
)

const (
	// holdName is the name of the retention hold. No connector can have it, because of the space.
	holdName = "audit trail"
	// upkeepOpsMax limits the operations that delete states in one transaction.
	upkeepOpsMax = 256
)

func selectorPath() string { return hold.SelectorPath(holdName) }

// upkeep makes the retention hold match the states, and deletes the states of deleted topics. It
// reports whether nothing is left to do. Only the broker with the lowest ID writes.
//
// A write that is based on an old tree is safe: an older position holds more records, and a state is
// deleted only in the version that was examined.
func (a *Auditor) upkeep(s *catalog.Snapshot, audited []*catalog.Topic) (done bool) {
	mine := s.BrokerCount() > 0
	for b := range s.Brokers() {
		mine = mine && b.ID >= a.deps.NodeID
	}
	if !mine && len(audited) > 0 {
		return true
	}
	var ops []jute.Op
	current := false
	err := a.store.View(func(t *znode.Tree) {
		if current = a.deps.Catalog() == s; current { // the tree's lock keeps the catalog from changing
			ops = append(holdOps(t, audited), garbageOps(t, s)...)
		}
	})
	if err == nil && mine && len(ops) > 0 {
		if err = a.write(a.ctx, ops...); err != nil && a.ctx.Err() == nil {
			a.deps.Log.Debug("cannot update the retention hold of the audit trails; retrying", "error", err)
		}
	}
	return err == nil && current && len(ops) == 0
}

// holdOps returns the operations that make the hold keep each partition from the start of its trail. A
// partition without a trail has no position, and is held entirely.
func holdOps(t *znode.Tree, audited []*catalog.Topic) []jute.Op {
	selected, stat, exists := t.Peek(selectorPath())
	var selector hold.Selector
	var positions []hold.Position
	for _, topic := range audited {
		selector.Topics = append(selector.Topics, topic.Name)
		for _, p := range topic.Partitions {
			head, _, _ := t.Peek(audit.Heads + "/" + audit.Name(topic.Name, p.Index))
			if s, err := audit.Summarize(head); err == nil && s.TopicID == topic.ID {
				positions = append(positions, hold.Position{Partition: hold.Partition{TopicID: topic.ID, Index: p.Index}, Offset: s.StartOffset, Records: s.Tree.Start})
			}
		}
	}
	switch {
	case len(audited) == 0 && exists:
		return holder.DeleteOps(holdName)
	case len(audited) == 0:
		return nil
	case !bytes.Equal(selected, selector.Encode()):
		return holder.PutOps(holdName, selector) // the positions need the hold's ID, and follow next time
	}
	data := hold.Sorted(positions).Encode(stat.Czxid)
	if old, _, _ := t.Peek(hold.PositionsPath(holdName)); bytes.Equal(old, data) || len(old)+len(positions) == 0 {
		return nil
	}
	return slices.Concat([]jute.Op{{Type: jute.OpCheck, Path: selectorPath(), Version: stat.Version}}, metastore.Upsert(hold.PositionsPath(holdName), data))
}

// garbageOps returns the operations that delete some states of deleted topics. The state of a topic that
// is no longer audited stays, so that its trail can continue.
func garbageOps(t *znode.Tree, s *catalog.Snapshot) (ops []jute.Op) {
	t.Walk(audit.Heads, func(p string, head []byte, stat jute.Stat) bool {
		if p == audit.Heads || len(ops) >= upkeepOpsMax {
			return true
		}
		topic := s.Topic(audit.TopicOf(path.Base(p)))
		if state, err := audit.Summarize(head); topic == nil || err == nil && state.TopicID != topic.ID && !state.FromBackup {
			subtrees := audit.Subtrees + "/" + path.Base(p)
			ops = append(ops, jute.Op{Type: jute.OpDelete, Path: p, Version: stat.Version},
				jute.Op{Type: znode.OpEnsure, Path: subtrees}, jute.Op{Type: jute.OpDelete, Path: subtrees, Version: -1})
		}
		return true
	})
	return ops
}
