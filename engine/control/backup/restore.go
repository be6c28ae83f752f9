package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/plural"
	"cairn/engine/control/backup/ownstate"
	"cairn/engine/ensemble/spool"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/backup/archive"
)

// restoreOptions holds the parameters of a restore request.
type restoreOptions struct {
	sizes archive.Sizes
	// keepExpired turns off retention by time in the restored topics.
	keepExpired bool
	// replaceZnodes allows the loss of the clients' znodes that are not as in the backup.
	replaceZnodes bool
	imports       *ImportOptions // nil unless the backup comes from Kafka
}

// restore is a restore in progress.
type restore struct {
	*Service
	in     *archive.Reader
	znodes *spool.Upload // nil if an import has no znodes, or has yet to send them
	state  *ownstate.State
	marker *marker
	restoreOptions
	// changed is true once the restore may have changed more than the marker.
	changed bool
	notes   []string

	// These fields are nil if the node does not serve Kafka.
	brokers *brokers
	plan    *plan
	// replaced has the empty topics that give way to the backup's.
	replaced []*catalog.Topic
}

// restore restores a backup, and returns remarks for the operator.
func (s *Service) restore(ctx context.Context, body io.Reader, opts restoreOptions) (notes []string, err error) {
	defer limitGarbage()()
	r := &restore{Service: s, restoreOptions: opts}
	defer r.dropZnodes()
	if s.deps.Kafka != nil {
		r.brokers = newBrokers(s.deps.Kafka)
		defer r.brokers.close()
	}
	if err := r.check(ctx, body); err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	if r.marker, err = claimMarker(ctx, s.deps.Store, catalog.RestorePath); err == nil {
		err = r.run(ctx)
	}
	switch {
	case err == nil:
		return r.notes, nil
	case errors.Is(err, ErrSuperseded):
		return nil, err
	case r.marker != nil && !r.marker.resumed && !r.changed && r.marker.release(context.WithoutCancel(ctx), noChanges) == nil:
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	return nil, fmt.Errorf("%w; the restore is incomplete, and Kafka clients are refused until you repeat it or run `cairn restore --cancel`", err)
}

// run changes the cluster. The restore holds the marker.
func (r *restore) run(ctx context.Context) error {
	if r.brokers != nil {
		if err := r.clearTopics(ctx, nil); err != nil {
			return err
		}
	}
	if err := r.replaceData(ctx, r.loadTopics); err != nil {
		return err
	}
	return r.replaceState(ctx)
}

// replaceData restores the clients' znodes and Kafka's data. The load function provides the topics
// with their records.
func (r *restore) replaceData(ctx context.Context, load func(context.Context) (*loader, error)) error {
	if unchanged, err := r.restoreZnodes(); err != nil {
		r.changed = r.changed || !unchanged
		return fmt.Errorf("restore the znodes: %w", err)
	}
	r.changed = true
	if r.brokers != nil {
		if err := r.restoreKafka(ctx, load); err != nil {
			return err
		}
		r.state.DescribeTopics(r.brokers.Catalog())
	} else if _, _, err := r.in.Next(); err != io.EOF { // a backup without topics has no records
		return err
	}
	return nil
}

// replaceState restores cairn's own state, and releases the marker.
func (r *restore) replaceState(ctx context.Context) error {
	if err := r.marker.retry(ctx, func() error { return ownstate.ImportExternal(ctx, r.in.Manifest, r.parts) }); err != nil {
		return err
	}
	r.notes = append(r.notes, r.in.Notes...)
	if err := r.state.Write(ctx, r.marker.write, r.marker.release); err != nil {
		return err
	}
	r.announce(ctx, r.brokers)
	return nil
}

// restoreZnodes makes the ensemble replace the clients' znodes atomically.
func (r *restore) restoreZnodes() (unchanged bool, err error) {
	if r.znodes == nil {
		return true, nil
	}
	defer r.dropZnodes()
	if n := r.znodes.Skipped(); n > 0 {
		r.notes = append(r.notes, "skipped "+plural.Count(n, "znode")+" in /cairn or below /zookeeper/config, which are reserved")
	}
	return r.znodes.Restore()
}

func (r *restore) dropZnodes() {
	if r.znodes != nil {
		_ = r.znodes.Close() // a leftover temporary file is deleted at the next start
		r.znodes = nil
	}
}

// clearTopics waits until every broker refuses clients, and deletes what an interrupted restore has
// left, except for the kept topics. It fails if a client has created a topic since the first check.
func (r *restore) clearTopics(ctx context.Context, kept map[catalog.UUID]bool) error {
	if err := r.brokers.syncAll(ctx); err != nil {
		return err
	}
	leftovers, others, err := sortTopics(ctx, r.brokers, r.deps.Store)
	if err != nil {
		return err
	}
	empty, err := r.replaceable(ctx, others)
	if err != nil {
		return err
	}
	automatic, err := r.replaceableAutomatic(ctx, others)
	if err != nil {
		return err
	}
	for _, t := range automatic {
		if err := r.keepRecords(ctx, t.Name); err != nil {
			return fmt.Errorf("copy the records that topic %s has now: %w", t.Name, err)
		}
	}
	r.changed = len(empty)+len(automatic) > 0
	leftovers = slices.DeleteFunc(leftovers, func(t *catalog.Topic) bool { return kept[t.ID] })
	return deleteTopics(ctx, r.brokers, r.marker, slices.Concat(leftovers, empty, automatic))
}

// loadTopics creates the backup's topics, and appends their records.
func (r *restore) loadTopics(ctx context.Context) (_ *loader, err error) {
	if err := r.deleteTransformTopics(ctx); err != nil {
		return nil, err
	}
	l := &loader{brokers: r.brokers, marker: r.marker, in: records{r.in.Manifest, r.in.Next}}
	if l.ids, err = createTopics(ctx, r.brokers, r.marker, r.plan.topics); err != nil {
		return nil, err
	}
	if err := l.appendRecords(ctx); err != nil {
		return nil, err
	}
	return l, l.recordLineage(ctx)
}

func (r *restore) restoreKafka(ctx context.Context, load func(context.Context) (*loader, error)) error {
	b, m := r.brokers, r.marker
	producerID := producerIDAfter(r.in.Manifest.Header.ProducerID, b.Catalog())
	var l *loader
	arrival := r.now()
	for _, step := range []func() error{
		func() error { return skipProducerIDs(ctx, b, m, producerID) },
		func() error { return r.restoreBrokerDefaults(ctx) },
		func() (err error) { l, err = load(ctx); return err },
		func() error { return l.moveStarts(ctx) },
		func() error { return l.commitOffsets(ctx) },
		func() error { return l.restoreShareGroups(ctx, r.plan.shares) },
		func() error { return r.restoreTopicSettings(ctx) },
		func() error { return skipSchemaIDs(ctx, m) },
		// An allocation that was in flight at the first call may have overwritten the skipped ids.
		func() error { return skipProducerIDs(ctx, b, m, producerID) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	r.notes = append(r.notes, r.plan.expiryNotes(r.in.Manifest, arrival)...)
	if hasSchemas(r.in.Manifest) && r.imports == nil {
		r.notes = append(r.notes, schemasNote)
	}
	return nil
}

// replacedTransformTopics returns the topics of transforms and models that the backup has too. They
// are hidden and protected, so they remain in a cluster that an operator has emptied.
func (r *restore) replacedTransformTopics() (topics []*catalog.Topic) {
	for _, saved := range r.in.Manifest.Topics {
		if t := r.brokers.Catalog().Topic(saved.Name); t != nil && catalog.IsProtected(t.Name) {
			topics = append(topics, t)
		}
	}
	return topics
}

func (r *restore) deleteTransformTopics(ctx context.Context) error {
	topics := r.replacedTransformTopics()
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	if topics != nil {
		r.notes = append(r.notes, nameTopics(names)+": the backup's models or transform state have replaced the cluster's")
	}
	return deleteTopics(ctx, r.brokers, r.marker, topics)
}

func (r *restore) restoreBrokerDefaults(ctx context.Context) error {
	if r.plan.brokerDefaults == nil {
		return nil
	}
	if err := replaceSettings(ctx, r.brokers, r.marker, kmsg.ConfigResourceTypeBroker, "", r.plan.brokerDefaults); err != nil {
		return fmt.Errorf("restore the cluster-wide settings: %w", err)
	}
	return nil
}

// cancel deletes the topics of an unfinished restore, and lets the brokers serve clients again.
func (s *Service) cancel(ctx context.Context) error {
	if err := s.sync(ctx); err != nil {
		return err
	}
	if unfinished, err := s.restoring(); err != nil {
		return err
	} else if !unfinished {
		return errors.New("the cluster has no unfinished restore")
	}
	var b *brokers
	if s.deps.Kafka != nil {
		b = newBrokers(s.deps.Kafka)
		defer b.close()
	} else if err := s.checkNoKafka(); err != nil {
		return err
	}
	m, err := claimMarker(ctx, s.deps.Store, catalog.RestorePath)
	if err != nil {
		return err
	}
	if b != nil {
		leftovers, _, err := sortTopics(ctx, b, s.deps.Store)
		if err == nil {
			err = deleteTopics(ctx, b, m, leftovers)
		}
		if err == nil {
			err = s.recreateReplaced(ctx, b, m)
		}
		if err != nil {
			return err
		}
	}
	if err := m.release(ctx, noChanges); err != nil {
		return err
	}
	s.announce(ctx, b)
	s.forgetCopies(ctx)
	return nil
}
