package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api"
	"cairn/engine/control/backup/ownstate"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/backup/archive"
)

// restoreOptions holds the parameters of a restore request.
type restoreOptions struct {
	// totals holds what the client counted when it verified the file. A zero value skips the checks
	// that need it.
	totals archive.Totals
	// keepExpired turns off retention by time in the restored topics. If a disk is nearly full, it
	// also keeps the brokers from deleting their records to free space.
	keepExpired bool
	imports     *ImportOptions // nil unless the backup comes from Kafka
}

// restore is a restore in progress.
type restore struct {
	*Service
	in      *archive.Reader
	state   *ownstate.State
	marker  *marker
	imports *ImportOptions
	// changed is true once the restore may have changed more than the marker.
	changed bool
	notes   []string

	// These fields are nil if the node does not serve Kafka.
	brokers *brokers
	plan    *plan
}

// restore restores a backup, and returns remarks for the operator.
func (s *Service) restore(ctx context.Context, body io.Reader, opts restoreOptions) (notes []string, err error) {
	defer limitGarbage()()
	r := &restore{Service: s, imports: opts.imports}
	if s.deps.Kafka != nil {
		r.brokers = newBrokers(s.deps.Kafka)
		defer r.brokers.close()
	}
	if err := errors.Join(r.checkProtection(), r.check(ctx, body, opts), r.checkImportedTree()); err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	if r.imports != nil && r.imports.DryRun {
		return r.notes, nil
	}
	if r.marker, err = claimMarker(ctx, s.deps.Store, catalog.RestorePath); err == nil {
		err = r.run(ctx)
	}
	switch {
	case err == nil && r.imports != nil:
		return r.notes, r.compareImport(ctx)
	case err == nil:
		return r.notes, nil
	case errors.Is(err, errSuperseded):
		return nil, err
	case r.marker != nil && !r.marker.resumed && !r.changed && r.marker.release(context.WithoutCancel(ctx), noChanges) == nil:
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	return nil, fmt.Errorf("%w; the restore is incomplete, and Kafka clients are refused until you repeat it or run `cairn restore --cancel`", err)
}

// check reads the manifest, and fails if the backup cannot be restored into this cluster.
func (r *restore) check(ctx context.Context, body io.Reader, opts restoreOptions) (err error) {
	r.in, err = archive.Open(body, r.cfg.Limits.BackupBytesMax())
	if errors.Is(err, archive.ErrTooLarge) {
		return fmt.Errorf("%w; give the node more memory with --memory", err)
	}
	if err != nil {
		return err
	}
	m := r.in.Manifest
	if err := r.sync(ctx); err != nil {
		return err
	}
	if err := r.keepOwnUsers(); err != nil {
		return err
	}
	if r.state, err = ownstate.Plan(m, r.deps.Store, r.cfg.Limits.ClientState.UsersMax, r.parts...); err != nil {
		return err
	}
	if r.imports == nil { // they are about the security policy, which Kafka lacks
		r.notes = r.state.Notes
	}
	if r.brokers == nil {
		if len(m.Topics) > 0 {
			return errors.New("the backup has topics, but this node does not serve Kafka: send the backup to a node that does")
		}
		return r.checkNoKafka()
	}
	leftovers, others, err := sortTopics(ctx, r.brokers, r.deps.Store)
	if err != nil {
		return err
	}
	if _, err := r.replaceable(ctx, others); err != nil {
		return err
	}
	if _, err := r.replaceableAutomatic(ctx, others); err != nil {
		return err
	}
	if err := r.brokers.syncAll(ctx); err != nil {
		return err
	}
	if r.plan, err = makePlan(m, r.brokers.Catalog(), &r.cfg.Limits, opts); err != nil {
		return err
	}
	r.notes = append(r.notes, r.plan.notes...)
	if len(leftovers) > 0 { // deleting them frees an unknown amount of space
		return nil
	}
	return r.plan.checkSpace(ctx, r.brokers, opts.totals.Bytes)
}

func errHasTopics(names []string) error {
	advice := ""
	if slices.Contains(names, api.SchemasTopic) {
		advice = "; to delete " + api.SchemasTopic + ", first run `cairn schema delete` on each subject, and again with --permanent"
	}
	return fmt.Errorf("a full restore needs a cluster without topics, and this cluster has the %s: "+
		"use a new cluster, or pause the connectors and delete the topics with `cairn topic delete`%s", nameTopics(names), advice)
}

// run changes the cluster. The restore holds the marker.
func (r *restore) run(ctx context.Context) error {
	if r.brokers != nil {
		if err := r.clearTopics(ctx); err != nil {
			return err
		}
	}
	if unchanged, err := r.restoreZnodes(); err != nil {
		r.changed = r.changed || !unchanged
		return fmt.Errorf("restore the znodes: %w", err)
	}
	r.changed = true
	if r.brokers != nil {
		if err := r.restoreKafka(ctx); err != nil {
			return err
		}
		r.state.DescribeTopics(r.brokers.Catalog())
	} else if _, _, err := r.in.Next(); err != io.EOF { // a backup without topics has no records
		return err
	}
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

// restoreZnodes makes the ensemble replace the znodes atomically, after it has read and validated them.
func (r *restore) restoreZnodes() (unchanged bool, err error) {
	if r.imports != nil && r.imports.TreeBytes == 0 {
		_, err = io.Copy(io.Discard, r.in.Tree())
		return true, err
	}
	return r.deps.Spool.RestoreClients(r.in.Tree())
}

// clearTopics waits until every broker refuses clients, and deletes what an interrupted restore has
// left. It fails if a client has created a topic since the first check.
func (r *restore) clearTopics(ctx context.Context) error {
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
	return deleteTopics(ctx, r.brokers, r.marker, slices.Concat(leftovers, empty, automatic))
}

func (r *restore) restoreKafka(ctx context.Context) error {
	b, m := r.brokers, r.marker
	producerID := producerIDAfter(r.in.Manifest.Header.ProducerID, b.Catalog())
	l := &loader{brokers: b, marker: m, in: records{r.in.Manifest, r.in.Next}, oldest: map[int32]int64{}}
	for _, step := range []func() error{
		func() error { return skipProducerIDs(ctx, b, m, producerID) },
		func() error { return r.restoreBrokerDefaults(ctx) },
		func() error { return r.deleteTransformTopics(ctx) },
		func() (err error) { l.ids, err = createTopics(ctx, b, m, r.plan.topics); return err },
		func() error { return l.appendRecords(ctx) },
		func() error { return l.moveStarts(ctx) },
		func() error { return l.recordLineage(ctx) },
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
	r.noteExpired(l.oldest)
	if hasSchemas(r.in.Manifest) && r.imports == nil {
		r.notes = append(r.notes, schemasNote)
	}
	return nil
}

// deleteTransformTopics deletes the topics of transforms and models that the backup has too. They are
// hidden and protected, so they remain in a cluster that an operator has emptied.
func (r *restore) deleteTransformTopics(ctx context.Context) error {
	var topics []*catalog.Topic
	var names []string
	for _, saved := range r.in.Manifest.Topics {
		if t := r.brokers.Catalog().Topic(saved.Name); t != nil && catalog.IsProtected(t.Name) {
			topics, names = append(topics, t), append(names, t.Name)
		}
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

func (r *restore) restoreTopicSettings(ctx context.Context) error {
	// Check first, because the final settings let the brokers delete records.
	if anyDiskCrowded(ctx, r.brokers) {
		r.notes = append(r.notes, r.plan.adaptToCrowdedDisk(r.brokers.Catalog().Settings)...)
	}
	for i := range r.plan.topics {
		t := &r.plan.topics[i]
		if err := replaceSettings(ctx, r.brokers, r.marker, kmsg.ConfigResourceTypeTopic, t.name, t.settings); err != nil {
			return fmt.Errorf("restore the settings of topic %s: %w", t.name, err)
		}
	}
	return nil
}

// noteExpired warns about the topics whose oldest records are past their retention time.
func (r *restore) noteExpired(oldest map[int32]int64) {
	var names []string
	now, defaults := r.now().UnixMilli(), r.brokers.Catalog().Settings
	for i := range r.plan.topics {
		t := &r.plan.topics[i]
		at, hasRecords := oldest[int32(i)]
		if set := defaults.Topic(t.settings); hasRecords && set.Delete && set.Retention >= 0 && now-at > set.Retention.Milliseconds() {
			names = append(names, t.name)
		}
	}
	if len(names) > 0 {
		r.notes = append(r.notes, nameTopics(names)+": some records are older than retention.ms, so retention will soon delete them; "+
			"to keep them, raise retention.ms now, or restore with --keep-expired")
	}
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
		if err != nil {
			return err
		}
	}
	if err := m.release(ctx, noChanges); err != nil {
		return err
	}
	s.announce(ctx, b)
	return nil
}
