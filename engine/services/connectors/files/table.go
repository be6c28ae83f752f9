package files

import (
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"cairn/engine/services/connect/task"
)

// The keys of a task's state. Each file has its own, so that a write does not grow with the number of
// idle files. Values are JSON.
const (
	nextIDKey    = "next"
	filePrefix   = "file/"
	familyPrefix = "log/"
)

// path is a file's path. It is stored quoted, because JSON would alter one that is not UTF-8.
type path string

// MarshalText implements encoding.TextMarshaler.
func (p path) MarshalText() ([]byte, error) {
	quoted := strconv.Quote(string(p))
	return []byte(quoted[1 : len(quoted)-1]), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *path) UnmarshalText(text []byte) error {
	s, err := strconv.Unquote(`"` + string(text) + `"`)
	*p = path(s)
	return err
}

// file is a file that is being followed.
type file struct {
	ID int64 `json:"id"` // never reused
	// Origin is the path of the log that the file belongs to. Name is the path that its records carry,
	// and Path is where it was last seen.
	Origin path `json:"origin"`
	Name   path `json:"name"`
	Path   path `json:"path"`
	// Target is the family's Target while the file was current.
	Target path `json:"target,omitempty"`
	inode
	// progress covers only acknowledged records.
	progress
	Trail trail `json:"trail,omitempty"`
	// Size is the file's size at its last check. Blocks means that it grew to that by whole blocks.
	Size   int64 `json:"size,omitempty"`
	Blocks bool  `json:"blocks,omitempty"`
	// Complete means that the file is compressed, and has been read up to Size. Trailer then
	// recognizes it without decompression.
	Complete bool   `json:"complete,omitempty"`
	Trailer  uint64 `json:"trailer,omitempty"`

	content   *content    // nil until the file is found, and after its content has changed
	info      os.FileInfo // as of the last check of the content
	changedAt time.Duration
	checkedAt time.Duration // of the last comparison of the content
	matched   bool          // the patterns select its present path
	unlinked  bool          // it is open, but has no name that a scan finds
	misses    int           // scans in a row that have found neither the file nor a copy
	// drained means that no complete entry is left until the file changes. leftover is the size of the
	// incomplete one.
	drained  bool
	leftover int
	inLine   bool // the incomplete entry ends in the middle of a line
	padding  padding
	wasEmpty bool  // so it may still turn out to be a copy
	failure  error // of the latest read
}

// rotated reports whether the file is no longer the one that its log writes to.
func (f *file) rotated() bool { return f.unlinked || f.Name == f.Origin && f.Path != f.Origin }

// current reports whether the file has the name of its log.
func (f *file) current() bool { return !f.unlinked && f.Path == f.Origin }

func (f *file) close() {
	if f.content != nil {
		f.content.close()
	}
	f.content, f.info, f.unlinked, f.padding, f.failure = nil, nil, false, padding{}, nil
}

// table is the files and families that a task follows.
type table struct {
	nextID   int64 // 0 before the first scan
	files    map[int64]*file
	families map[string]*family
	// unsaved maps the keys that have changed to their values, or to nil.
	unsaved map[string]any
	// restructured means that more than progress is unsaved.
	restructured bool
}

// loadTable forgets the logs that the patterns no longer select.
func loadTable(state task.State, p patterns) (*table, error) {
	t := &table{files: map[int64]*file{}, families: map[string]*family{}, unsaved: map[string]any{}}
	for _, key := range state.Keys() {
		f, log := &file{}, &family{}
		var err error
		switch {
		case key == nextIDKey:
			err = json.Unmarshal(state.Get(key), &t.nextID)
		case strings.HasPrefix(key, filePrefix):
			if err = json.Unmarshal(state.Get(key), f); p.match(string(f.Origin)) {
				t.files[f.ID] = f
			} else {
				t.set(key, nil)
			}
		case strings.HasPrefix(key, familyPrefix):
			if err = json.Unmarshal(state.Get(key), log); p.match(string(log.Origin)) {
				t.families[string(log.Origin)] = log
			} else {
				t.set(key, nil)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("read the saved position %s: %w", key, err)
		}
	}
	return t, nil
}

func (f *file) key() string   { return filePrefix + strconv.FormatInt(f.ID, 10) }
func (f *family) key() string { return familyPrefix + strconv.FormatInt(f.ID, 10) }

func (t *table) set(key string, value any) { t.unsaved[key], t.restructured = value, true }

func (t *table) newID() int64 {
	t.nextID++
	t.set(nextIDKey, t.nextID)
	return t.nextID
}

// changes returns the unsaved keys with their encoded values, and counts them as saved.
func (t *table) changes() map[string][]byte {
	put := map[string][]byte{}
	for key, value := range t.unsaved {
		if put[key] = nil; value != nil {
			put[key], _ = json.Marshal(value) // these types always encode
		}
	}
	clear(t.unsaved)
	t.restructured = false
	return put
}

// mark is a file's progress after one read.
type mark struct {
	ID int64 `json:"id"`
	progress
}

// position is the writer's position: the reads of one write, in order. Earlier writes are in the files'
// own keys, which are saved together with the next position.
type position []mark

func (p position) encode() []byte {
	encoded, _ := json.Marshal(p) // this type always encodes
	return encoded
}

// advance records that everything up to a position is acknowledged.
func (t *table) advance(p position) {
	for _, m := range p {
		if f := t.files[m.ID]; f != nil && m.Offset > f.Offset {
			f.Trail = f.Trail.add(f.progress)
			f.progress, t.unsaved[f.key()] = m.progress, f
		}
	}
}
