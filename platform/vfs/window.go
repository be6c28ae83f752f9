package vfs

import (
	"os"
	"slices"
	"sync"
	"sync/atomic"
)

// windowBytes is the size and the alignment of a window. It is small, because a partition's readers
// share only the last few pages of its log.
var windowBytes = int64(max(16<<10, os.Getpagesize()))

// window is a mapping of one aligned part of a file.
//
// Only pages that are locked in memory (mlock) are read. A page fault that waited for the disk would
// keep its Go processor, and the next garbage collection would then stop all goroutines until the
// disk responds. A wait in mlock is an ordinary system call, which a Watch also measures.
type window struct {
	file   *windowedFile
	index  int64 // position in the file, in windows
	pages  *pages
	locked int64       // bytes from the start of the window that may be read
	used   atomic.Bool // read since the eviction last passed it
}

// windows is the bounded set of the windows of one Cache.
type windows struct {
	capacity int

	// mapping is held while a window is added or extended. Other readers do not wait for it.
	mapping sync.Mutex

	// mu protects the fields below, window.locked, and the windows of each file. It is held for
	// reading during a copy from a window, and never during a system call.
	mu    sync.RWMutex
	queue []*window // the first is the next candidate for eviction

	hits, misses atomic.Uint64
}

// newWindows returns a set of at most the given size, and within the limit on locked memory.
func newWindows(bytesMax int64) *windows {
	return &windows{capacity: int(lockable(bytesMax) / windowBytes)}
}

// read fills p from the file's windows. If that is impossible, it returns the first missing window.
func (s *windows) read(f *windowedFile, p []byte, position int64) (missing int64, exists, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for len(p) > 0 {
		index, at := position/windowBytes, position%windowBytes
		w, n := f.windows[index], min(int64(len(p)), windowBytes-at)
		// Beyond the end of the file, the last page has zeros, and further pages fault.
		if w == nil || at+n > w.locked || position+n > f.size.Load() ||
			guard(w.pages.name, w.pages.b, func(b []byte) { copy(p, b[at:at+n]) }) != nil {
			return index, w != nil, false
		}
		if !w.used.Load() {
			w.used.Store(true)
		}
		p, position = p[n:], position+n
	}
	return 0, true, true
}

// add maps a window, or extends it to the file's current size. After a failure, reads use pread.
func (s *windows) add(f *windowedFile, index int64) {
	if !s.mapping.TryLock() {
		return
	}
	defer s.mapping.Unlock()
	s.mu.RLock()
	w, drops, suspended := f.windows[index], f.drops, f.suspended > 0
	s.mu.RUnlock()
	if suspended || w == nil && !s.makeSpace() {
		return
	}
	if w == nil {
		w = &window{file: f, index: index}
	}
	size, locked := w.lock()
	s.mu.Lock()
	if locked > 0 && drops == f.drops {
		if f.windows == nil {
			f.windows = map[int64]*window{}
		}
		if f.windows[index] == nil {
			f.windows[index], s.queue = w, append(s.queue, w)
		}
		w.locked = locked
		w.used.Store(true)
		f.grown(size)
	}
	kept := f.windows[index] == w
	s.mu.Unlock()
	if !kept && w.pages != nil {
		_ = w.pages.Close()
	}
}

// lock maps the window if necessary, and locks the pages that the file has in it. It returns the size
// of the file and the locked length, which is 0 after an error.
func (w *window) lock() (size, locked int64) {
	file, pending := unwatch(w.file)
	defer pending.End()
	size, err := file.Size()
	length := min(size-w.index*windowBytes, windowBytes)
	if err != nil || length <= 0 {
		return 0, 0
	}
	if w.pages == nil {
		if w.pages, err = w.file.os.mapAt(w.index*windowBytes, windowBytes); err != nil {
			return 0, 0
		}
	}
	if w.pages.Read(func(b []byte) { err = lockInMemory(b[:length]) }) != nil || err != nil {
		return 0, 0
	}
	page := int64(os.Getpagesize())
	return size, (length + page - 1) / page * page
}

// candidatesMax is the number of windows that one attempt at an eviction examines.
const candidatesMax = 2

// makeSpace evicts a window if the set is full (the CLOCK algorithm). It fails if the candidates are
// still in use, so that more hot data than the set can hold does not cause constant remapping.
func (s *windows) makeSpace() bool {
	s.mu.Lock()
	for range candidatesMax {
		if len(s.queue) < s.capacity {
			break
		}
		w := s.queue[0]
		if s.queue = slices.Delete(s.queue, 0, 1); w.used.Swap(false) {
			s.queue = append(s.queue, w)
			continue
		}
		delete(w.file.windows, w.index)
		s.mu.Unlock()
		_ = w.pages.Close()
		return true
	}
	defer s.mu.Unlock()
	return len(s.queue) < s.capacity
}

// suspend unmaps the file's windows, and prevents new ones until resume is called.
func (s *windows) suspend(f *windowedFile) {
	s.mu.Lock()
	dropped := f.windows
	f.windows = nil
	f.drops++
	f.suspended++
	if len(dropped) > 0 {
		s.queue = slices.DeleteFunc(s.queue, func(w *window) bool { return w.file == f })
	}
	s.mu.Unlock()
	for _, w := range dropped {
		_ = w.pages.Close()
	}
}

func (s *windows) resume(f *windowedFile) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.size.Store(0)
	f.suspended--
}

// WindowStats describes the windows of a Cache, for metrics.
type WindowStats struct {
	// Bytes is the size of all windows, and BytesMax its limit.
	Bytes, BytesMax int64
	// Hits counts the reads of Handle.Mapped that windows have served, and Misses the others.
	Hits, Misses uint64
}

// WindowStats returns the current statistics of the windows.
func (c *Cache) WindowStats() WindowStats {
	s := c.windows
	s.mu.RLock()
	defer s.mu.RUnlock()
	return WindowStats{int64(len(s.queue)) * windowBytes, int64(s.capacity) * windowBytes, s.hits.Load(), s.misses.Load()}
}
