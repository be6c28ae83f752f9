package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/control/backup/ownstate"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/backup/archive"
)

// check reads the manifest and the znodes, and fails if the backup cannot be restored into this
// cluster. It changes nothing.
func (r *restore) check(ctx context.Context, body io.Reader) (err error) {
	if r.in, err = r.openArchive(body); err != nil {
		return err
	}
	if err := r.sync(ctx); err != nil {
		return err
	}
	var s *catalog.Snapshot
	if r.brokers != nil {
		if s, err = r.brokers.sync(ctx); err != nil {
			return err
		}
	}
	room := capacityOf(s, &r.cfg.Limits)
	if err := r.planState(ctx, room); err != nil {
		return err
	}
	metadataBytes, err := r.planKafka(ctx)
	if err != nil {
		return err
	}
	if err := r.checkZnodes(room, metadataBytes); err != nil {
		return err
	}
	if r.imports != nil || r.replaceZnodes { // an import has checkImportedTree
		return nil
	}
	return r.znodes.Loss.Err()
}

func (s *Service) openArchive(file io.Reader) (*archive.Reader, error) {
	in, err := archive.Open(file, s.cfg.Limits.BackupBytesMax())
	if errors.Is(err, archive.ErrTooLarge) {
		return nil, fmt.Errorf("%w; give the node more memory with --memory", err)
	}
	return in, err
}

// planState plans the restore of cairn's own state.
func (r *restore) planState(ctx context.Context, room *capacity) (err error) {
	m := r.in.Manifest
	if r.imports != nil {
		own, err := r.keepOwnState()
		if err != nil {
			return err
		}
		r.notes = append(r.notes, own...)
	}
	if r.state, err = ownstate.Plan(m, r.deps.Store, room.smallest.ClientState.UsersMax, r.parts...); err != nil {
		return err
	}
	if r.imports == nil { // they are about the security policy, which Kafka lacks
		r.notes = r.state.Notes
	}
	return retry(ctx, func() error { return ownstate.CheckExternal(ctx, m, room.smallest.Memory, r.parts) })
}

// planKafka plans the restore of the topics and groups, and returns the memory of the znodes that it
// adds.
func (r *restore) planKafka(ctx context.Context) (metadataBytes int64, err error) {
	m := r.in.Manifest
	if r.brokers == nil {
		if len(m.Topics) > 0 {
			return 0, errors.New("the backup has topics, but this node does not serve Kafka: send the backup to a node that does")
		}
		return 0, r.checkNoKafka()
	}
	change := turnover{internal: r.state.Created}
	if change.deleted, err = r.doomedTopics(ctx); err != nil {
		return 0, err
	}
	if err := r.brokers.syncAll(ctx); err != nil {
		return 0, err
	}
	room := capacityOf(r.brokers.Catalog(), &r.cfg.Limits)
	if r.plan, err = makePlan(m, room.catalog, r.keepExpired); err != nil {
		return 0, err
	}
	if err := room.checkKafka(m, r.plan, &r.sizes, change); err != nil {
		return 0, err
	}
	if err := checkGroupNames(ctx, r.brokers, m, r.plan); err != nil {
		return 0, err
	}
	if err := r.plan.checkSpace(ctx, r.brokers, r.sizes.ByPartition(m), change.deleted, wholeCluster); err != nil {
		return 0, err
	}
	r.notes = append(r.notes, r.plan.notes...)
	return room.metadataBytes(m, r.plan, change), nil
}

// doomedTopics returns the topics that the restore will delete without keeping a copy. It fails if
// the cluster has topics that keep the backup from being restored.
func (r *restore) doomedTopics(ctx context.Context) ([]*catalog.Topic, error) {
	doomed, others, err := sortTopics(ctx, r.brokers, r.deps.Store)
	if err != nil {
		return nil, err
	}
	if r.replaced, err = r.replaceable(ctx, others); err != nil {
		return nil, err
	}
	if _, err := r.replaceableAutomatic(ctx, others); err != nil {
		return nil, err
	}
	for _, t := range r.replacedTransformTopics() {
		if !slices.ContainsFunc(doomed, func(leftover *catalog.Topic) bool { return leftover.ID == t.ID }) {
			doomed = append(doomed, t)
		}
	}
	return append(doomed, r.replaced...), nil
}

// checkZnodes receives the clients' znodes, and fails unless the tree can hold them beside cairn's
// own.
func (r *restore) checkZnodes(room *capacity, metadataBytes int64) error {
	var clients, own int64
	err := r.deps.Store.View(func(t *znode.Tree) {
		clients, own = treeBytes(t)
		own += r.state.Growth(t) + metadataBytes
	})
	switch {
	case err != nil:
		return err
	case r.imports != nil && r.imports.TreeBytes == 0: // the cluster keeps its clients' znodes
	case r.imports != nil && !r.imports.hasTree:
		clients = r.imports.TreeBytes
	default:
		if clients, err = r.receiveZnodes(room.smallest.ZooKeeper.TreeBytesMax); err != nil {
			return err
		}
	}
	return room.checkTree(clients, own)
}

// receiveZnodes returns the memory that the backup's znodes need.
func (r *restore) receiveZnodes(bytesMax int64) (_ int64, err error) {
	switch r.znodes, err = r.deps.Spool.Receive(r.in.Tree(), bytesMax); {
	case errors.Is(err, znode.ErrTooLarge):
		return 0, fmt.Errorf("the znodes need more memory than the smallest node's limit of %d bytes: %s", bytesMax, moreMemory)
	case err != nil:
		return 0, fmt.Errorf("read the znodes: %w", err)
	}
	return r.znodes.Bytes, nil
}

// treeBytes returns the memory of the clients' znodes and of cairn's own.
func treeBytes(t *znode.Tree) (clients, own int64) {
	t.Walk("/", func(p string, data []byte, _ jute.Stat) bool {
		if strings.HasPrefix(p, znode.PathCairn+"/") {
			own += znode.Footprint(p, len(data))
		} else {
			clients += znode.Footprint(p, len(data))
		}
		return true
	})
	return clients, own
}

func (r *restore) errHasTopics(names []string) error {
	advice := ""
	if slices.Contains(names, api.SchemasTopic) {
		advice = "; to delete " + api.SchemasTopic + ", first run `cairn schema delete` on each subject, and again with --permanent"
	}
	if last, _ := r.readImport(); r.imports != nil && last.FinishedBy != "" && last.ClusterID == r.in.Manifest.Header.ClusterID {
		return fmt.Errorf("an import of this Kafka cluster has already finished, and this cluster serves its %s; "+
			"only if that was a rehearsal, delete the topics with `cairn topic delete`%s", nameTopics(names), advice)
	} else if r.imports != nil {
		return fmt.Errorf("an import needs a cluster without records, because it refuses clients until it has finished, and this cluster has records in the %s: "+
			"if they are from a trial or a rehearsal, pause the connectors and delete the topics with `cairn topic delete`%s", nameTopics(names), advice)
	}
	return fmt.Errorf("a full restore needs a cluster without topics, and this cluster has the %s: "+
		"restore single topics with `cairn restore --topic NAME`, use a new cluster, "+
		"or pause the connectors and delete the topics with `cairn topic delete`%s", nameTopics(names), advice)
}
