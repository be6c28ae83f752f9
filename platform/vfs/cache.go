package vfs

import (
	"container/list"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"

	"cairn/platform/descriptors"
)

// CacheConfig holds the limits of a Cache.
type CacheConfig struct {
	// FilesMax is the number of files kept open. Files in use (acquired and not released) are never
	// closed, so the limit is exceeded while more are in use; the excess files are closed on
	// release. A higher limit saves open(2) calls but uses more descriptors.
	FilesMax int
	// MappingsMax is the number of memory mappings kept, enforced in the same way as FilesMax. A
	// higher limit saves mmap(2) calls and page faults but uses more address space, which is scarce
	// on 32-bit systems.
	MappingsMax int
	// InUseMax is the maximum number of files in use at the same time, a safeguard below the
	// descriptor limit. Beyond it, Acquire fails with ErrCacheFull. 0 means 8 times FilesMax.
	InUseMax int
	// Elastic lets Acquire exceed InUseMax. The holders must then respect Handle.Pressure.
	Elastic bool
	// WindowBytesMax limits the memory that Handle.Mapped keeps mapped and locked, as does
	// RLIMIT_MEMLOCK. With 0, every read is a system call.
	WindowBytesMax int64
}

// ErrCacheFull is returned by Acquire when CacheConfig.InUseMax files are in use.
var ErrCacheFull = fmt.Errorf("too many files in use")

// Cache is an LRU cache of open files and memory mappings. Packages with very many files store only
// names and acquire a handle for each operation, so idle files cost nothing. All methods are safe
// for concurrent use. System calls run without the lock, so a slow device delays only the callers
// that need its files.
//
// A writer must keep its handle from its first unsynced write until Sync returns. The kernel
// reports a writeback error only to files that were open when it occurred; if the inode was not
// open, the error is lost.
//
// Names are used as keys without normalization. The FS must be comparable (a pointer or an empty
// struct, like every FS in this package).
type Cache struct {
	cfg     CacheConfig
	windows *windows

	// mu protects the maps, the lists and the entries' fields, unless noted otherwise. It is never
	// held during a system call.
	mu       sync.Mutex
	closed   bool
	entries  map[cacheKey]*cacheEntry
	idle     *list.List // list of *cacheEntry without handles, least recently used first
	idleMaps *list.List // list of *cacheMapping without handles, least recently used first
	open     int        // files that are open or being opened
	maps     int        // mappings that exist

	hits, opens, evictions, mapHits, mapOpens, mapEvictions atomic.Uint64
}

type cacheKey struct {
	fs   FS
	name string
}

// cacheEntry is one open file. It stays in Cache.entries until it is evicted or Forget is called.
// After that, the file stays open until its last handle is released.
type cacheEntry struct {
	key        cacheKey
	writable   bool
	ready      chan struct{} // closed once file and err have their final values
	file       File
	err        error
	descriptor descriptor
	rank       int // the number of files in use when this one was put in use
	handles    int
	detached   bool          // the entry is not in Cache.entries
	forgotten  atomic.Bool   // the entry has left Cache.entries; read without mu
	element    *list.Element // position in Cache.idle; nil if the entry has handles or is detached
	mapping    *cacheMapping // the newest and therefore longest mapping
}

// cacheMapping is one mapping of an entry's file.
type cacheMapping struct {
	Mapping
	entry    *cacheEntry
	handles  int
	detached bool          // no longer the entry's current mapping
	element  *list.Element // position in Cache.idleMaps; nil if the mapping has handles or is detached
}

// NewCache returns an empty cache. FilesMax and MappingsMax are raised to at least 1.
func NewCache(cfg CacheConfig) *Cache {
	cfg.FilesMax = max(cfg.FilesMax, 1)
	cfg.MappingsMax = max(cfg.MappingsMax, 1)
	if cfg.InUseMax <= 0 {
		cfg.InUseMax = 8 * cfg.FilesMax
	}
	return &Cache{cfg: cfg, windows: newWindows(cfg.WindowBytesMax), entries: map[cacheKey]*cacheEntry{}, idle: list.New(), idleMaps: list.New()}
}

