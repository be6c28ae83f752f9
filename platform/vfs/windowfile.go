package vfs

import "sync/atomic"

// A window is mapped or extended once the system calls that it would have saved have cost about as
// much as that does. So data that is read only once is never mapped. BenchmarkRead has the costs.
const (
	missesToMap    = 16
	missesToExtend = 4
)

// windowedFile is an operating system's file in a Cache with windows. It keeps them consistent with
// the file's length.
type windowedFile struct {
	File
	Descriptor
	os  *osFile
	set *windows

	size atomic.Int64 // a lower bound of the file's length
	// forgotten is set once the file may be opened again, and then be truncated without notice.
	forgotten *atomic.Bool
	// misses is a hash table of a window's index<<8 | its recent misses. Races only lose a count.
	misses [16]atomic.Int64

	// set.mu protects these fields.
	windows   map[int64]*window
	drops     int // calls of windows.suspend
	suspended int // those without a call of windows.resume
}

// wrap returns f with windows, if it can have any.
func (s *windows) wrap(f File, forgotten *atomic.Bool) File {
	inner := f
	if tracked, ok := f.(*trackedDescriptor); ok {
		inner = tracked.file
	}
	file, ok := withoutRetries(inner).(*osFile)
	if !ok || s.capacity <= 0 {
		return f
	}
	return &windowedFile{File: f, Descriptor: f.(Descriptor), os: file, set: s, forgotten: forgotten}
}

// windowedOf returns the windowedFile behind a result of Handle.File or Handle.Mapped, or nil.
func windowedOf(f any) *windowedFile {
	if mapped, ok := f.(mappedFile); ok {
		return mapped.windowedFile
	}
	windowed, _ := f.(*windowedFile)
	return windowed
}

func (f *windowedFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	if n > 0 {
		f.grown(off + int64(n))
	}
	return n, err
}

func (f *windowedFile) grown(size int64) {
	for known := f.size.Load(); known < size && !f.size.CompareAndSwap(known, size); {
		known = f.size.Load()
	}
}

func (f *windowedFile) Truncate(size int64) error {
	f.set.suspend(f)
	defer f.set.resume(f)
	return f.File.Truncate(size)
}

func (f *windowedFile) Close() error {
	f.set.suspend(f)
	return f.File.Close()
}

// Mapped is like File, but its ReadAt copies frequently read parts of the file from memory mappings,
// without a system call. Results and errors are those of File, provided that the file is truncated
// only through the Cache, and not during a write. If another process truncates it, the rest of its
// last page can read as zeros.
func (h *Handle) Mapped() File {
	if f, ok := h.entry.file.(*windowedFile); ok {
		return mappedFile{f}
	}
	return h.entry.file
}

type mappedFile struct{ *windowedFile }

func (f mappedFile) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 || f.forgotten.Load() {
		return f.File.ReadAt(p, off)
	}
	missing, exists, ok := f.set.read(f.windowedFile, p, off)
	if ok {
		f.set.hits.Add(1)
		return len(p), nil
	}
	f.set.misses.Add(1)
	n, err := f.File.ReadAt(p, off)
	if err == nil && int64(n) <= windowBytes && f.missed(missing, exists) {
		f.set.add(f.windowedFile, missing)
	}
	return n, err
}

// missed counts a read that a window could have served, and reports whether to map or extend it.
func (f *windowedFile) missed(index int64, exists bool) bool {
	slot := &f.misses[index%int64(len(f.misses))]
	count := int64(1)
	if before := slot.Load(); before>>8 == index {
		count += before & 0xff
	}
	if count >= missesToMap || exists && count >= missesToExtend {
		count = 0
	}
	slot.Store(index<<8 | count)
	return count == 0
}
