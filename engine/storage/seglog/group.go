package seglog

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"

	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

const (
	// groupLogsMin is the number of logs from which a recovery or a checkpoint syncs the file system.
	groupLogsMin = 5
	// bytesPerFlush is roughly what slow flash writes in the time of one fdatasync. A sync of the file
	// system may write that much unrelated data for each flush that it saves.
	bytesPerFlush = 64 << 10
	// groupDirtyBytesMax bounds that data while the node serves. Even as scattered pages, it takes a card
	// less time than a disk may stall.
	groupDirtyBytesMax = 16 << 20
	// startDirtyBytesMax is the bound at a start, where it includes the metadata of all replayed logs.
	startDirtyBytesMax = 128 << 20
	// writeAheadBytes is how far a group starts its writes ahead of the log for which it waits.
	writeAheadBytes = 4 << 20
)

// flushGroup makes many logs of a directory durable with one sync of their file system. Each use has
// a fallback that syncs file by file, for file systems without a vfs.Volume and for machines with much
// other unwritten data. It is safe for concurrent use.
type flushGroup struct {
	d      *Dir
	volume *vfs.Volume // may be nil
	split  atomic.Bool // a log is outside the volume

	// The syncs are numbered. A write is durable if completed exceeds a value that begun had after it.
	begun, completed atomic.Int64

	mu sync.Mutex // protects untouched; a leaf lock
	// untouched holds the logs whose files have not changed since syncFound.
	untouched map[TopicPartition]bool
}

// Group implements syncer.Member.
func (j *flushJob) Group() syncer.Group { return &j.l.dir.group }

// FlushAll implements syncer.Group. It runs for one round at a time, so no other caller waits for the
// flush locks of several logs.
//
//  1. If there is too much for one sync, it writes the segments back, in steps that show the disk's
//     progress. If too much remains, the logs are flushed one by one.
//  2. It takes what each log has to flush.
//  3. It syncs the file system, and gives that one result to all logs.
func (g *flushGroup) FlushAll(jobs []syncer.Job) []error {
	logs, allowed := make([]*Log, len(jobs)), int64(0)
	for i, job := range jobs {
		l := job.(*flushJob).l
		l.mu.Lock()
		// The next round's logs may have as many bytes again.
		logs[i], allowed = l, min(allowed+2*l.unflushed+bytesPerFlush, groupDirtyBytesMax)
		l.mu.Unlock()
	}
	if !g.ready(allowed) {
		writeBackAll(logs)
		if g.d.Failed() != nil || !g.ready(allowed) {
			return nil
		}
	}
	flushes, results := make([]pendingFlush, len(logs)), make([]error, len(logs))
	for i, l := range logs {
		flushes[i], results[i] = l.job.begin()
	}
	err := g.sync()
	for i, l := range logs {
		if results[i] == nil {
			results[i] = l.job.end(&flushes[i], err)
		}
	}
	return results
}

// writeBackAll writes the active segments to the device. An error fails the directory.
func writeBackAll(logs []*Log) {
	start := func(f vfs.File) error { vfs.StartWriteBack(f); return nil }
	wait := func(f vfs.File) error { return vfs.WriteBack(f, 0, 0) }
	started, ahead := make([]int64, 0, len(logs)), int64(0)
	for i, l := range logs {
		for len(started) < len(logs) && ahead < writeAheadBytes {
			bytes := logs[len(started)].job.withDirtySegment(start)
			started, ahead = append(started, bytes), ahead+bytes
		}
		l.job.withDirtySegment(wait)
		ahead -= started[i]
	}
}

// withDirtySegment applies a step of writeback to the newest unsynced segment, if there is one. It
// returns the log's unflushed bytes.
func (j *flushJob) withDirtySegment(step func(vfs.File) error) int64 {
	l := j.l
	l.journal.writing.Lock()
	defer l.journal.writing.Unlock()
	l.mu.Lock()
	if len(l.dirty) == 0 {
		l.mu.Unlock()
		return 0
	}
	files, bytes := l.dirty[len(l.dirty)-1].files, l.unflushed
	l.mu.Unlock()
	h, err := files.open(suffixLog)
	if err != nil {
		return 0 // the segment is gone, or the sync does the work
	}
	defer h.Release()
	if err := step(h.File()); err != nil {
		_ = l.dir.fail(fmt.Sprintf("write back %v", l.tp), err)
	}
	return bytes
}

func (g *flushGroup) ready(dirtyBytesMax int64) bool {
	return !g.split.Load() && g.volume.Ready(dirtyBytesMax)
}

// admit is called for each existing segment that will be written. It reports whether the volume holds
// the segment, and otherwise ends its use: an operator has moved a partition to another disk.
func (g *flushGroup) admit(segment vfs.File) bool {
	held := g.volume != nil && g.volume.Holds(segment)
	if !held {
		g.split.Store(true)
	}
	return held
}

// sync syncs the file system. An error fails the directory.
func (g *flushGroup) sync() error {
	number := g.begun.Add(1)
	if err := g.volume.Sync(); err != nil {
		return g.d.fail("sync the file system", err)
	}
	g.completed.Store(number) // a lower number after a higher one only causes needless syncs
	g.d.groupSyncs.Inc()
	return nil
}

// covers reports whether a sync has made the index files of a log durable. The caller holds l.mu.
func (g *flushGroup) covers(l *Log) bool {
	return g.completed.Load() > l.job.unindexedAt && !g.split.Load()
}

// syncIndexes prepares a checkpoint of the logs, so that it need not sync their index files one by one.
func (g *flushGroup) syncIndexes(logs []*Log) error {
	const flushesPerLog = 3 // two indexes and the directory
	var n int64
	for _, l := range logs {
		l.mu.Lock()
		if len(l.unindexed) > 0 && !g.covers(l) {
			n++
		}
		l.mu.Unlock()
	}
	if n < g.logsMin() || !g.ready(min(n*flushesPerLog*bytesPerFlush, groupDirtyBytesMax)) {
		return nil
	}
	return g.sync()
}

// syncFound makes everything durable that a killed process has left in the page cache, so that the
// recovery of an intact log needs no sync. It reports whether it has done so. No log may be open.
func (g *flushGroup) syncFound() (bool, error) {
	const flushesPerLog = 2 // the segment and the directory
	infos, err := g.d.fs.List(g.d.cfg.Path)
	if err != nil {
		return false, err
	}
	found := map[TopicPartition]bool{}
	for _, info := range infos {
		if tp, ok := parseTopicPartition(info.Name); ok && info.IsDir {
			found[tp] = true
		}
	}
	if n := int64(len(found)); n < g.logsMin() || !g.ready(min(n*flushesPerLog*bytesPerFlush, startDirtyBytesMax)) {
		return false, nil
	}
	if err := g.volume.Sync(); err != nil {
		return false, fmt.Errorf("sync the file system: %w", err)
	}
	g.untouched = found
	return true, nil
}

// touch is called before the files of a closed log change. It reports whether they are all durable
// because of syncFound.
func (g *flushGroup) touch(tp TopicPartition) (durable bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	durable = g.untouched[tp]
	delete(g.untouched, tp)
	if len(g.untouched) == 0 {
		g.untouched = nil // a map does not shrink
	}
	return durable
}

func (g *flushGroup) logsMin() int64 { return cmp.Or(g.d.cfg.groupLogsMin, groupLogsMin) }