// Handle is a reference to an open file in the Cache. It is not safe for concurrent use.
type Handle struct {
	c       *Cache
	entry   *cacheEntry // nil once released
	mapping *cacheMapping
}

// Acquire returns a handle to the named file, opening the file if it is not cached. Mode Create
// creates a missing file. CreateNew always goes to the file system, so an existing name yields
// ErrExist. The handle keeps referring to the same file even if the name is later unlinked or
// replaced. Acquire returns the errors of Open, ErrCacheFull, or fs.ErrClosed after Close.
func (c *Cache) Acquire(fsys FS, name string, mode Mode) (*Handle, error) {
	key := cacheKey{fs: fsys, name: name}
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil, &fs.PathError{Op: "acquire", Path: name, Err: fs.ErrClosed}
	}
	e := c.entries[key]
	if e == nil || mode == CreateNew || mode != ReadOnly && !e.writable {
		return c.openLocked(key, mode)
	}
	if e.handles == 0 && !c.hasCapacityLocked() {
		c.mu.Unlock()
		return nil, &fs.PathError{Op: "acquire", Path: name, Err: ErrCacheFull}
	}
	c.hits.Add(1)
	c.useLocked(e)
	c.mu.Unlock()
	<-e.ready
	if e.err == nil {
		return &Handle{c: c, entry: e}, nil
	}
	c.releaseEntry(e)
	c.mu.Lock()
	if mode != Create || c.closed {
		c.mu.Unlock()
		return nil, e.err
	}
	// Another goroutine's open of this file has failed, perhaps only because the file is missing
	// and that open did not use mode Create. Try again with Create.
	return c.openLocked(key, mode)
}

// hasCapacityLocked reports whether another file may be put in use.
func (c *Cache) hasCapacityLocked() bool {
	return c.cfg.Elastic || c.open-c.idle.Len() < c.cfg.InUseMax
}

// useLocked adds a handle to an entry.
func (c *Cache) useLocked(e *cacheEntry) {
	e.handles++
	if e.element != nil {
		c.idle.Remove(e.element)
		e.element, e.rank = nil, c.open-c.idle.Len()
	}
}

// openLocked opens a file and caches it under its key. If the key already has an entry (opened
// read-only, or for a deleted file), that entry is removed from the cache, and its file stays open
// until its handles are released. openLocked is called with mu held, and releases mu.
func (c *Cache) openLocked(key cacheKey, mode Mode) (*Handle, error) {
	if !c.hasCapacityLocked() {
		c.mu.Unlock()
		return nil, &fs.PathError{Op: "acquire", Path: key.name, Err: ErrCacheFull}
	}
	e := &cacheEntry{key: key, writable: mode != ReadOnly, ready: make(chan struct{}), handles: 1}
	var drop garbage
	if mode == CreateNew {
		// Keep the entry out of the map until the create succeeds, so that a failure does not
		// displace an existing entry.
		e.detached = true
	} else {
		c.detachLocked(c.entries[key], &drop)
		c.entries[key] = e
	}
	c.open++
	e.rank = c.open - c.idle.Len()
	c.trimLocked(&drop)
	c.mu.Unlock()
	drop.close()

	e.file, e.err = key.fs.Open(key.name, mode)
	e.file, e.descriptor = c.windows.wrap(e.file, &e.forgotten), descriptorOf(e.file)
	close(e.ready)
	if e.err != nil {
		c.releaseEntry(e)
		return nil, e.err
	}
	c.opens.Add(1)
	if mode == CreateNew {
		c.publish(e)
	}
	return &Handle{c: c, entry: e}, nil
}

// publish caches a newly created file under its key, replacing any existing entry.
func (c *Cache) publish(e *cacheEntry) {
	var drop garbage
	c.mu.Lock()
	if !c.closed {
		c.detachLocked(c.entries[e.key], &drop)
		c.entries[e.key], e.detached = e, false
	}
	c.mu.Unlock()
	drop.close()
}

