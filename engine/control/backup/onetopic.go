package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api"
	"cairn/engine/base/plural"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/backup/archive"
)

// topicMarkers has a marker for each topic that is being restored on its own. Brokers ignore these.
const topicMarkers = "/cairn/restoring"

// sizeLimit is 0 while such a topic is loaded. Brokers of every release then refuse its producers,
// but not the restore. Together with loadSettings, it makes catalog.Topic.Loading true.
const sizeLimit = "max.message.bytes"

// topicRestore is the restore of one topic into a cluster that keeps serving.
type topicRestore struct {
	*Service
	name    string
	brokers *brokers
	in      records
	plan    *plan
	marker  *marker
	// index is the topic's index in the backup.
	index int32
	// schemasOf is the ID of the backup's cluster if that had a schema registry.
	schemasOf string
	// groupNotes say which committed offsets the backup has for the topic.
	groupNotes []string
}

// RestoreTopic restores one topic of a full backup as a new topic, whose name the caller must have
// validated. Records keep their offsets, and retention is off. The sizes are those of that topic.
func (s *Service) RestoreTopic(ctx context.Context, file io.Reader, topic, as string, sizes archive.Sizes, remote string) (notes []string, err error) {
	if s.deps.Kafka == nil {
		return nil, errors.New("this node does not serve Kafka: send the backup to a node that does")
	}
	if err := s.begin(restoreProperty); err != nil {
		return nil, err
	}
	defer s.end()
	defer limitGarbage()()
	r := &topicRestore{Service: s, name: as, brokers: newBrokers(s.deps.Kafka)}
	defer r.brokers.close()
	if err = r.open(file, topic); err == nil {
		err = r.check(ctx, &sizes)
	}
	if err == nil {
		r.marker, err = claimMarker(ctx, s.deps.Store, topicMarkers+"/"+as)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	if err := r.load(ctx); err != nil {
		return nil, s.failed("/restore/topic", r.undo(context.WithoutCancel(ctx), err))
	}
	s.deps.Log.Info("restored a topic", "topic", topic, "as", as, "remote", remote)
	kept := "topic " + as + " keeps its records until you set retention.ms or retention.bytes"
	return slices.Concat(r.plan.notes, r.groupNotes, []string{kept}), nil
}

// groupNotes returns the committed offsets that a backup has for one of its topics. They are not
// restored, because the groups may be running, and may have read further since.
func groupNotes(m *archive.Manifest, topic int, as string) []string {
	const groupsMax = 10
	offsets := map[string][]string{}
	for _, g := range m.Offsets {
		for _, o := range g.Offsets {
			if int(o.Topic) == topic {
				offsets[string(g.Group)] = append(offsets[string(g.Group)], fmt.Sprintf("%d in partition %d", o.Offset, o.Index))
			}
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	notes := []string{"the committed offsets of " + plural.Count(len(offsets), "group") + " are not restored, so consumers start where " +
		"auto.offset.reset says. To continue from the backup, first run `cairn group reset GROUP --topic " + as + " --partition N --to OFFSET`"}
	for _, group := range slices.Sorted(maps.Keys(offsets))[:min(len(offsets), groupsMax)] {
		notes = append(notes, fmt.Sprintf("group %.300q was at offset %s", group, plural.List(offsets[group])))
	}
	return notes
}

// UnfinishedTopics returns the topics whose restore is running or was interrupted.
func (s *Service) UnfinishedTopics() (names []string) {
	if s.deps.Kafka == nil {
		return nil
	}
	var markers map[string][]byte
	_ = s.deps.Store.View(func(t *znode.Tree) { markers = metastore.Children(t, topicMarkers) }) // a lost quorum has its own finding
	for _, p := range slices.Sorted(maps.Keys(markers)) {
		if t := s.deps.Kafka.Catalog().Topic(path.Base(p)); s.unfinished(t) {
			names = append(names, t.Name)
		}
	}
	return names
}

// unfinished reports whether a topic, which may be nil, holds nothing but a part of a backup.
func (s *Service) unfinished(t *catalog.Topic) (is bool) {
	if t == nil || t.Overrides[sizeLimit] != "0" {
		return false
	}
	_ = s.deps.Store.View(func(tree *znode.Tree) { // after an error, the topic is left alone
		_, marker, marked := tree.Peek(topicMarkers + "/" + t.Name)
		_, topic, _ := tree.Peek(catalog.TopicPath(t.Name))
		is = marked && topic.Czxid > marker.Czxid
	})
	return is
}

// open reads the manifest, and presents the backup as if it had only the renamed topic.
func (r *topicRestore) open(file io.Reader, topic string) error {
	in, err := r.openArchive(bufio.NewReaderSize(file, 64<<10))
	if err != nil {
		return err
	}
	i := slices.IndexFunc(in.Manifest.Topics, func(t archive.Topic) bool { return t.Name == topic })
	if i < 0 {
		return fmt.Errorf("the backup has no topic %.300q", topic)
	}
	if hasSchemas(in.Manifest) {
		r.schemasOf = in.Manifest.Header.ClusterID
	}
	r.index = int32(i)
	r.groupNotes = groupNotes(in.Manifest, i, r.name)
	t := in.Manifest.Topics[i] // shares the partitions, whose start offsets Next may raise
	t.Name, t.Settings = r.name, map[string]string{}
	maps.Copy(t.Settings, in.Manifest.Topics[i].Settings)
	t.Settings["retention.bytes"] = "-1"
	r.in.Manifest = &archive.Manifest{Header: archive.Header{Time: in.Manifest.Header.Time}, Topics: []archive.Topic{t}}
	r.in.Next = func() (archive.Partition, []byte, error) {
		for {
			p, batches, err := in.Next()
			if err == io.EOF { // the backup's notes follow its records
				r.plan.notes = append(r.plan.notes, in.Notes...)
			}
			if err != nil || int(p.Topic) == i {
				return archive.Partition{Index: p.Index}, batches, err
			}
		}
	}
	return nil
}

func (r *topicRestore) check(ctx context.Context, sizes *archive.Sizes) (err error) {
	if err := r.sync(ctx); err != nil {
		return err
	}
	if err := r.brokers.syncAll(ctx); err != nil {
		return err
	}
	s := r.brokers.Catalog()
	existing := s.Topic(r.name)
	switch {
	case s.Restoring:
		return errUnfinished
	case catalog.RulesOf(r.name).Name != "":
		return fmt.Errorf("the name %s is reserved for an internal topic: choose another name", r.name)
	case existing != nil && !r.unfinished(existing):
		return fmt.Errorf("topic %s already exists: choose another name with --as", r.name)
	}
	if r.plan, err = makePlan(r.in.Manifest, s, true); err != nil {
		return err
	}
	var change turnover
	if existing != nil {
		change.deleted = []*catalog.Topic{existing}
	}
	return r.checkCapacity(ctx, capacityOf(s, &r.cfg.Limits), r.ownSizes(sizes), change)
}

// ownSizes returns the sizes as they apply to the manifest that has only the renamed topic.
func (r *topicRestore) ownSizes(all *archive.Sizes) *archive.Sizes {
	own := &archive.Sizes{Bytes: all.Bytes, BatchBytesMax: all.BatchBytesMax, Largest: map[archive.Partition]int64{}}
	for p, bytes := range all.Largest {
		if p.Topic == r.index {
			own.Largest[archive.Partition{Index: p.Index}] = bytes
		}
	}
	if r.name == api.SchemasTopic {
		own.SchemaBytes = all.SchemaBytes
	}
	return own
}

func (r *topicRestore) checkCapacity(ctx context.Context, room *capacity, sizes *archive.Sizes, change turnover) error {
	m := r.in.Manifest
	if err := room.checkKafka(m, r.plan, sizes, change); err != nil {
		return err
	}
	var clients, own int64
	if err := r.deps.Store.View(func(t *znode.Tree) { clients, own = treeBytes(t) }); err != nil {
		return err
	}
	if err := room.checkTree(clients, own+room.metadataBytes(m, r.plan, change)); err != nil {
		return err
	}
	return r.plan.checkSpace(ctx, r.brokers, sizes.ByPartition(m), change.deleted, oneTopic)
}

func (r *topicRestore) load(ctx context.Context) error {
	b, m, final := r.brokers, r.marker, &r.plan.topics[0]
	closed := *final
	closed.settings = maps.Clone(final.settings)
	closed.settings[sizeLimit] = "0"
	l := &loader{brokers: b, marker: m, in: r.in}
	stillOurs := func() error {
		if !r.unfinished(b.Catalog().TopicByID(l.ids[0])) {
			return fmt.Errorf("another client has created or changed topic %s", r.name)
		}
		return nil
	}
	for _, step := range []func() error{
		func() error { return r.deleteUnfinished(ctx) },
		func() (err error) { l.ids, err = createTopics(ctx, b, m, []fittedTopic{closed}); return err },
		stillOurs,
		func() error { return l.appendRecords(ctx) },
		stillOurs,
		func() error { return l.moveStarts(ctx) },
		func() error { return l.recordLineage(ctx) },
		func() error { return r.protectSchemaIDs(ctx) },
		func() error { return replaceSettings(ctx, b, m, kmsg.ConfigResourceTypeTopic, r.name, final.settings) },
		func() error { return m.release(ctx, noChanges) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	r.announce(ctx, b)
	return nil
}

func (r *topicRestore) deleteUnfinished(ctx context.Context) error {
	s, err := r.brokers.sync(ctx)
	if t := s.Topic(r.name); err == nil && r.unfinished(t) {
		return deleteTopics(ctx, r.brokers, r.marker, []*catalog.Topic{t})
	}
	return err
}

// undo deletes what a failed restore has created, and returns the error to report.
func (r *topicRestore) undo(ctx context.Context, cause error) error {
	if errors.Is(cause, ErrSuperseded) || r.deleteUnfinished(ctx) == nil && r.marker.release(ctx, noChanges) == nil {
		return cause
	}
	return fmt.Errorf("%w; topic %s may be incomplete: repeat the restore, or delete the topic", cause, r.name)
}
