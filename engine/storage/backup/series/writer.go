package series

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/objects"
)

// WriterConfig describes where and how a run is stored.
type WriterConfig struct {
	Store      objects.Store
	Recipients Recipients
	// SigningKey, unless empty, authenticates the manifest and through it every other object. It has
	// the form that SplitSigningKeys reads.
	SigningKey string
	// Save makes the state durable. It must fail if another writer has taken over the series.
	Save func(*State) error
	// Stored, if not nil, is told the size of each stored object.
	Stored func(bytes int)
	// Behind becomes Run.Behind. The caller gives such partitions the offsets of their positions,
	// and does not open them.
	Behind int
	// Omitted becomes Run.Omitted.
	Omitted int
	// PackBytes is the size of a pack, or 0 for the default.
	PackBytes int
	// MergeIndexes is the number of indexes between merges, or 0 for the default.
	MergeIndexes int
}

// Writer writes one run. Call Begin; then for each partition Rewind and Open, followed by Append and
// Advance; and then Commit. After an error, discard the Writer and its State, and continue from the
// saved one.
type Writer struct {
	ctx      context.Context
	cfg      WriterConfig
	state    *State
	manifest manifest
	packer   packer
	links    map[Key]link // since the last checkpoint
	layouts  []layout     // of the packs since then, up to the last one with seals
	merges   map[Key]bool // nil unless a merge is due
	streamer batch.Streamer

	key  Key   // of the open partition
	next int64 // the offset after its last appended batch
}

// NewWriter returns a Writer that takes over the state.
func NewWriter(ctx context.Context, cfg WriterConfig, state *State) *Writer {
	w := &Writer{ctx: ctx, cfg: cfg, state: state, links: map[Key]link{}}
	w.packer = packer{recipients: cfg.Recipients, bytesMax: cmp.Or(cfg.PackBytes, packBytes), onStored: w.seal, put: func(data []byte) (Ref, error) {
		return w.putHashed(packsFolder, data)
	}}
	if state.Positions == nil {
		state.Positions = map[Key]Position{}
	}
	return w
}

// Begin stores everything but the records, and forgets the partitions that no longer exist.
func (w *Writer) Begin(m *archive.Manifest, tree io.Reader, treeBytes int64) error {
	w.manifest = manifest{Partitions: map[Key]head{}, Run: Run{
		Series: w.state.Series, Number: w.state.Next, Time: m.Header.Time.UTC(), ClusterID: m.Header.ClusterID, Topics: len(m.Topics), Signed: w.cfg.SigningKey != "",
		Behind: w.cfg.Behind, Omitted: w.cfg.Omitted,
	}}
	for _, t := range m.Topics {
		for i, r := range t.Partitions {
			w.manifest.Partitions[KeyOf(t.ID, i)] = head{Range: r}
		}
	}
	maps.DeleteFunc(w.state.Positions, func(key Key, _ Position) bool {
		_, exists := w.manifest.Partitions[key]
		return !exists
	})
	if err := w.putMetadata(m, tree, treeBytes); err != nil {
		return err
	}
	return w.planMerges()
}

// Position returns how far a partition is stored, and whether the series knows the partition.
func (w *Writer) Position(key Key) (Position, bool) {
	p, known := w.state.Positions[key]
	return p, known
}

// Open continues a partition at a position. A position without an index begins a new copy.
func (w *Writer) Open(key Key, p Position) {
	if p.Index == "" && p.Copy == 0 && !w.mayHaveBegunCopy(key) {
		p.Copy = w.state.Next
	}
	if p.Compacted {
		p.Mark = noMark
	}
	w.key, w.next, w.state.Positions[key] = key, p.Offset, p
	if p.Offset < w.manifest.Partitions[key].End { // even without records, it must replace the overlap
		w.links[key] = link{From: p.Offset, Previous: p.Index}
	}
}

// mayHaveBegunCopy reports whether an earlier attempt at this run may have stored the start of a copy.
// A further copy would share its number, so it gets none.
func (w *Writer) mayHaveBegunCopy(key Key) bool {
	old, known := w.state.Positions[key]
	if old.Copy != 0 {
		return old.Copy == w.state.Next && old.Index != ""
	}
	return known && (old.Index == "" || old.Index.run() == w.state.Next)
}

// Append stores complete, committed batches of the open partition. They are borrowed until it returns.
func (w *Writer) Append(batches []byte) error {
	if _, err := w.packer.Write(batches); err != nil {
		return err
	}
	p := w.state.Positions[w.key]
	l, linked := w.links[w.key]
	if !linked {
		l = link{From: w.next, Previous: p.Index}
	}
	position := w.packer.size - len(batches)
	for scan := batch.Scan(batches); scan.Next(); {
		next := extent{Range: archive.Range{Start: w.next, End: scan.Header().NextOffset()}, Pack: len(w.packer.stored), Position: position + scan.Position(), Bytes: len(scan.Bytes())}
		l.add(next, timesOf(&w.streamer, scan.Bytes()))
		w.next = next.End
	}
	p.Bytes += int64(len(batches))
	w.links[w.key], w.state.Positions[w.key] = l, p
	return nil
}