// Forget drops the cached file of a name. Call it after the name is removed, renamed or replaced,
// so that the next Acquire reopens the name. Existing handles keep the old file until they are
// released.
func (c *Cache) Forget(fsys FS, name string) {
	var drop garbage
	c.mu.Lock()
	c.detachLocked(c.entries[cacheKey{fs: fsys, name: name}], &drop)
	c.mu.Unlock()
	drop.close()
}

// ForgetTree is like Forget, but applies to all names below a directory.
func (c *Cache) ForgetTree(fsys FS, dir string) {
	prefix := strings.TrimSuffix(dir, "/") + "/"
	c.forgetAll(func(key cacheKey) bool { return key.fs == fsys && strings.HasPrefix(key.name, prefix) })
}

// ForgetTrees is like ForgetTree, but handles several directories in one pass over the cache.
func (c *Cache) ForgetTrees(fsys FS, dirs []string) {
	gone := make(map[string]bool, len(dirs))
	for _, dir := range dirs {
		gone[strings.TrimSuffix(dir, "/")] = true
	}
	c.forgetAll(func(key cacheKey) bool {
		if key.fs != fsys {
			return false
		}
		for at := strings.LastIndexByte(key.name, '/'); at > 0; at = strings.LastIndexByte(key.name[:at], '/') {
			if gone[key.name[:at]] {
				return true
			}
		}
		return false
	})
}

func (c *Cache) forgetAll(which func(cacheKey) bool) {
	var drop garbage
	c.mu.Lock()
	for key, e := range c.entries {
		if which(key) {
			c.detachLocked(e, &drop)
		}
	}
	c.mu.Unlock()
	drop.close()
}

// Close closes all idle files; files in use are closed on release. Later calls of Acquire fail.
func (c *Cache) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.forgetAll(func(cacheKey) bool { return true })
}

// File returns the open file, which is valid until Release.
func (h *Handle) File() File { return h.entry.file }

// Mapping returns a mapping of at least length bytes, reusing the cached mapping if it is long
// enough and remapping the file otherwise. The mapping is valid until Release or the next call of
// Mapping on this handle. The caller must not close it.
func (h *Handle) Mapping(length int64) (Mapping, error) {
	c := h.c
	if h.mapping != nil && h.mapping.Len() >= length {
		return h.mapping, nil
	}
	c.mu.Lock()
	if m := h.entry.mapping; m != nil && m.Len() >= length {
		c.mapHits.Add(1)
		return c.takeLocked(h, m), nil
	}
	c.mu.Unlock()

	mapped, err := h.entry.file.Map(length)
	if err != nil {
		return nil, err
	}
	c.mapOpens.Add(1)
	c.mu.Lock()
	c.maps++
	m := &cacheMapping{Mapping: mapped, entry: h.entry, detached: true}
	if newest := h.entry.mapping; newest == nil || newest.Len() < length {
		var drop garbage
		c.detachMappingLocked(h.entry, &drop)
		h.entry.mapping, m.detached = m, false
		defer drop.close()
	}
	return c.takeLocked(h, m), nil
}

// takeLocked replaces the handle's mapping with m. It is called with mu held, and releases mu.
func (c *Cache) takeLocked(h *Handle, m *cacheMapping) Mapping {
	var drop garbage
	m.handles++
	if m.element != nil {
		c.idleMaps.Remove(m.element)
		m.element = nil
	}
	c.releaseMappingLocked(h, &drop)
	h.mapping = m
	c.trimLocked(&drop)
	c.mu.Unlock()
	drop.close()
	return m
}

// Close does nothing. The mapping may be shared, so only the cache unmaps it.
func (*cacheMapping) Close() error { return nil }

// Release returns the handle to the cache. Further calls do nothing.
func (h *Handle) Release() {
	if h.entry == nil {
		return
	}
	e := h.entry
	if h.mapping != nil {
		var drop garbage
		h.c.mu.Lock()
		h.c.releaseMappingLocked(h, &drop)
		h.c.mu.Unlock()
		drop.close()
	}
	h.entry = nil
	h.c.releaseEntry(e)
}

