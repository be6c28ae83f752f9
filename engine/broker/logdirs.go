package broker

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/internal/diskspace"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/seglog"
	"cairn/engine/broker/settings"
	"cairn/engine/broker/topics"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// logDir is one of the node's log directories.
type logDir struct {
	path string
	dir  *seglog.Dir // nil if the directory could not be opened; see err
	err  error
}

// TopicsDir is the default log directory, relative to the data directory.
const TopicsDir = "topics"

// logDirPaths returns the log directories from log.dirs, or else log.dir, or else the default.
func (b *Broker) logDirPaths() ([]string, error) {
	paths, err := settings.LogDirsOf(b.cfg.Asked.Settings)
	if paths == nil && err == nil {
		paths = []string{path.Join(b.cfg.Data, TopicsDir)}
	}
	return paths, err
}

// openDirs opens the log directories. If one of several cannot be opened, it is skipped and its
// partitions are offline on this node. A directory that is locked by another process or belongs to
// another broker is a configuration error, and fails the startup.
func (b *Broker) openDirs() error {
	paths, err := b.logDirPaths()
	if err != nil {
		return err
	}
	files := vfs.NewCache(vfs.CacheConfig{FilesMax: b.cfg.Limits.Storage.OpenFilesMax, MappingsMax: 1, Elastic: true})
	b.onClose("log file cache", func() error { files.Close(); return nil })
	devices := make([]uint64, len(paths))
	for i, p := range paths {
		devices[i] = diskspace.DeviceOf(b.deps.FS, p)
	}
	for i, p := range paths {
		share := 0
		for _, d := range devices {
			if d == devices[i] {
				share++
			}
		}
		cfg := seglog.DirConfig{
			Path: p, NodeID: b.cfg.ID, Limits: b.cfg.Limits.Storage, BudgetFraction: seglog.BudgetFraction / float64(share),
			OnFailed: func(err error) { b.dirFailed(p, err) }, OnSweep: b.sweepDue, OnFull: b.fullSoon,
			OnCorrupt:      func(tp seglog.TopicPartition, cause *seglog.CorruptionError) { b.topics.Corrupt(tp, cause) },
			JournalAllowed: b.deps.updateKept,
		}
		if adjust := b.cfg.Adjust.Dirs; adjust != nil {
			adjust(&cfg)
		}
		dir, err := seglog.OpenDir(cfg, seglog.Deps{FS: b.deps.FS, Files: files, Syncer: b.syncerOf(devices[i], p), Runtime: b.deps.Runtime, Random: b.deps.Random, Observer: b.deps.Observer})
		if err != nil && (len(paths) == 1 || errors.Is(err, vfs.ErrLocked) || errors.Is(err, seglog.ErrForeign)) {
			return err
		}
		if err != nil {
			b.deps.Observer.Log.Error("log directory cannot be opened: its partitions are offline on this node until it restarts", "directory", p, "error", err)
			b.dirs = append(b.dirs, logDir{p, nil, err})
			continue
		}
		b.onClose("log directory "+p, dir.Close)
		for _, other := range b.opened() {
			if other.ID() == dir.ID() {
				return fmt.Errorf("log directories %s and %s have the same directory.id: one is a copy of the other; remove the copy", other.Path(), p)
			}
		}
		b.dirs = append(b.dirs, logDir{p, dir, nil})
	}
	if len(b.opened()) == 0 {
		return fmt.Errorf("none of the log directories %s can be opened; first error: %w", strings.Join(paths, ", "), b.dirs[0].err)
	}
	return nil
}

// updateKept reports whether the running version can no longer be rolled back automatically.
func (d *Deps) updateKept() bool {
	select {
	case <-d.UpdateKept:
		return true
	default:
		return d.UpdateKept == nil
	}
}

// features returns the features that the broker registers.
func (d *Deps) features() map[string][2]int16 {
	features := catalog.Features()
	if !d.updateKept() {
		features[catalog.Trial] = [2]int16{}
	}
	return features
}

// syncerOf returns the syncer that schedules the fsyncs of a storage device, and creates it if
// needed. The device of the data directory uses Deps.Syncer.
func (b *Broker) syncerOf(device uint64, dir string) *syncer.Syncer {
	if b.syncers == nil {
		b.syncers = map[uint64]*syncer.Syncer{diskspace.DeviceOf(b.deps.FS, b.cfg.Data): b.deps.Syncer}
	}
	s := b.syncers[device]
	if s == nil {
		s = syncer.New(b.deps.Runtime, syncer.Config{Name: dir, Observer: b.deps.Observer})
		b.onClose("syncer of "+dir, func() error { s.Close(); return nil })
		b.syncers[device] = s
	}
	return s
}

// FlushTime returns the recent flush latency of a device that holds logs, or 0 if it is unknown.
func (b *Broker) FlushTime(device uint64) time.Duration {
	if s := b.syncers[device]; s != nil {
		return s.FlushTime()
	}
	return 0
}