// add appends the extent of one batch, or extends the last extent by it.
func (l *link) add(next extent, at batch.Times) {
	if n := len(l.Extents); n > 0 && l.Extents[n-1].Pack == next.Pack {
		last := &l.Extents[n-1]
		if both := last.Times.with(at); both.isNarrow() || max(last.Bytes, next.Bytes) < extentBytesMin {
			last.End, last.Bytes, last.Times = next.End, last.Bytes+next.Bytes, both
			return
		}
	}
	next.Times = next.Times.with(at)
	l.Extents = append(l.Extents, next)
}

// seal gives seals to the extents of a stored pack.
func (w *Writer) seal(number int, pack []byte, of layout) {
	if of.Plaintext < sealedBytesMin || len(w.links) == 0 {
		return
	}
	w.layouts = append(append(w.layouts, make([]layout, number-len(w.layouts))...), of)
	for _, l := range w.links {
		for i := len(l.Extents) - 1; i >= 0 && l.Extents[i].Pack == number; i-- {
			of.seal(&l.Extents[i], pack)
		}
	}
}

// Advance sets Start, Offset and Epoch of the open partition's position.
func (w *Writer) Advance(start, offset int64, epoch int32) {
	p := w.state.Positions[w.key]
	p.Trimmed = p.Trimmed || start > p.Start // the leader may have begun to trim during the run
	p.Start, p.Offset, p.Epoch = start, offset, epoch
	w.state.Positions[w.key] = p
}

// Cut ends the current pack, so that it can be pruned independently of the records that follow.
func (w *Writer) Cut() error { return w.packer.cut() }

// Unsaved returns the number of stored packs that an interruption would waste.
func (w *Writer) Unsaved() int { return len(w.packer.stored) }

// Checkpoint saves the progress, from which a later attempt continues.
func (w *Writer) Checkpoint() error {
	if err := w.putIndex(); err != nil {
		return err
	}
	return w.cfg.Save(w.state)
}

// Commit completes the run. The caller should then save the state once more.
func (w *Writer) Commit() (Run, error) {
	if err := w.putIndex(); err != nil {
		return Run{}, err
	}
	m, s := &w.manifest, w.state
	for key, h := range m.Partitions {
		p := s.Positions[key]
		h.Start, h.Index, h.Copy = min(max(h.Start, p.Start), h.End), p.Index, p.Copy
		m.Partitions[key] = h
	}
	if w.merges != nil {
		s.setMarks()
	}
	// Use up the number first, so that no manifest is ever replaced.
	m.Bytes, s.Bytes, s.Next = s.Bytes, 0, s.Next+1
	if err := w.cfg.Save(s); err != nil {
		return Run{}, err
	}
	data, err := encodeManifest(m, SplitSigningKeys(w.cfg.SigningKey)...)
	if err != nil {
		return Run{}, err
	}
	s.Newest = manifestName(m.Series, m.Number)
	return m.Run, w.put(s.Newest, data)
}

func (w *Writer) putIndex() error {
	packs, err := w.packer.finish()
	if err == nil {
		err = w.state.checkNewest(w.ctx, w.cfg.Store) // a disk may have been swapped during the run
	}
	if err != nil || len(w.links) == 0 {
		return err
	}
	for key, l := range w.links {
		p := w.state.Positions[key]
		if l.Copy = p.Copy; l.final() != p.Offset {
			l.Final = &p.Offset
		}
		w.links[key] = l
	}
	data, err := encodeSigned(index{Packs: packs, Links: w.links, Layouts: w.layouts}, SplitSigningKeys(w.cfg.SigningKey)...)
	if err != nil {
		return err
	}
	ref, err := w.putHashed(indexesFolder, data)
	if err != nil {
		return err
	}
	for key := range w.links {
		p := w.state.Positions[key]
		p.Index, p.Links = ref, p.Links+1
		w.state.Positions[key] = p
	}
	clear(w.links)
	w.layouts = nil
	w.state.Indexes++
	w.state.Newest = ref.in(w.state.Series, indexesFolder)
	return nil
}

func (w *Writer) putHashed(folder string, data []byte) (Ref, error) {
	ref := refOf(w.state.Next, data)
	w.state.Bytes += int64(len(data))
	return ref, w.put(ref.in(w.state.Series, folder), data)
}

func (w *Writer) put(name string, data []byte) error {
	if err := w.cfg.Store.Put(w.ctx, name, data); err != nil {
		return fmt.Errorf("write to the target: %w", err)
	}
	if w.cfg.Stored != nil {
		w.cfg.Stored(len(data))
	}
	return nil
}