func (c *Cache) releaseMappingLocked(h *Handle, drop *garbage) {
	m := h.mapping
	if m == nil {
		return
	}
	h.mapping = nil
	m.handles--
	if m.handles > 0 {
		return
	}
	if m.detached {
		c.maps--
		drop.mappings = append(drop.mappings, m.Mapping)
		return
	}
	m.element = c.idleMaps.PushBack(m)
	c.trimLocked(drop)
}

func (c *Cache) releaseEntry(e *cacheEntry) {
	var drop garbage
	c.mu.Lock()
	e.handles--
	if e.err != nil || e.handles == 0 && e.descriptor.beyond(descriptors.Ordinary) {
		// After a failed open, the next Acquire must retry. An idle file must not keep a descriptor
		// of the reserve.
		c.detachLocked(e, &drop)
	}
	if e.handles == 0 {
		if e.detached {
			c.dropLocked(e, &drop)
		} else {
			e.element = c.idle.PushBack(e)
			c.trimLocked(&drop)
		}
	}
	c.mu.Unlock()
	drop.close()
}

// trimLocked evicts the least recently used mappings and files until the cache is within its
// limits.
func (c *Cache) trimLocked(drop *garbage) {
	for c.maps > c.cfg.MappingsMax && c.idleMaps.Len() > 0 {
		c.mapEvictions.Add(1)
		c.detachMappingLocked(c.idleMaps.Front().Value.(*cacheMapping).entry, drop)
	}
	for c.open > c.cfg.FilesMax && c.idle.Len() > 0 {
		c.evictions.Add(1)
		c.detachLocked(c.idle.Front().Value.(*cacheEntry), drop)
	}
}

// detachLocked removes an entry from the map, and drops it if it has no handles.
func (c *Cache) detachLocked(e *cacheEntry, drop *garbage) {
	if e == nil || e.detached {
		return
	}
	e.detached = true
	e.forgotten.Store(true)
	delete(c.entries, e.key)
	if e.element != nil {
		c.idle.Remove(e.element)
		e.element = nil
		c.dropLocked(e, drop)
	}
}

// dropLocked disposes of a detached entry that has no handles.
func (c *Cache) dropLocked(e *cacheEntry, drop *garbage) {
	c.open--
	c.detachMappingLocked(e, drop)
	if e.file != nil {
		drop.files = append(drop.files, e.file)
	}
}

// detachMappingLocked removes the entry's mapping, and disposes of it if it has no handles.
func (c *Cache) detachMappingLocked(e *cacheEntry, drop *garbage) {
	m := e.mapping
	if m == nil {
		return
	}
	e.mapping, m.detached = nil, true
	if m.element != nil {
		c.idleMaps.Remove(m.element)
		m.element = nil
		c.maps--
		drop.mappings = append(drop.mappings, m.Mapping)
	}
}

// garbage collects the files and mappings to close after mu is released.
type garbage struct {
	files    []File
	mappings []Mapping
}

// close closes the collected files and mappings. It ignores errors: durability comes from Sync, so
// a failed close loses nothing.
func (g *garbage) close() {
	for _, m := range g.mappings {
		_ = m.Close()
	}
	for _, f := range g.files {
		_ = f.Close()
	}
}

// CacheStats holds a Cache's gauges and cumulative counters, for metrics.
type CacheStats struct {
	FilesOpen, FilesInUse, Mappings         int
	Hits, Opens, Evictions                  uint64
	MappingHits, MappingOpens, MapEvictions uint64
}

// Stats returns the current statistics.
func (c *Cache) Stats() CacheStats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return CacheStats{
		FilesOpen: c.open, FilesInUse: c.open - c.idle.Len(), Mappings: c.maps,
		Hits: c.hits.Load(), Opens: c.opens.Load(), Evictions: c.evictions.Load(),
		MappingHits: c.mapHits.Load(), MappingOpens: c.mapOpens.Load(), MapEvictions: c.mapEvictions.Load(),
	}
}