// Care returns the switches that throttle the broker's background work under resource pressure.
func (b *Broker) Care() *topics.Care { return &b.care }

// opened returns the log directories that could be opened.
func (b *Broker) opened() (dirs []*seglog.Dir) {
	for _, d := range b.dirs {
		if d.dir != nil {
			dirs = append(dirs, d.dir)
		}
	}
	return dirs
}

// cleanStop reports whether the previous run shut down cleanly and all log directories are
// available.
func (b *Broker) cleanStop() bool {
	return !slices.ContainsFunc(b.dirs, func(d logDir) bool { return d.dir == nil || !d.dir.WasClean() })
}

// dirFailed logs the failure of a log directory and reports it to the controller, which elects
// other leaders. Requests for the directory's partitions fail, but the node keeps running.
func (b *Broker) dirFailed(dir string, err error) {
	if vfs.Recoverable(b.deps.FS, err) {
		b.interrupted.Store(&err)
	}
	b.deps.Observer.Log.Error("log directory failed: its partitions are offline on this node until it restarts", "directory", dir, "error", err)
	b.updateRegistrationAsync()
}

// Interrupted returns the error of a log directory that a shortage has taken offline, if a restart of
// the node brings it back. b may be nil.
func Interrupted(b *Broker) error {
	if b == nil || b.interrupted.Load() == nil || !vfs.Recoverable(b.deps.FS, *b.interrupted.Load()) {
		return nil
	}
	return *b.interrupted.Load()
}

// shortageOf returns catalog.Broker.Shortage.
func shortageOf(b *Broker) string {
	lacks := vfs.Lacked(Interrupted(b))
	for _, d := range b.dirs {
		lacks = cmp.Or(lacks, vfs.Lacked(d.err))
	}
	return cmp.Or(string(lacks), b.topics.Shortage())
}

// logDirs lists the log directories that this broker reports to the controller. It omits the
// directories that could not be opened, because their ids are unknown.
func (b *Broker) logDirs() (list []catalog.LogDir) {
	for _, d := range b.opened() {
		list = append(list, catalog.LogDir{ID: catalog.UUID(d.ID()), Path: d.Path(), Failed: d.Failed() != nil, Full: d.Full(), Incomplete: d.Journal.Loss().Pending()})
	}
	return list
}

// LogDirFailed reports whether a log directory has failed since the broker opened it. Its partitions
// stay offline until the broker restarts.
func (b *Broker) LogDirFailed() bool {
	return slices.ContainsFunc(b.opened(), func(d *seglog.Dir) bool { return d.Failed() != nil })
}

// partitionsOffline implements topics.Deps.Offline. It publishes this broker's offline partitions
// in the broker's znode, so that the controller elects other leaders for them.
func (b *Broker) partitionsOffline(list map[catalog.UUID][]int32) {
	b.offline.Store(&list)
	b.updateRegistrationAsync()
}

func (b *Broker) offlineNow() map[catalog.UUID][]int32 {
	if list := b.offline.Load(); list != nil {
		return *list
	}
	return nil
}

// outdated reports whether r, a broker's entry in the cluster metadata, belongs to this run of this
// broker and needs an update. It does if a log directory has failed, filled up or regained space,
// if the loss of a journal's commits is settled, or if the offline partitions or the disk usage have
// changed.
func (b *Broker) outdated(r *catalog.Broker) bool {
	return r != nil && r.Incarnation == b.incarnation && (!maps.Equal(r.Features, b.deps.features()) || r.Shortage != shortageOf(b) || r.UsedTenths != int(b.usedTenths.Load()) || !maps.EqualFunc(r.Offline, b.offlineNow(), slices.Equal[[]int32]) || slices.ContainsFunc(b.dirs, func(d logDir) bool {
		if d.dir == nil {
			return false
		}
		id, full, incomplete := catalog.UUID(d.dir.ID()), d.dir.Full(), d.dir.Journal.Loss().Pending()
		return d.dir.Failed() != nil && r.HasDirectory(id) || slices.ContainsFunc(r.LogDirs, func(l catalog.LogDir) bool {
			return l.ID == id && (l.Full != full || l.Incomplete != incomplete)
		})
	}))
}

const (
	// spaceInterval is how often the node measures the disk usage of its log directories.
	spaceInterval = time.Minute
	// spaceHysteresis is how far the disk usage must differ from the last reported value, in tenths
	// of the capacity, before a new value is reported. It prevents flapping.
	spaceHysteresis = 0.8
)

// measureSpace measures the disk usage of the log directories, and stores it in usedTenths.
func (b *Broker) measureSpace() {
	var logs, available float64
	for _, dir := range b.opened() {
		if u, err := dir.Usage(); err == nil {
			logs += float64(u.Logs)
			available += min(float64(u.Free), max(float64(u.Budget-u.Logs), 0))
		}
	}
	used := 10.0
	if available > 0 {
		used = 10 * logs / (logs + available)
	}
	if math.Abs(used-float64(b.usedTenths.Load())) > spaceHysteresis {
		b.usedTenths.Store(int32(math.Round(used)))
	}
}

