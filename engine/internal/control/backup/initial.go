package backup

import (
	"context"
	"slices"

	"cairn/engine/broker/catalog"
	"cairn/engine/internal/control/backup/ownstate"
	"cairn/engine/internal/storage/archive"
)

// replaceable fails if the named topics keep the backup from being restored. All do, except in a
// cluster that has set itself up from a site file. There, a topic that has never had a record gives
// way to the backup's topic of that name, and is returned.
func (r *restore) replaceable(ctx context.Context, names []string) (replaced []*catalog.Topic, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	if initial, err := r.deps.Store.Read(ownstate.InitialPath); err != nil {
		return nil, err
	} else if initial == nil {
		return nil, errHasTopics(names)
	}
	var p point
	err := retry(ctx, func() error {
		p = point{catalog: r.brokers.Catalog()}
		for _, name := range names {
			if t := p.catalog.Topic(name); t != nil {
				p.topics = append(p.topics, &source{Topic: t, ranges: make([]sourceRange, len(t.Partitions))})
			}
		}
		return p.listOffsets(ctx, r.brokers, p.topics, highWatermark)
	})
	if err != nil {
		return nil, err
	}
	var used []string
	for _, t := range p.topics {
		// The checkpoints of empty audited topics are worth nothing.
		if t.Name != catalog.AuditCheckpointTopic && slices.ContainsFunc(t.ranges, func(r sourceRange) bool { return r.end > 0 }) {
			used = append(used, t.Name)
		} else if slices.ContainsFunc(r.in.Manifest.Topics, func(saved archive.Topic) bool { return saved.Name == t.Name }) {
			replaced = append(replaced, t.Topic)
		}
	}
	if used != nil {
		return nil, errHasTopics(used)
	}
	return replaced, nil
}
