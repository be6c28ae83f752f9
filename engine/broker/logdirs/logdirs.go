// Package logdirs opens a broker's log directories, and tracks their state: failed, full, and how much
// space is used. It owns the syncers of their devices, and two timers. It does not write to the
// cluster metadata: package registration reports the state.
package logdirs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/diskspace"
	"cairn/engine/broker/replica"
	"cairn/engine/storage/seglog"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// Config configures a Set.
type Config struct {
	// ID is the broker id, and Data the node's data directory.
	ID     int32
	Data   string
	Limits limits.Storage
	// Adjust, if set, lets a simulation modify the configuration of each directory.
	Adjust func(*seglog.DirConfig)
}

// Deps holds the dependencies of a Set.
type Deps struct {
	Runtime  mailbox.Runtime
	FS       vfs.FS
	Observer *observe.Observer
	Random   io.Reader
	// Syncer flushes the device of the data directory.
	Syncer *syncer.Syncer
	// Running is canceled when the broker stops, which ends the timers.
	Running context.Context
	// Replicas visits this broker's open replicas.
	Replicas func(visit func(*replica.Replica))
	// OnFailed is called when a directory has failed, and must not block. OnSpace is called by a
	// timer when the free space may have changed.
	OnFailed, OnSpace func()
	// OnSweep, OnCorrupt and JournalAllowed are passed on in seglog.DirConfig.
	OnSweep        func()
	OnCorrupt      func(seglog.TopicPartition, *seglog.CorruptionError)
	JournalAllowed func() bool
}

// Set is the log directories of one broker. After Open, it is safe for concurrent use.
type Set struct {
	// UsedTenths is the disk usage of the logs, from 0 to 10, as reported to the cluster.
	UsedTenths atomic.Int32
	capacity   steadyCapacity

	cfg         Config
	deps        Deps
	dirs        []logDir
	syncers     map[uint64]*syncer.Syncer // by device
	fullChecks  atomic.Uint32             // calls of fullSoon; only the latest repeats
	interrupted atomic.Pointer[error]     // see Interrupted
}

// logDir is one of the node's log directories.
type logDir struct {
	path string
	dir  *seglog.Dir // nil if the directory could not be opened; see err
	err  error
}

// New returns a Set without directories. It is separate from Open, which may already call back.
func New(cfg Config, deps Deps) *Set { return &Set{cfg: cfg, deps: deps} }

// Open opens the log directories. If one of several cannot be opened, it is skipped and its
// partitions are offline on this node. A directory that is locked by another process or belongs to
// another broker is a configuration error, and fails the startup.
//
// Open passes everything that it opens to onClose, even if it fails. The caller must close these
// in reverse order.
func (set *Set) Open(paths []string, onClose func(name string, f func() error)) error {
	files := seglog.NewFileCache(set.cfg.Limits, set.deps.Observer.Metrics)
	onClose("log file cache", func() error { files.Close(); return nil })
	devices := make([]uint64, len(paths))
	for i, p := range paths {
		devices[i] = diskspace.DeviceOf(set.deps.FS, p)
	}
	for i, p := range paths {
		share := 0
		for _, d := range devices {
			if d == devices[i] {
				share++
			}
		}
		cfg := seglog.DirConfig{
			Path: p, NodeID: set.cfg.ID, Limits: set.cfg.Limits, BudgetFraction: seglog.BudgetFraction / float64(share),
			OnFailed: func(err error) { set.dirFailed(p, err) }, OnSweep: set.deps.OnSweep, OnFull: set.fullSoon,
			OnCorrupt:      set.deps.OnCorrupt,
			JournalAllowed: set.deps.JournalAllowed,
		}
		if adjust := set.cfg.Adjust; adjust != nil {
			adjust(&cfg)
		}
		dir, err := seglog.OpenDir(cfg, seglog.Deps{FS: set.deps.FS, Files: files, Syncer: set.syncerOf(devices[i], p, onClose), Runtime: set.deps.Runtime, Random: set.deps.Random, Observer: set.deps.Observer})
		if err != nil && (len(paths) == 1 || errors.Is(err, vfs.ErrLocked) || errors.Is(err, seglog.ErrForeign)) {
			return err
		}
		if err != nil {
			set.deps.Observer.Log.Error("log directory cannot be opened: its partitions are offline on this node until it restarts", "directory", p, "error", err)
			set.dirs = append(set.dirs, logDir{p, nil, err})
			continue
		}
		onClose("log directory "+p, dir.Close)
		for _, other := range set.Opened() {
			if other.ID() == dir.ID() {
				return fmt.Errorf("log directories %s and %s have the same directory.id: one is a copy of the other; remove the copy", other.Path(), p)
			}
		}
		set.dirs = append(set.dirs, logDir{p, dir, nil})
	}
	if len(set.Opened()) == 0 {
		return fmt.Errorf("none of the log directories %s can be opened; first error: %w", strings.Join(paths, ", "), set.dirs[0].err)
	}
	return nil
}

// syncerOf returns the syncer that schedules the fsyncs of a storage device, and creates it if
// needed. The device of the data directory uses Deps.Syncer.
func (set *Set) syncerOf(device uint64, dir string, onClose func(string, func() error)) *syncer.Syncer {
	if set.syncers == nil {
		set.syncers = map[uint64]*syncer.Syncer{diskspace.DeviceOf(set.deps.FS, set.cfg.Data): set.deps.Syncer}
	}
	s := set.syncers[device]
	if s == nil {
		s = syncer.New(set.deps.Runtime, syncer.Config{Name: dir, Observer: set.deps.Observer})
		onClose("syncer of "+dir, func() error { s.Close(); return nil })
		set.syncers[device] = s
	}
	return s
}

// FlushTime returns the recent flush latency of a device that holds logs, or 0 if it is unknown.
func (set *Set) FlushTime(device uint64) time.Duration {
	if s := set.syncers[device]; s != nil {
		return s.FlushTime()
	}
	return 0
}

// Opened returns the log directories that could be opened.
func (set *Set) Opened() (dirs []*seglog.Dir) {
	for _, d := range set.dirs {
		if d.dir != nil {
			dirs = append(dirs, d.dir)
		}
	}
	return dirs
}

// Paths returns the paths of the log directories.
func (set *Set) Paths() (paths []string) {
	for _, d := range set.dirs {
		paths = append(paths, d.path)
	}
	return paths
}
