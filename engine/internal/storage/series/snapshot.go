package series

import (
	"cmp"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"filippo.io/age"

	"cairn/engine/broker/batch"
	"cairn/engine/internal/storage/archive"
	"cairn/engine/internal/storage/objects"
)

// frameBytes is the size from which a snapshot ends a frame of records.
const frameBytes = 1 << 20

// Snapshot is a run whose objects are verified and at hand. It is not safe for concurrent use.
type Snapshot struct {
	manifest *manifest
	topic    string
	cache    cache
	pieces   map[Key][]piece // in descending order
	bytes    int64           // of all pieces
}

type piece struct {
	pack Ref
	extent
}

// Fetch reads and verifies every object that a run needs, or that one of its topics needs. The error
// names those that are missing or altered. The caller must close the result.
func (r *Repository) Fetch(ctx context.Context, run Run, topic string, identities []age.Identity, progress Progress) (*Snapshot, error) {
	m, err := r.manifest(ctx, run.Series, run.Number)
	if err != nil {
		return nil, err
	}
	s := &Snapshot{manifest: m, topic: topic, cache: cache{series: m.Series, identities: identities}, pieces: map[Key][]piece{}}
	s.cache.directory, _ = r.Store.(*objects.Directory)
	if err := s.fetch(ctx, r, progress); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Snapshot) fetch(ctx context.Context, r *Repository, progress Progress) error {
	m, packs := s.manifest, map[Ref]bool{}
	w := r.newWalk(m.Series, func(key Key, pack Ref, e extent) {
		packs[pack], s.pieces[key], s.bytes = true, append(s.pieces[key], piece{pack, e}), s.bytes+int64(e.Bytes)
	})
	download := func(progress Progress) error {
		defer clear(packs)
		err := r.readPacks(ctx, m.Series, packs, &w.damage, progress, s.cache.add)
		return cmp.Or(err, w.damage.Err())
	}
	for _, pack := range m.Metadata {
		packs[pack] = true
	}
	if err := download(func(int64, float64) {}); err != nil {
		return err
	}
	metadata, _, err := s.metadata()
	if err != nil {
		return err
	}
	for _, t := range metadata.Topics {
		for i := range t.Partitions {
			key := KeyOf(t.ID, i)
			w.need(key, m.Partitions[key])
		}
	}
	if err := w.descend(ctx, 0); err != nil {
		return err
	}
	return download(progress)
}

// metadata returns the archive's manifest and the znodes. For a single topic it omits all else.
func (s *Snapshot) metadata() (*archive.Manifest, io.Reader, error) {
	plain, err := gzip.NewReader(&packsReader{cache: &s.cache, packs: s.manifest.Metadata})
	if err != nil {
		return nil, nil, err
	}
	in, err := archive.Open(plain, math.MaxInt32)
	if err != nil {
		return nil, nil, err
	}
	m := in.Manifest
	for _, t := range m.Topics {
		for i, r := range t.Partitions {
			if h, ok := s.manifest.Partitions[KeyOf(t.ID, i)]; !ok || h.End != r.End {
				return nil, nil, fmt.Errorf("%w: the manifest and the metadata disagree on partition %s-%d", archive.ErrDamaged, t.Name, i)
			}
		}
	}
	if s.topic == "" {
		return m, in.Tree(), nil
	}
	i := slices.IndexFunc(m.Topics, func(t archive.Topic) bool { return t.Name == s.topic })
	if i < 0 {
		return nil, nil, fmt.Errorf("the run has no topic %q; if the topic was deleted, choose an earlier run with --at or --run", s.topic)
	}
	m.Header.Znodes = 0
	return &archive.Manifest{Header: m.Header, Topics: m.Topics[i : i+1]}, strings.NewReader(""), nil
}

// WriteArchive writes the run as an unencrypted full backup.
func (s *Snapshot) WriteArchive(w io.Writer, progress Progress) error {
	m, tree, err := s.metadata()
	if err != nil {
		return err
	}
	notes := s.raiseStarts(m)
	out := archive.NewWriter(w)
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
	return out.End(notes)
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
