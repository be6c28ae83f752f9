package series

import (
	"context"
	"fmt"
	"io"
	"slices"

	"filippo.io/age"

	"cairn/engine/broker/batch"
	"cairn/engine/internal/plural"
	"cairn/engine/internal/storage/archive"
)

const (
	// frameBytes is the size from which a snapshot ends a frame of records.
	frameBytes = 1 << 20
	// indexesShare is the part of a download's progress that reading the indexes stands for.
	indexesShare = 0.1
)

// Snapshot is what is intact of a run, verified and at hand. It is not safe for concurrent use.
type Snapshot struct {
	// Damage names the objects that could not be used, and Lost what the snapshot therefore lacks.
	Damage Damage
	Lost   []Loss

	manifest *manifest
	topic    string
	cache    *cache
	metadata *metadata
	notes    []string
	pieces   map[Key][]piece // in descending order
	bytes    int64           // of all pieces
}

type piece struct {
	pack Ref
	extent
}

// Fetch is like FetchIntact, but damage is an error, which names the objects.
func (r *Repository) Fetch(ctx context.Context, run Run, topic string, identities []age.Identity, progress Progress) (*Snapshot, error) {
	s, err := r.FetchIntact(ctx, Selection{Run: run}, topic, identities, progress)
	if err == nil && len(s.Damage) > 0 {
		s.Close()
		return nil, s.Damage.Err()
	}
	return s, err
}

// FetchIntact reads and verifies every object that a run needs, or that one of its topics needs. It
// leaves out what is in missing, altered or archived objects. The caller must close the result.
func (r *Repository) FetchIntact(ctx context.Context, run Selection, topic string, identities []age.Identity, progress Progress) (*Snapshot, error) {
	m, err := r.manifest(ctx, run.Series, run.Number)
	if err != nil {
		return nil, err
	}
	s := &Snapshot{manifest: m, topic: topic, pieces: map[Key][]piece{}}
	if s.cache, err = r.newCache(ctx, m.Series, identities); err != nil {
		return nil, err
	}
	if err := s.fetch(ctx, r, run.skipped, progress); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Snapshot) fetch(ctx context.Context, r *Repository, skipped []skippedRun, progress Progress) error {
	numbers, err := r.numbers(ctx, s.manifest.Series)
	if err != nil {
		return err
	}
	for _, run := range skipped {
		s.Damage, s.Lost = append(s.Damage, run.cause.Error()), append(s.Lost, lostRun(run.series, run.number))
	}
	if err := s.fetchMetadata(ctx, numbers); err != nil {
		return err
	}
	r, stop, err := r.prefetchingIndexes(ctx, s.manifest.Series)
	if err != nil {
		return err
	}
	defer stop()
	lost := gaps{}
	if err := s.fetchLater(ctx, r, numbers, skipped, lost); err != nil {
		return err
	}
	uncertain, err := s.fetchRecords(ctx, r, lost, progress)
	if err != nil {
		return err
	}
	s.Lost = slices.Concat(s.Lost, s.named(lost.losses(s.manifest.Series)), s.named(uncertain.uncertainties(s.manifest.Series)))
	s.Damage.sort()
	return nil
}

// fetchMetadata omits all but the topic, if one is selected.
func (s *Snapshot) fetchMetadata(ctx context.Context, numbers []int64) (err error) {
	if s.metadata, err = s.cache.readMetadata(ctx, s.manifest, s.topic != "", &s.Damage); err != nil {
		return err
	}
	has := func(t archive.Topic) bool { return t.Name == s.topic }
	if s.topic != "" && slices.ContainsFunc(s.metadata.Topics, has) {
		s.Damage, s.metadata.lost = s.Damage[:len(s.Lost)], nil // the topic needs no other part
	}
	lost, err := s.cache.repair(ctx, s.metadata, s.manifest, s.topic != "", numbers)
	if err != nil {
		return err
	}
	s.Lost = append(s.Lost, lost...)
	if s.topic != "" {
		m := s.metadata
		i := slices.IndexFunc(m.Topics, has)
		if i < 0 && len(lost) > 0 {
			return fmt.Errorf("%w; the rest has no topic %q: choose another run with --at or --run", s.Damage.Err(), s.topic)
		} else if i < 0 {
			return fmt.Errorf("the run has no topic %q; if the topic was deleted, choose an earlier run with --at or --run", s.topic)
		}
		m.Header.Znodes = 0
		s.metadata = &metadata{Manifest: archive.Manifest{Header: m.Header, Topics: m.Topics[i : i+1]}, tree: noTree}
	}
	s.notes = s.raiseStarts(&s.metadata.Manifest)
	if s.metadata.unnamed > 0 {
		s.notes = append(s.notes, fmt.Sprintf("no intact metadata describes %s; the names of such topics begin with %s, and they have no retention limit",
			plural.Count(s.metadata.unnamed, "topic"), unnamedPrefix))
	}
	return nil
}

