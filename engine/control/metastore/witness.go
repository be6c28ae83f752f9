package metastore

import (
	"errors"
	"log/slog"
	"strconv"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// witnessesPath has an empty child znode, named by node ID, for each node that last started as a
// witness. The znodes are persistent, so that the role of an offline node is known. Older releases
// ignore them.
const witnessesPath = "/cairn/witnesses"

func witnessPath(node int64) string { return witnessesPath + "/" + strconv.FormatInt(node, 10) }

// DutyIn returns a node's part in Kafka. A registered broker overrides the record of a witness, which
// an older release would not delete.
func DutyIn(t *znode.Tree, node int64) quorum.Duty {
	_, _, broker := t.Peek(catalog.BrokerPath(int32(node)))
	_, _, witness := t.Peek(witnessPath(node))
	return quorum.Duty{Broker: broker, Witness: witness && !broker}
}

// IsWitness reports whether a node is a witness. It returns false if the tree cannot be read.
func (s *Store) IsWitness(node int32) (witness bool) {
	_ = s.View(func(t *znode.Tree) { witness = DutyIn(t, int64(node)).Witness })
	return witness
}

// BrokerGone reports whether an offline broker will not return, because its node was removed from the
// cluster or has become a witness.
func (s *Store) BrokerGone(node int32) bool { return s.Removed(node) || s.IsWitness(node) }

// PublishWitness records whether this node is a witness, unless the tree already says so. It does not
// block, and it retries until the ensemble has a leader.
func (s *Store) PublishWitness(node int32, witness bool, log *slog.Logger) {
	at := witnessPath(int64(node))
	s.ensemble.ReadIndex(func(_ uint64, err error) {
		if err != nil {
			return // the ensemble has stopped
		}
		recorded := false
		if s.View(func(t *znode.Tree) { _, _, recorded = t.Peek(at) }) == nil && recorded == witness {
			return
		}
		ops := []jute.Op{{Type: znode.OpEnsure, Path: at}}
		if !witness {
			ops[0] = jute.Op{Type: jute.OpDelete, Path: at, Version: -1}
		}
		s.Propose(ops, func(err error) {
			switch {
			case errors.Is(err, ensemble.ErrUncertain), errors.Is(err, ensemble.ErrNotLeader), errors.Is(err, ensemble.ErrNoQuorum):
				s.PublishWitness(node, witness, log) // does not spin, because ReadIndex waits for a leader
			case err != nil && !errors.Is(err, ensemble.ErrClosed) && !errors.Is(err, catalog.ErrNoNode):
				log.Warn("cannot record whether this node is a witness; the next start will retry", "error", err)
			}
		})
	})
}

// ReadCatalog builds the Kafka metadata from the tree, for a node that has no broker to keep it. It
// returns nil if the tree cannot be read, or if no broker has ever registered.
func (s *Store) ReadCatalog(node int32) *catalog.Snapshot {
	var b catalog.Batch
	if err := s.View(func(t *znode.Tree) { b = wholeCatalog(t) }); err != nil {
		return nil
	}
	return projectAll(b, node)
}

// CatalogIn is like ReadCatalog, for a tree that nothing else uses.
func CatalogIn(t *znode.Tree) *catalog.Snapshot { return projectAll(wholeCatalog(t), 0) }

func wholeCatalog(t *znode.Tree) catalog.Batch {
	b := catalog.Batch{Reset: true, Zxid: t.Zxid()}
	t.Walk(catalog.Root, func(path string, data []byte, stat jute.Stat) bool {
		b.Changes = append(b.Changes, catalog.Change{Path: path, Data: data, Version: stat.Version, Czxid: stat.Czxid, Mzxid: stat.Mzxid})
		return true
	})
	return b
}

func projectAll(b catalog.Batch, node int32) *catalog.Snapshot {
	if len(b.Changes) == 0 {
		return nil
	}
	return catalog.Project(catalog.Empty(catalog.Base{BrokerID: node}), b)
}
