package auditor

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"cairn/engine/base/limits"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/services/audit"
)

// NewOrigins continues every trail under a new origin, as a full restore does, and returns the number of
// trails. It is for a cluster whose metadata was rolled back, which the cluster cannot detect.
//
// All trails are marked before any is signed. So a partition that is offline, or whose auditing is
// turned off, gets its new origin with its next checkpoint.
func (a *Auditor) NewOrigins(ctx context.Context) (trails int, err error) {
	if err := a.store.Sync(ctx); err != nil {
		return 0, err
	}
	marked := map[string][]int32{}
	for some := range slices.Chunk(allPartitions(a.deps.Catalog()), limits.AuditWritePartitionsMax) {
		done, err := a.markRestored(ctx, some)
		for errors.Is(err, catalog.ErrBadVersion) || errors.Is(err, catalog.ErrNoNode) { // signed or deleted meanwhile
			if err = a.store.Sync(ctx); err == nil {
				done, err = a.markRestored(ctx, some)
			}
		}
		if err != nil {
			return 0, err
		}
		for _, p := range done {
			marked[p.topic], trails = append(marked[p.topic], p.index), trails+1
		}
	}
	for topic, indexes := range marked {
		if err := a.Sign(ctx, topic, indexes); err != nil && !errors.Is(err, ErrNotAudited) {
			return 0, fmt.Errorf("each trail gets a new origin with its next checkpoint, but topic %s cannot be signed now: %w", topic, err)
		}
	}
	return trails, nil
}

// markRestored sets State.FromBackup in one transaction, and returns the partitions that have a trail.
func (a *Auditor) markRestored(ctx context.Context, partitions []partition) (marked []partition, err error) {
	var ops []jute.Op
	viewErr := a.store.View(func(t *znode.Tree) { marked, ops, err = markOps(t, partitions) })
	if err = errors.Join(viewErr, err); err == nil && len(ops) > 0 {
		err = a.write(ctx, ops...)
	}
	return marked, err
}

// AfterRecovery implements service.AfterRecovery. The lost nodes may have signed more, so every
// trail continues under a new origin.
func AfterRecovery(t *znode.Tree) []jute.Op {
	s := metastore.CatalogIn(t)
	if s == nil {
		return nil
	}
	_, ops, _ := markOps(t, allPartitions(s)) // an invalid trail cannot be signed either
	return ops
}

func allPartitions(s *catalog.Snapshot) (all []partition) {
	for t := range s.Topics() {
		for index := range int32(len(t.Partitions)) {
			all = append(all, partition{t.Name, t.ID, index})
		}
	}
	return all
}

// markOps returns the partitions that have a valid trail, and the operations that set their
// State.FromBackup. The error names the invalid trails.
func markOps(t *znode.Tree, partitions []partition) (marked []partition, ops []jute.Op, invalid error) {
	for _, p := range partitions {
		path := audit.Heads + "/" + p.name()
		head, stat, exists := t.Peek(path)
		if s, _ := audit.Summarize(head); !exists || s.TopicID != p.id { // an invalid head cannot be signed either
			continue
		}
		subtrees, _, _ := t.Peek(audit.Subtrees + "/" + p.name())
		head, err := audit.MarkRestored(head, subtrees)
		if err != nil {
			invalid = errors.Join(invalid, fmt.Errorf("partition %s: %w", p.name(), err))
			continue
		}
		marked, ops = append(marked, p), append(ops, jute.Op{Type: jute.OpSetData, Path: path, Data: head, Version: stat.Version})
	}
	return marked, ops, invalid
}