// fetchLater finds the records of the following runs that have no intact manifest. They are lost if
// the manifest is damaged. A missing manifest is only noted, because an interrupted run has none.
func (s *Snapshot) fetchLater(ctx context.Context, r *Repository, numbers []int64, skipped []skippedRun, lost gaps) error {
	m, damaged := s.manifest, false
	numbers = slices.DeleteFunc(slices.Clone(numbers), func(n int64) bool {
		is := slices.ContainsFunc(skipped, func(run skippedRun) bool { return run.series == m.Series && run.number == n })
		damaged = damaged || is
		return is
	})
	last := lastWithoutManifest(m.Number, numbers, s.cache.listed)
	if last == 0 {
		return nil
	}
	later, err := r.recordsAfter(ctx, m, last)
	if damaged {
		lost.addAll(later)
		return err
	}
	s.notes = append(s.notes, describeUnfinished(m.Series, last))
	if losses := s.named(later.losses(m.Series)); len(losses) > 0 {
		s.notes = append(s.notes, "only that run has "+Summarize(losses))
	}
	return err
}

// fetchRecords downloads the packs of the metadata's topics, and adds what it cannot get to lost.
func (s *Snapshot) fetchRecords(ctx context.Context, r *Repository, lost gaps, progress Progress) (uncertain gaps, _ error) {
	m := s.manifest
	var packs []Ref
	var read int64
	w := r.newWalk(m.Series, func(key Key, pack Ref, e extent) {
		packs, s.pieces[key] = append(packs, pack), append(s.pieces[key], piece{pack, e})
	})
	w.reached = func(ref Ref, x *index) {
		read += int64(len(x.encoded))
		progress(read, indexesShare*max(1-float64(ref.run())/float64(m.Number), 0))
	}
	for _, t := range s.metadata.Topics {
		for i := range t.Partitions {
			key := KeyOf(t.ID, i)
			w.need(key, m.Partitions[key])
		}
	}
	if err := w.descend(ctx, 0); err != nil {
		return nil, err
	}
	if err := w.bypass(ctx, lost); err != nil {
		return nil, err
	}
	s.Damage = append(s.Damage, w.damage...)
	err := s.cache.download(ctx, packs, &s.Damage, func(bytes int64, done float64) {
		progress(read+bytes, indexesShare+(1-indexesShare)*done)
	})
	for key, pieces := range s.pieces {
		s.pieces[key] = pieces[:0]
		for _, p := range pieces {
			if s.cache.intact[p.pack] {
				s.pieces[key], s.bytes = append(s.pieces[key], p), s.bytes+int64(p.Bytes)
			} else {
				lost.add(key, p.Range)
			}
		}
	}
	return w.uncertain, err
}

// named adds the topics' names to losses. If a topic is selected, it omits the others.
func (s *Snapshot) named(losses []Loss) []Loss {
	nameTopics(losses, s.metadata.Topics)
	return slices.DeleteFunc(losses, func(l Loss) bool { return s.topic != "" && l.Topic != s.topic })
}

// WriteArchive writes the run as an unencrypted full backup.
func (s *Snapshot) WriteArchive(w io.Writer, progress Progress) error {
	tree, err := s.metadata.tree()
	if err != nil {
		return err
	}
	m, out := &s.metadata.Manifest, archive.NewWriter(w)
	if err := out.Begin(m, tree); err != nil {
		return err
	}
	var buf []byte
	var done int64
	for t, topic := range m.Topics {
		for i := range topic.Partitions {
			for _, p := range slices.Backward(s.pieces[KeyOf(topic.ID, i)]) {
				buf = slices.Grow(buf[:0], p.Bytes)[:p.Bytes]
				if err := s.copyPiece(out, archive.Partition{Topic: int32(t), Index: int32(i)}, p, buf); err != nil {
					return named(p.pack.in(s.manifest.Series, packsFolder), err)
				}
				done += int64(p.Bytes)
				progress(done, float64(done)/float64(s.bytes))
			}
		}
	}
	return out.End(s.notes)
}

// raiseStarts applies the deletions that happened during the run, and describes them.
func (s *Snapshot) raiseStarts(m *archive.Manifest) (notes []string) {
	for _, t := range m.Topics {
		for i, r := range t.Partitions {
			if start := s.manifest.Partitions[KeyOf(t.ID, i)].Start; start > r.Start {
				t.Partitions[i].Start = start
				notes = append(notes, fmt.Sprintf("records of topic %s were deleted during this run, which therefore lacks them; an earlier run may have them", t.Name))
			}
		}
	}
	return slices.Compact(notes)
}

// copyPiece writes those batches of an extent that overlap its offsets. buf has the extent's size.
func (s *Snapshot) copyPiece(out *archive.Writer, to archive.Partition, p piece, buf []byte) error {
	pack, err := s.cache.open(p.pack)
	if err != nil {
		return err
	}
	if n, err := pack.ReadAt(buf, int64(p.Position)); n < len(buf) {
		return fmt.Errorf("%w: %.200q", ErrAltered, err.Error())
	}
	from, end := 0, 0 // of the batches to write
	scan := batch.Scan(buf)
	for scan.Next() {
		h := scan.Header()
		if h.BaseOffset >= p.End {
			continue
		}
		if end = scan.Position() + h.Size(); h.NextOffset() <= p.Start {
			from = end
		} else if end-from >= frameBytes {
			if err := out.Records(to, buf[from:end]); err != nil {
				return err
			}
			from = end
		}
	}
	if scan.Err() != nil || scan.Tail() != 0 {
		return fmt.Errorf("%w: it has an incomplete batch", ErrAltered)
	}
	if from == end {
		return nil
	}
	return out.Records(to, buf[from:end])
}

// Close releases the downloaded packs.
func (s *Snapshot) Close() { s.cache.close() }
