package governor

import (
	"encoding/json"
	"errors"
	"log/slog"
	"path"
	"sync"

	"cairn/platform/host"
	"cairn/platform/vfs"
)

const (
	markerName     = "tasks.running"
	markerBytesMax = 4 << 10
)

// marker is the JSON content of a file that exists while the node has tasks. A node that finds it has
// not stopped in order. If the boot is the same and the kernel's counter has grown, the cause was a
// lack of memory. The file is only a hint: a missing or corrupt one means an ordinary start.
type marker struct {
	Counters host.OOMKills `json:"counters"`
	// Kills and Last are those of the queue.
	Kills int    `json:"kills,omitempty"`
	Last  string `json:"last,omitempty"`
}

// markerFile writes in the background, so that a stalled disk cannot stop the samples.
type markerFile struct {
	fs      vfs.FS
	path    string
	log     *slog.Logger
	writers sync.WaitGroup

	mu             sync.Mutex // protects the fields below; nothing is called while it is held
	wanted         marker     // the zero value stands for no file
	stale, writing bool
}

// open returns the marker that the last process has left.
func (f *markerFile) open(cfg Config) (left marker, found bool) {
	f.fs, f.path, f.log = cfg.FS, path.Join(cfg.Dir, markerName), cfg.Log
	data, err := vfs.ReadFile(f.fs, f.path, markerBytesMax)
	if f.stale = err == nil; json.Unmarshal(data, &left) != nil || left.Kills < 0 {
		left = marker{}
	}
	return left, f.stale
}

func (f *markerFile) set(m marker) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.wanted, f.stale = m, f.stale || m != f.wanted; f.stale && !f.writing {
		f.writing = true
		f.writers.Go(f.write)
	}
}

func (f *markerFile) close() {
	f.set(marker{})
	f.writers.Wait()
}

func (f *markerFile) write() {
	for m, due := f.next(); due; m, due = f.next() {
		var err error
		if m == (marker{}) {
			err = f.fs.Remove(f.path)
		} else {
			data, _ := json.Marshal(m) // it has only numbers and strings
			err = vfs.WriteFile(f.fs, f.path, data)
		}
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			f.log.Warn("cannot update the file by which the next start recognizes an out-of-memory kill", "error", err)
		}
	}
}

func (f *markerFile) next() (marker, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writing, f.stale = f.stale, false
	return f.wanted, f.writing
}
