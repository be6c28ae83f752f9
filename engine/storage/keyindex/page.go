package keyindex

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// A run's file is a sequence of pages, each with a checksum. FORMAT.md has the layout.
const (
	pageBytes = 1024
	countAt   = pageBytes - 6 // the number of items in the page
	sumAt     = pageBytes - 4

	// streamPages is how many pages are read or written at a time when a whole run is processed.
	streamPages = 16
)

// errCorrupt means that a run's file cannot be used.
var errCorrupt = errors.New("the key index file is corrupt")

// pageSum is a page's checksum. It depends on the run and on the page's number, so that a valid
// page in the wrong place is detected too.
func pageSum(seed uint32, number int64, page []byte) uint32 {
	return batch.UpdateChecksum(seed+uint32(number), page[:sumAt])
}

// pageReader reads and verifies pages. It keeps as many as fit in its buffer.
type pageReader struct {
	file         vfs.File
	seed         uint32
	buf          []byte
	first, count int64 // the pages in buf
}

// page returns a page, which is valid until the next call. The reader reads ahead, but not beyond
// the page number end.
func (r *pageReader) page(number, end int64) ([]byte, error) {
	if number < r.first || number >= r.first+r.count {
		n := max(min(int64(len(r.buf))/pageBytes, end-number), 1)
		r.count = 0
		if got, err := r.file.ReadAt(r.buf[:n*pageBytes], number*pageBytes); int64(got) < n*pageBytes {
			if err == nil {
				err = io.ErrUnexpectedEOF
			}
			return nil, fmt.Errorf("%w: read page %d: %w", errCorrupt, number, err)
		}
		for i := range n {
			if p := r.buf[i*pageBytes:][:pageBytes]; binary.BigEndian.Uint32(p[sumAt:]) != pageSum(r.seed, number+i, p) {
				return nil, fmt.Errorf("%w: page %d has a wrong checksum", errCorrupt, number+i)
			}
		}
		r.first, r.count = number, n
	}
	return r.buf[(number-r.first)*pageBytes:][:pageBytes], nil
}

// item returns item i of a section whose pages are all full, except the last.
func (r *pageReader) item(s section, i int64) ([]byte, error) {
	p, err := r.page(s.first+i/s.perPage(), s.end)
	if err != nil {
		return nil, err
	}
	return p[i%s.perPage()*s.itemBytes:][:s.itemBytes], nil
}

// section is a range of pages that hold items of one size.
type section struct{ first, end, itemBytes int64 }

func (s section) perPage() int64 { return countAt / s.itemBytes }

// sectionOf returns the section for n items that begins at a page.
func sectionOf(first, n, itemBytes int64) section {
	s := section{first: first, itemBytes: itemBytes}
	s.end = first + (n+s.perPage()-1)/s.perPage()
	return s
}

// itemsOf returns the items of a page, back to back.
func (s section) itemsOf(page []byte) []byte {
	return page[:min(int64(binary.BigEndian.Uint16(page[countAt:])), s.perPage())*s.itemBytes]
}

// pageWriter writes the items of a section in order. It remembers the first error.
type pageWriter struct {
	section
	file   vfs.File
	seed   uint32
	buf    []byte
	number int64 // of the current page
	items  int64 // in the current page
	filled int64 // complete pages in buf
	err    error
}

func newPageWriter(file vfs.File, seed uint32, s section) *pageWriter {
	return &pageWriter{section: s, file: file, seed: seed, number: s.first, buf: make([]byte, min(max(s.end-s.first, 1), streamPages)*pageBytes)}
}

// next returns the zeroed bytes of the next item.
func (w *pageWriter) next() []byte {
	if (w.items+1)*w.itemBytes > countAt {
		w.endPage()
	}
	w.items++
	return w.buf[w.filled*pageBytes+(w.items-1)*w.itemBytes:][:w.itemBytes]
}

func (w *pageWriter) endPage() {
	p := w.buf[w.filled*pageBytes:][:pageBytes]
	binary.BigEndian.PutUint16(p[countAt:], uint16(w.items))
	binary.BigEndian.PutUint32(p[sumAt:], pageSum(w.seed, w.number, p))
	w.number, w.items, w.filled = w.number+1, 0, w.filled+1
	if w.filled*pageBytes == int64(len(w.buf)) {
		w.flush()
	}
}

func (w *pageWriter) flush() {
	if w.err == nil && w.filled > 0 {
		_, w.err = w.file.WriteAt(w.buf[:w.filled*pageBytes], (w.number-w.filled)*pageBytes)
	}
	clear(w.buf)
	w.filled = 0
}

// finish writes the last page with items, and empty pages up to the end of the section.
func (w *pageWriter) finish() error {
	for w.items > 0 || w.number < w.end {
		w.endPage()
	}
	w.flush()
	return w.err
}

// int48Max is the greatest offset or timestamp that a run stores. As a time, it is in the year 6429.
const int48Max = 1<<47 - 1

// put48 stores a signed value in 6 bytes. Values out of range are clamped.
func put48(b []byte, v int64) {
	v = min(max(v, -int48Max), int48Max)
	binary.BigEndian.PutUint16(b, uint16(v>>32))
	binary.BigEndian.PutUint32(b[2:], uint32(v))
}

func get48(b []byte) int64 {
	return int64(int16(binary.BigEndian.Uint16(b)))<<32 | int64(binary.BigEndian.Uint32(b[2:]))
}
