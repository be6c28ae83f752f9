package clustertime

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"path"
	"sync"
	"time"

	"cairn/engine/control/clustertime/agreement"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

// The files in the data directory. Each begins with two lines:
//
//	a JSON object
//	the CRC-32 (IEEE) of the first line, as eight hexadecimal digits
const (
	// FileName holds a stored, and is replaced atomically.
	FileName = "cluster-time"
	// ProgressName holds a progress. It is overwritten in place and never flushed, so it adds no
	// flush to the node's other writes. If it is torn or lost, data expires later.
	ProgressName = "running-time"
)

const fileBytesMax = 32 << 10

// stored also has the fields of release 5dc0186c, so that each version can read the other's file.
type stored struct {
	agreement.Saved
	// Dated means that the time derives from a plausible clock.
	Dated bool `json:"dated"`
	// Steps are the forward steps. That release forgets those from clock.Always at a confirmation.
	Steps []clock.Step `json:"steps,omitempty"`
	// DoubtSince is the time since which that release has ignored a clock, or 0.
	DoubtSince int64 `json:"doubt_since,omitempty"`
}

// progress is the running time since FileName was saved with the given time, in milliseconds.
type progress struct {
	Saved   int64 `json:"saved"`
	Running int64 `json:"running"`
	// Version is that of the saved history. It shows if FileName is missing or outdated.
	Version uint64 `json:"version"`
}

type file struct {
	fs          vfs.FS
	dir, logDir string
	log         *slog.Logger
	plausible   func(time.Time) bool
	built       time.Time

	mu     sync.Mutex // orders the writes, and protects closed
	closed bool
}

func newFile(cfg Config, deps Deps) *file {
	return &file{fs: deps.FS, dir: cfg.Data, logDir: cfg.LogDir, log: deps.Log, plausible: deps.Plausible, built: cfg.Built}
}

// SavedByOlderRelease reports whether a release before b0ad1b00 was the last to save the time in a
// data directory.
func SavedByOlderRelease(fs vfs.FS, data string) bool {
	var s stored
	err := (&file{fs: fs, dir: data}).decode(FileName, &s)
	return err == nil && s.History.Trust == 0
}

// load returns the saved state. Without one, the time since the raft log was last written is downtime.
func (f *file) load(now clock.Now) agreement.Saved {
	var p progress
	if f.decode(ProgressName, &p) != nil {
		p = progress{}
	}
	saved, err := f.read(p)
	if err == nil {
		return saved
	}
	written := f.lastWrite(f.logDir, 1)
	s := stored{Dated: true}
	s.Time = f.usable(cmp.Or(written, now.Wall).UnixMilli())
	if !errors.Is(err, vfs.ErrNotExist) || p.Version > 0 {
		f.log.Warn("cannot read the saved cluster time; unless another node has it, all data gets its full retention time again", "file", path.Join(f.dir, FileName), "error", err)
		s.Steps = []clock.Step{{From: 0, End: s.Time, By: s.Time}}
	} else if written.IsZero() {
		return s.Saved // a new node
	}
	return s.migrate()
}

func (f *file) read(p progress) (agreement.Saved, error) {
	var s stored
	if err := f.decode(FileName, &s); err != nil {
		return s.Saved, err
	}
	if s.History.Trust == 0 {
		s.Time = f.usable(s.Time)
		s.Saved = s.migrate()
		s.History.Version = 2 // outranks the history that a new node begins
	} else if s.History.Version < p.Version {
		return s.Saved, errors.New("the file is an older copy")
	}
	if !s.History.Valid() {
		return s.Saved, errors.New("invalid steps")
	}
	if p.Saved == s.Time {
		return s.After(p.Running), nil
	}
	return s.Saved, nil
}

// usable replaces a time that is implausibly late, because it would expire the producers' timestamps.
func (f *file) usable(ms int64) int64 {
	if f.plausible(time.UnixMilli(ms)) {
		return ms
	}
	return min(ms, f.built.UnixMilli())
}

// migrate converts the fields of an older release. They do not tell whether the clock has been
// corrected since, so the downtime of the upgrade never counts.
func (s stored) migrate() agreement.Saved {
	h := agreement.History{Trust: agreement.Unconfirmed, Since: cmp.Or(s.DoubtSince, s.Time)}
	if !s.Dated || s.DoubtSince != 0 {
		h.Trust = agreement.Guessed
	}
	for i, step := range s.Steps {
		h.Steps = append(h.Steps, agreement.Step{Step: step})
		if step.From == clock.Always {
			h.Steps[i].Before = agreement.Unconfirmed
		}
	}
	s.History = h
	return s.Saved
}

// lastWrite returns the latest modification time of the files in dir and in depth levels below it.
func (f *file) lastWrite(dir string, depth int) (latest time.Time) {
	entries, _ := f.fs.List(dir) // a new node has no such directory
	for _, e := range entries {
		var at time.Time
		if name := path.Join(dir, e.Name); !e.IsDir {
			at, _ = vfs.Modified(f.fs, name) // the zero time after an error
		} else if depth > 0 {
			at = f.lastWrite(name, depth-1)
		}
		if at.After(latest) {
			latest = at
		}
	}
	return latest
}

// unlessClosed runs a write, unless close has been called.
func (f *file) unlessClosed(write func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil
	}
	return write()
}

// close writes last, unless it is nil, and prevents further writes.
func (f *file) close(last *agreement.Saved) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	if last != nil {
		_ = f.write(*last) // with the older file, some running time becomes downtime
	}
}

func (f *file) write(saved agreement.Saved) error {
	s := stored{Saved: saved, Dated: f.plausible(time.UnixMilli(saved.Time))}
	for _, step := range saved.History.Steps {
		if step.Before <= agreement.Guessed {
			step.From = max(step.From, 0)
		}
		if step.By > 0 {
			s.Steps = append(s.Steps, step.Step)
		}
	}
	if err := vfs.WriteFile(f.fs, path.Join(f.dir, FileName), encode(s)); err != nil {
		return err
	}
	return f.writeProgress(saved, 0)
}

func (f *file) writeProgress(since agreement.Saved, running time.Duration) error {
	out, err := f.fs.Open(path.Join(f.dir, ProgressName), vfs.Create)
	if err != nil {
		return err
	}
	_, err = out.WriteAt(encode(progress{since.Time, running.Milliseconds(), since.History.Version}), 0)
	return errors.Join(err, out.Close())
}

func encode(value any) []byte {
	b, _ := json.Marshal(value) // cannot fail
	return fmt.Appendf(b, "\n%08x\n", crc32.ChecksumIEEE(b))
}

func (f *file) decode(name string, value any) error {
	b, err := vfs.ReadFile(f.fs, path.Join(f.dir, name), fileBytesMax)
	if err != nil {
		return err
	}
	line, rest, _ := bytes.Cut(b, []byte("\n"))
	if !bytes.HasPrefix(rest, fmt.Appendf(nil, "%08x\n", crc32.ChecksumIEEE(line))) {
		return errors.New("wrong checksum")
	}
	return json.Unmarshal(line, value)
}