// fullTime is the delay before the cluster is told that a log directory is full or has free space
// again. Deleting segments may free space in the meantime.
const fullTime = 2 * time.Second

// fullSoon is called when a log directory fills up or has free space again. It reports the state to
// the cluster after the delay fullTime. If the directory is still full then, other brokers take
// over its partitions and stop waiting for its replicas.
//
// It repeats while a directory is full, since a follower then makes no append that would notice
// free space.
func (b *Broker) fullSoon() {
	turn := b.fullChecks.Add(1)
	time.AfterFunc(fullTime, func() {
		if b.running.Err() != nil {
			return
		}
		if turn == b.fullChecks.Load() && slices.ContainsFunc(b.opened(), (*seglog.Dir).Full) {
			b.fullSoon()
		}
		b.updateRegistration(b.catalog.Current())
	})
}

// watchSpace periodically reports changes in disk usage until the broker stops. The controller uses
// the reports to place new replicas on brokers with free space.
func (b *Broker) watchSpace() {
	time.AfterFunc(spaceInterval, func() {
		if b.running.Err() != nil {
			return
		}
		for _, d := range b.dirs {
			if vfs.Recoverable(b.deps.FS, d.err) && diskspace.Writable(b.deps.FS, d.path, b.cfg.Limits.Storage) {
				b.interrupted.Store(&d.err)
			}
		}
		b.measureSpace()
		b.updateRegistration(b.catalog.Current())
		b.watchSpace()
	})
}

// updateRegistrationAsync runs updateRegistration on another goroutine, because the caller may be
// an event loop that must not block, or may hold the replicated tree's lock.
func (b *Broker) updateRegistrationAsync() {
	b.deps.Runtime.Spawn("update broker registration", func() { b.updateRegistration(b.catalog.Current()) }, func() {})
}

// updateRegistration rewrites this broker's znode if the disk state in it is outdated (KIP-858).
func (b *Broker) updateRegistration(s *catalog.Snapshot) {
	r := s.Broker(b.cfg.ID)
	if !b.outdated(r) || b.stopping.Load() || !b.updating.CompareAndSwap(false, true) {
		return
	}
	changed := *r
	changed.LogDirs, changed.UsedTenths, changed.Offline = b.logDirs(), int(b.usedTenths.Load()), b.offlineNow()
	changed.Features, changed.Shortage = b.deps.features(), shortageOf(b)
	znode := changed.Registration()
	_, version, ok := b.deps.Tree.Read(znode.Path)
	if !ok {
		b.updating.Store(false) // the broker has no znode now; register will write the current state
		return
	}
	b.deps.Tree.Multi([]catalog.Op{{Kind: catalog.OpSet, Path: znode.Path, Data: znode.Data, Version: version}}, func(results []catalog.OpResult, err error) {
		b.updating.Store(false)
		if len(results) == 1 && err == nil {
			err = results[0].Err
		}
		if errors.Is(err, catalog.ErrClosed) {
			return
		}
		if err == nil {
			diskspace.LogChanges(b.deps.Observer.Log, r.LogDirs, changed.LogDirs)
			if b.outdated(b.catalog.Current().Broker(b.cfg.ID)) { // the state changed again during the write
				b.updateRegistrationAsync()
			}
			return
		}
		b.deps.Observer.Log.Warn("cannot report the state of this node's log directories to the cluster; will retry", "error", err)
		time.AfterFunc(registerRetryInterval, func() { b.updateRegistration(b.catalog.Current()) })
	})
}

// local describes this broker's log directories to the Kafka server.
type local struct{ b *Broker }

// Describe implements kafkaserver.LogDirs.
func (l local) Describe() []kafkaserver.LogDir {
	out := make([]kafkaserver.LogDir, len(l.b.dirs))
	of := map[*seglog.Dir]*kafkaserver.LogDir{}
	for i, d := range l.b.dirs {
		out[i] = kafkaserver.LogDir{Path: d.path, Err: d.err, TotalBytes: -1, FreeBytes: -1}
		if d.dir == nil {
			continue
		}
		of[d.dir] = &out[i]
		out[i].Err = d.dir.Failed()
		if u, err := d.dir.Usage(); err == nil {
			out[i].TotalBytes, out[i].FreeBytes = int64(u.Total), int64(u.Free)
		} else {
			out[i].Err = errors.Join(out[i].Err, err)
		}
	}
	l.b.topics.All(func(r *replica.Replica) {
		v, tp := r.View(), r.TopicPartition()
		if d := of[v.Log.Dir()]; d != nil {
			d.Replicas = append(d.Replicas, kafkaserver.LogDirReplica{
				Topic: tp.Topic, Partition: tp.Partition, Bytes: v.Log.Size(), Lag: max(v.HighWatermark-v.End, 0),
			})
		}
	})
	return out
}
