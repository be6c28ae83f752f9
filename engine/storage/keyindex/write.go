package keyindex

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// runWriter writes the sections of a run. For each key in order, call addPosting for its records
// and then addHead.
type runWriter struct {
	postings, filter, heads *pageWriter
	blocks, buckets         int64
	block                   []byte // the filter's current block
	blocksBegun             int64
	first, count            int64 // the postings of the current key
}

func (w *runWriter) addPosting(p posting) {
	b := w.postings.next()
	put48(b, p.offset)
	put48(b[6:], p.timeMs)
	w.count++
}

func (w *runWriter) addHead(key Key, last head) {
	for block := key.bucket(w.blocks); w.blocksBegun <= block; w.blocksBegun++ {
		w.block = w.filter.next()
	}
	for i := range blockBytes / 8 {
		words := w.block[8*i:]
		binary.LittleEndian.PutUint64(words, binary.LittleEndian.Uint64(words)|filterBits(key, i))
	}
	for page := w.heads.first + key.bucket(w.buckets); w.heads.number < page; {
		w.heads.endPage()
	}
	(&storedHead{key, last, w.first, w.count}).put(w.heads.next())
	w.first, w.count = w.first+w.count, 0
}

// writeRun creates the file of a run, whose contents fill writes. h must be complete except for the
// number of pages. A durable file is complete on disk before its header is written.
func (x *Index) writeRun(h header, durable bool, fill func(*runWriter) error) (*run, error) {
	if h.to > int48Max {
		return nil, fmt.Errorf("offset %d is too large for the key index", h.to)
	}
	h.pages = h.headSection().first + h.buckets()
	if err := x.files.checkSpace(h.pages * pageBytes); err != nil {
		return nil, err
	}
	name, file, err := x.files.create()
	if err != nil {
		return nil, err
	}
	if err := errors.Join(writeSections(file, &h, durable, fill), file.Close()); err != nil {
		x.files.remove(name)
		return nil, fmt.Errorf("write %s: %w", name, err)
	}
	x.pool.written.Add(int(min(h.pages*pageBytes, math.MaxInt32)))
	return newRun(name, h), nil
}

func writeSections(file vfs.File, h *header, durable bool, fill func(*runWriter) error) error {
	seed := h.seed()
	w := &runWriter{
		postings: newPageWriter(file, seed, h.postingSection()), filter: newPageWriter(file, seed, h.filterSection()),
		heads: newPageWriter(file, seed, h.headSection()), blocks: h.blocks(), buckets: h.buckets(),
	}
	if err := fill(w); err != nil {
		return err
	}
	if err := errors.Join(w.postings.finish(), w.filter.finish(), w.heads.finish()); err != nil {
		return err
	}
	h.pages = w.heads.number
	if durable {
		if err := file.Sync(); err != nil {
			return err
		}
	}
	page := h.encode(make([]byte, 0, pageBytes))[:pageBytes]
	binary.BigEndian.PutUint32(page[sumAt:], pageSum(0, 0, page))
	if _, err := file.WriteAt(page, 0); err != nil || !durable {
		return err
	}
	return file.Sync()
}

// writeTable writes a table, which must not change meanwhile, as a run.
func (x *Index) writeTable(t *table, log seglog.View, durable bool) (*run, error) {
	a, err := x.anchorAt(log, t.to)
	if err != nil {
		return nil, err
	}
	h := header{topic: x.topic, from: t.from, to: t.to, anchor: a, logBytes: t.logBytes, keys: int64(t.keys), postings: int64(len(t.entries))}
	return x.writeRun(h, durable, func(w *runWriter) error {
		var history []posting
		for _, i := range t.sorted() {
			history = t.history(history[:0], i)
			for _, p := range history {
				w.addPosting(p)
			}
			last := &t.entries[i]
			w.addHead(last.key, head{last.id, last.offset})
		}
		return nil
	})
}

// flush replaces the oldest table, which is frozen, with a run. The file is not synced: most runs
// of this size are soon merged, and one that a crash has torn is quickly built again.
func (x *Index) flush(t *table, log Log) {
	r, err := x.writeTable(t, log.View, false)
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case len(x.tables) == 0 || x.tables[0] != t: // discarded meanwhile
		if err == nil {
			x.garbage = append(x.garbage, r.name)
		}
	case err == nil:
		x.dropTables(0, 1)
		x.runs, x.failure, x.mergeDue = append(x.runs[:len(x.runs):len(x.runs)], r), nil, true
	case !x.isStale(err, log):
		x.discardFrom(t.from) // the memory is needed by other partitions
		x.fail(err)
	}
}
