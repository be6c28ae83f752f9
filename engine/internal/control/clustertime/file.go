package clustertime

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"path"
	"slices"
	"sync"
	"time"

	"cairn/engine/internal/control/clustertime/agreement"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

// FileName is the file in the data directory that holds the saved time. Older releases ignore it.
// It has two lines:
//
//	agreement.Saved as JSON
//	the CRC-32 (IEEE) of the first line, as eight hexadecimal digits
//
// It is replaced atomically. Losing it, or finding an older copy, can only delay expiry.
const FileName = "cluster-time"

const (
	fileBytesMax = 16 << 10
	// savePause is the shortest time between two writes that no admin has caused.
	savePause = time.Minute
	// saveInterval is how often an unconfirmed time is saved, which bounds the running time that a
	// power cut forgets. A confirmed time is saved at saveIntervalConfirmed.
	saveInterval          = time.Hour
	saveIntervalConfirmed = 12 * time.Hour
)

type file struct {
	fs           vfs.FS
	name, logDir string
	log          *slog.Logger

	mu     sync.Mutex // orders the writes, and protects closed
	closed bool
}

func newFile(cfg Config, deps Deps) *file {
	return &file{fs: deps.FS, name: path.Join(cfg.Data, FileName), logDir: cfg.LogDir, log: deps.Log}
}

// load returns the saved state. Without one, the time since the raft log was last written becomes an
// unconfirmed step.
func (f *file) load(now clock.Now) agreement.Saved {
	b, err := vfs.ReadFile(f.fs, f.name, fileBytesMax)
	var saved agreement.Saved
	if err == nil {
		saved, err = decodeSaved(b)
	}
	written := f.lastWrite(f.logDir, 1)
	if err == nil {
		// The node has run long after the file was saved, so the file is an older copy, or an older
		// release has run. The time since then may be long, and is still no reason to doubt the clock.
		if saved.DoubtSince == 0 && written.UnixMilli()-saved.Time > agreement.DowntimeMax {
			saved.Dated = false
		}
		return saved
	}
	if !errors.Is(err, vfs.ErrNotExist) {
		f.log.Warn("cannot read the saved cluster time; the file will be rewritten", "file", f.name, "error", err)
	}
	if written.Unix() > 0 {
		return agreement.Saved{Time: written.UnixMilli()}
	}
	return agreement.Saved{Time: now.UnixMilli()}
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

func (f *file) write(saved agreement.Saved) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return
	}
	if err := vfs.WriteFile(f.fs, f.name, encodeSaved(saved)); err != nil {
		f.log.Info("cannot save the cluster time; after a restart, data may expire later", "error", err)
	}
}

// close writes last, unless it is nil, and prevents further writes.
func (f *file) close(last *agreement.Saved) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	if last != nil {
		_ = vfs.WriteFile(f.fs, f.name, encodeSaved(*last)) // the older file is safe
	}
}

func encodeSaved(saved agreement.Saved) []byte {
	b, _ := json.Marshal(saved) // cannot fail
	return fmt.Appendf(b, "\n%08x\n", crc32.ChecksumIEEE(b))
}

func decodeSaved(b []byte) (saved agreement.Saved, err error) {
	line, sum, _ := bytes.Cut(b, []byte("\n"))
	if string(sum) != fmt.Sprintf("%08x\n", crc32.ChecksumIEEE(line)) {
		return saved, errors.New("wrong checksum")
	}
	if err := json.Unmarshal(line, &saved); err != nil {
		return saved, err
	}
	if len(saved.Steps) > agreement.StepsMax || slices.ContainsFunc(saved.Steps, func(s clock.Step) bool { return s.By <= 0 }) {
		return saved, errors.New("invalid steps")
	}
	return saved, nil
}

// saver decides when the state is written: once after the start, after a change, and periodically.
type saver struct {
	last    agreement.Saved
	at      time.Duration // of the last write, or 0
	writing bool
	urgent  bool
}

func (s *saver) saveIfDue(o *owner, now clock.Now) {
	v := o.k.view.Load()
	if s.writing || v.Basis.Provisional {
		return
	}
	saved, passed := o.state.Saved(now.Mono.Milliseconds()), now.Mono-s.at
	interval := saveIntervalConfirmed
	switch {
	case s.at == 0 || s.urgent:
		interval = 0
	case s.changed(saved, passed):
		interval = savePause
	case v.Source != agreement.Majority && v.Source != agreement.NTP, saved.ProducerLag != s.last.ProducerLag:
		interval = saveInterval
	}
	if passed < interval {
		return
	}
	*s = saver{last: saved, at: now.Mono, writing: true}
	o.k.deps.Runtime.Spawn("save cluster time", func() { o.k.file.write(saved) }, func() {
		o.k.inbox.Post(func(clock.Now) { s.writing = false })
	})
}

// changed reports whether the state differs from the file by more than the time that has passed.
func (s *saver) changed(saved agreement.Saved, passed time.Duration) bool {
	return (clock.Millis(saved.Time-s.last.Time)-passed).Abs() > reportedSkew ||
		saved.Dated != s.last.Dated || saved.DoubtSince != s.last.DoubtSince || !slices.Equal(saved.Steps, s.last.Steps) ||
		saved.ProducerLag.By != s.last.ProducerLag.By || saved.SystemLag.By != s.last.SystemLag.By
}
