package keyindex

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// filePrefix begins the name of every run. A decimal number follows, which is never reused while
// the index is open. Kafka and older releases ignore such files.
const filePrefix = "key-index-"

// files creates, opens and removes the files of one index.
type files struct {
	fs    vfs.FS
	cache *vfs.Cache
	dir   string

	// mu protects next, and is held while a name is created or removed. So no name changes after
	// close, when the directory may be renamed and another partition may take its path.
	mu     sync.Mutex
	next   int
	closed atomic.Bool
}

func (f *files) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed.Store(true)
}

// list returns the entries of the partition's directory, and the paths of the runs among them.
func (f *files) list() (all []vfs.Info, runs []string, err error) {
	if all, err = f.fs.List(f.dir); err != nil {
		return nil, nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, info := range all {
		text, ok := strings.CutPrefix(info.Name, filePrefix)
		if number, err := strconv.Atoi(text); ok && err == nil && !info.IsDir {
			f.next = max(f.next, number+1)
			runs = append(runs, f.dir+"/"+info.Name)
		}
	}
	return all, runs, nil
}

func (f *files) create() (name string, file vfs.File, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed.Load() {
		return "", nil, seglog.ErrClosed
	}
	name = f.dir + "/" + filePrefix + strconv.Itoa(f.next)
	f.next++
	f.cache.Forget(f.fs, name)
	file, err = f.fs.Open(name, vfs.CreateNew)
	return name, file, err
}

func (f *files) remove(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.closed.Load() {
		f.unlink(name)
	}
}

func (f *files) unlink(name string) {
	_ = f.fs.Remove(name) // the next load removes what is left
	f.cache.Forget(f.fs, name)
}

// removeAll removes the files of an index that was turned off.
func (f *files) removeAll() {
	_, runs, _ := f.list() // the partition may be gone
	for _, name := range runs {
		f.unlink(name)
	}
}

// open returns a reader that uses the given buffer. The caller must release the handle.
func (f *files) open(r *run, buf []byte) (*pageReader, *vfs.Handle, error) {
	h, err := f.cache.Acquire(f.fs, r.name, vfs.ReadOnly)
	switch {
	case errors.Is(err, vfs.ErrNotExist):
		return nil, nil, fmt.Errorf("%w: %w", errCorrupt, err)
	case err != nil:
		return nil, nil, err
	}
	return &pageReader{file: h.Mapped(), seed: r.sum, buf: buf}, h, nil
}

// checkSpace refuses a file that would leave less than half of the space that appends leave unused.
// The log needs that space for checkpoints and transaction markers.
func (f *files) checkSpace(bytes int64) error {
	u, err := f.fs.Usage(f.dir)
	if err == nil && u.Free < uint64(bytes)+min(u.Total/256, 16<<20) {
		return fmt.Errorf("%w: the key index needs %d bytes, and %d are free", seglog.ErrFull, bytes, u.Free)
	}
	return err
}
