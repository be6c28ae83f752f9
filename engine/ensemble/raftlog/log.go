package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"sync"
	"time"

	"github.com/tidwall/wal"

	"cairn/engine/storage/damage"
	"cairn/platform/clock"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// Config gives the log's location and size limits.
type Config struct {
	// Dir is the ensemble's directory, in which the wal and snap subdirectories and the lock file
	// are created. The WAL library accesses the operating system's files directly, so Deps.FS must
	// refer to the same files.
	Dir string
	// SegmentBytes is the size at which a new segment is started. The active segment is also held
	// in memory. Default 2 MiB.
	SegmentBytes int
	// PayloadBytesMax is the largest entry payload that Append accepts. Default 16 MiB.
	PayloadBytesMax int
	// PromisedSeq is the sequence number of a record that is known to have been durable, from
	// information kept outside this directory. If the log ends before that record, Open sets
	// Recovered.ShorterThanPromised. Zero disables the check.
	PromisedSeq uint64
	// BallastBytes is how much disk space is reserved (the ballast) so that the log can keep
	// writing on a full device. 0 reserves none.
	BallastBytes int64
	// Correct enables error correction: Open uses checksums to correct single flipped bits in
	// records and snapshots, instead of treating them like any other corruption. In addition, Close
	// appends one more record, which proves that the records before it were flushed. Open can then
	// tell damage to those records from a torn write.
	Correct bool
}

// Directories are the subdirectories of Config.Dir that hold the log and the snapshots.
var Directories = [...]string{"wal", "snap"}

// Deps holds the log's dependencies.
type Deps struct {
	FS vfs.FS
	// Clock measures flush durations, and limits how often the log tries to reserve its emergency
	// disk space (the ballast) again.
	Clock    clock.Clock
	Observer *observe.Observer
}

// Recovered is the state that Open read from disk.
type Recovered struct {
	// Fresh is true if there was neither a log nor a snapshot.
	Fresh bool
	// Snapshot identifies the restored snapshot. It is zero if there is none.
	Snapshot SnapshotID
	// Entries are the contiguous entries after the snapshot.
	Entries   []Entry
	HardState HardState
	// ConfState is the snapshot's membership or, without a snapshot, the log's initial membership.
	ConfState ConfState
	// Promises is the table that was appended last, if the log still has it.
	Promises Promises
	// Superseded is set if the snapshot came from the leader, and replaces a log that had not
	// recorded that yet. It is the last committed entry of that log. If the snapshot's index is not
	// beyond it, the two contradict each other. Closing the log before a Flush leaves it unchanged.
	Superseded EntryID
	// Cut describes the torn tail that was truncated, if any.
	Cut Cut
	// LastSeq is the sequence number of the last record.
	LastSeq uint64
	// ShorterThanPromised is true if the log ends before record Config.PromisedSeq, so durable
	// records were lost. In that case the node must not vote.
	ShorterThanPromised bool
	// Distrusted is true if an earlier call to Distrust marked the restored tree as diverged.
	Distrusted bool
	// Fallbacks lists the corrupt snapshots that Open renamed and replaced with older data.
	Fallbacks []string
	// Repairs describes each corrupt file that Open has corrected, or has renamed and no longer
	// uses.
	Repairs []damage.Report
}

// Batch is what one step of the raft loop needs to persist. The fields are written in this order.
type Batch struct {
	Entries []Entry
	// ConfState is the initial membership of a new log. Later changes are stored as entries.
	ConfState *ConfState
	HardState *HardState
	Promises  Promises
}

// Position is the end of the durable part of the log.
type Position struct {
	File   string // base name of the last segment
	Length int64  // durable length of that segment in bytes
	Seq    uint64 // sequence number of the last durable record
}

// Log is an open raft log. Append and MarkSnapshot may be called concurrently with Flush. Calls to
// Flush must not overlap, which the syncer guarantees.
type Log struct {
	cfg     Config
	deps    Deps
	walDir  string
	snapDir string
	lock    io.Closer
	nextSeq uint64          // sequence number after the last recovered record
	repairs []damage.Report // repairs made by Open

	pendingMu sync.Mutex // protects the fields below; no I/O is done while it is held
	pending   []byte     // concatenated frames waiting for the next Flush
	ends      []int      // end offset of each frame in the pending buffer
	drop      uint64     // all retained snapshots cover the entries up to this index
	rewrite   *rewrite   // rewrite requested for the next Flush
	hardState HardState  // last appended hard state
	synced    Position
	good      []SnapshotID // retained snapshots, ascending; at most snapshotsKept
	corrupt   []uint64     // indexes of the retained snapshots that failed verification
	commits   uint64       // number of snapshots committed
	failed    error
	closed    bool

	// fileMu keeps Close from running during a flush or a snapshot's rename. It is acquired before
	// pendingMu.
	fileMu   sync.Mutex
	wal      *wal.Log
	tail     tail
	batch    wal.Batch
	spare    []byte
	spareEnd []int
	segments []segment // the last element is the active segment
	markSeq  uint64    // sequence number of the last written snapshot marker
	// durableHardState is the last hard state written to disk. The field named unproven is set once
	// this process has written records. Close then appends one more record, to show the next Open
	// that those records were flushed (see proveLastWrite).
	durableHardState HardState
	unproven         bool

	appended, flushed *observe.Counter
	flushSeconds      *observe.Histogram
	fsyncTime         *observe.Summary // ZooKeeper's fsynctime metric, in milliseconds

	ballast  *vfs.Ballast
	refillAt time.Duration // protected by fileMu
}

// Open locks the directory, and validates and repairs the log. It calls the restore function with
// the newest valid snapshot from which the log continues, and returns the entries after that
// snapshot.
//
// If a snapshot turns out to be corrupt while it is being read, the function is called again and
// must discard what it has read. If the function fails on a valid snapshot, Open returns that
// error.
func Open(cfg Config, deps Deps, restore func(SnapshotMeta, io.Reader) error) (*Log, *Recovered, error) {
	l := newLog(cfg, deps)
	l.appended = l.deps.Observer.Metrics.Counter("cairn_raftlog_appended_bytes_total")
	l.flushed = l.deps.Observer.Metrics.Counter("cairn_raftlog_flushes_total")
	l.flushSeconds = l.deps.Observer.Metrics.Histogram("cairn_raftlog_flush_seconds")
	l.fsyncTime = l.deps.Observer.Metrics.Summary("fsynctime")
	for _, dir := range []string{l.walDir, l.snapDir} {
		if err := deps.FS.MkdirAll(dir); err != nil {
			return nil, nil, fmt.Errorf("create the raft log's directory: %w", err)
		}
	}
	var err error
	if l.lock, err = deps.FS.Lock(path.Join(cfg.Dir, "lock")); err != nil {
		return nil, nil, fmt.Errorf("lock the raft log's directory %s: %w", cfg.Dir, err)
	}
	r, err := l.recover(restore)
	if err != nil {
		return nil, nil, errors.Join(err, l.release())
	}
	l.openBallast()
	return l, r, nil
}

// newLog returns a Log with defaults applied and no files open.
func newLog(cfg Config, deps Deps) *Log {
	if cfg.SegmentBytes <= 0 {
		cfg.SegmentBytes = 2 << 20
	}
	if cfg.PayloadBytesMax <= 0 {
		cfg.PayloadBytesMax = 16 << 20
	}
	if deps.Clock == nil {
		deps.Clock = clock.System()
	}
	if deps.Observer == nil {
		deps.Observer = observe.Discard()
	}
	return &Log{cfg: cfg, deps: deps, walDir: walDirOf(cfg.Dir), snapDir: path.Join(cfg.Dir, Directories[1])}
}

func walDirOf(dir string) string { return path.Join(dir, Directories[0]) }

// recover validates and repairs the log and loads the newest snapshot, on behalf of Open. The
// directory is already locked.
func (l *Log) recover(restore func(SnapshotMeta, io.Reader) error) (*Recovered, error) {
	if err := tidy(l.deps.FS, l.walDir, l.cfg.Correct); err != nil {
		return nil, err
	}
	var log replay
	cut, loose, err := l.validateAll(&log)
	if err != nil {
		return nil, err
	}
	r := &Recovered{Cut: cut, HardState: log.hardState, ConfState: log.confState, Promises: log.promises}
	err = l.restoreNewest(&log, r, restore)
	if errors.Is(err, ErrCorrupt) && l.cfg.Correct {
		// No snapshot was usable as it is, so try to correct flipped bits in one. This is the last
		// resort, after falling back to an older snapshot, because a correction has a small chance
		// of being wrong.
		if _, err = l.correctSnapshots(); err == nil {
			err = l.restoreNewest(&log, r, restore)
		}
	}
	if err != nil {
		return nil, err
	}
	r.Repairs = l.repairs
	if r.Distrusted, err = l.distrusted(); err != nil {
		return nil, fmt.Errorf("check whether the snapshots are marked as diverged: %w", err)
	}
	if loose {
		if err := truncateTail(l.deps.FS, l.walDir, &l.segments[len(l.segments)-1]); err != nil {
			return nil, err
		}
	}
	if err := l.openLibrary(); err != nil {
		return nil, err
	}
	r.Fresh = log.records == 0 && r.Snapshot == SnapshotID{}
	l.hardState, l.durableHardState = r.HardState, r.HardState
	r.LastSeq = l.nextSeq - 1
	r.ShorterThanPromised = r.LastSeq < l.cfg.PromisedSeq
	if log.unmarked {
		// The restored snapshot came from the leader and replaces the log, but the node crashed
		// before the log recorded that with a marker record. Write the marker before any new
		// entries. Otherwise the next Open would treat the new entries as part of the old log, and
		// discard them.
		if err := l.MarkSnapshot(r.Snapshot); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// validateAll reads and validates every segment in order, and detects missing segments from gaps in
// their names. The loose result is true if the last segment has extra bytes after its records:
// either preallocated zeros, or a torn tail, which the returned Cut describes.
func (l *Log) validateAll(log *replay) (cut Cut, loose bool, err error) {
	found, err := list(l.deps.FS, l.walDir)
	if err != nil {
		return Cut{}, false, err
	}
	l.nextSeq = 1
	for i, first := range found.segments {
		if i > 0 && first != l.nextSeq {
			return Cut{}, false, &CorruptError{Dir: l.walDir, File: segmentName(first), Position: -1,
				Reason: fmt.Sprintf("the segment starts at record %d, but the previous segment ends at record %d", first, l.nextSeq-1)}
		}
		s, err := validate(l.deps.FS, l.walDir, segmentName(first), first, i == len(found.segments)-1, l.cfg.Correct, log.add)
		if l.cfg.Correct && unreadable(err) {
			err = &CorruptError{Dir: l.walDir, File: segmentName(first), Position: -1, Reason: err.Error()}
		}
		if err == nil {
			err = l.writeCorrections(path.Join(l.walDir, segmentName(first)), s.flips)
		}
		if err != nil {
			return Cut{}, false, err
		}
		l.segments = append(l.segments, s.segment)
		l.nextSeq = s.next()
		cut, loose = s.cut, s.loose
	}
	return cut, loose, nil
}

// openLibrary opens the WAL library on the validated directory, and flushes the recovered state.
func (l *Log) openLibrary() error {
	if err := l.openWAL(l.nextSeq - 1); err != nil {
		return err
	}
	if len(l.segments) == 0 {
		l.segments = []segment{{first: 1}}
	}
	tail := &l.segments[len(l.segments)-1]
	if err := l.openTail(); err != nil {
		return err
	}
	// Flush the last segment. Recovery may have read records that the previous process wrote but
	// never flushed, and that exist only in the page cache.
	if err := l.tail.file.Sync(); err != nil {
		return fmt.Errorf("flush the raft log %s: %w", l.walDir, err)
	}
	for _, dir := range []string{l.walDir, l.snapDir, l.cfg.Dir, path.Dir(l.cfg.Dir)} {
		if err := l.deps.FS.SyncDir(dir); err != nil {
			return fmt.Errorf("flush directory %s: %w", dir, err)
		}
	}
	l.synced = Position{File: segmentName(tail.first), Length: tail.bytes, Seq: l.nextSeq - 1}
	return nil
}

// Append queues the batch's records for the next Flush. It only copies them in memory, so the
// caller must limit how much is in flight. If it fails, no part of the batch is queued.
func (l *Log) Append(b Batch) error {
	for i := range b.Entries {
		if len(b.Entries[i].Data) > l.cfg.PayloadBytesMax {
			return fmt.Errorf("entry %d of %d bytes: %w", b.Entries[i].Index, len(b.Entries[i].Data), ErrTooLarge)
		}
	}
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	if err := l.refuse(); err != nil {
		return err
	}
	for i := range b.Entries {
		e := &b.Entries[i]
		l.push(frame{kind: kindEntry, sub: e.Type, term: e.Term, index: e.Index, payload: e.Data})
	}
	if b.ConfState != nil {
		l.push(frame{kind: kindConfState, payload: encodeConfState(*b.ConfState)})
	}
	if b.HardState != nil {
		l.hardState = *b.HardState
		l.push(hardStateFrame(*b.HardState))
	}
	if len(b.Promises) > 0 {
		l.push(promisesFrame(b.Promises))
	}
	return nil
}

func hardStateFrame(h HardState) frame {
	return frame{kind: kindHardState, term: h.Term, index: h.Commit, payload: binary.BigEndian.AppendUint64(nil, h.Vote)}
}

// refuse returns an error if the log is closed or has failed. The caller holds pendingMu.
func (l *Log) refuse() error {
	if l.failed != nil {
		return l.failed
	}
	if l.closed {
		return ErrClosed
	}
	return nil
}

// push queues one frame for the next Flush, which assigns its sequence number. The caller holds
// pendingMu.
func (l *Log) push(f frame) {
	l.pending = appendFrame(l.pending, &f)
	l.ends = append(l.ends, len(l.pending))
}

func (l *Log) isClosed() bool {
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	return l.closed
}

// Failed returns the permanent error that stopped this log, or nil.
func (l *Log) Failed() error {
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	return l.failed
}

// Synced returns the end of the durable part of the log.
func (l *Log) Synced() Position {
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	return l.synced
}

// fail makes err the log's permanent error, unless the log has already failed. The caller holds
// fileMu.
func (l *Log) fail(err error) error {
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	if l.failed == nil {
		l.failed = fmt.Errorf("raft log %s: %w", l.walDir, err)
	}
	return l.failed
}

// Close closes the files and releases the lock. Records that were appended but not flushed are
// discarded; they were never acknowledged.
func (l *Log) Close() error {
	l.fileMu.Lock()
	defer l.fileMu.Unlock()
	l.pendingMu.Lock()
	if l.closed {
		l.pendingMu.Unlock()
		return nil
	}
	l.closed = true
	l.pending, l.ends = nil, nil
	l.pendingMu.Unlock()
	l.proveLastWrite()
	return l.release()
}

// proveLastWrite writes the durable hard state again as a separate batch. A batch is written only
// after the previous batch was flushed, so the new batch proves that the previous one was complete.
// Recovery can then distinguish corruption of the last acknowledged records from a torn write. The
// caller holds fileMu.
func (l *Log) proveLastWrite() {
	if !l.cfg.Correct || !l.unproven || l.Failed() != nil {
		return
	}
	var proof frames
	proof.add(hardStateFrame(l.durableHardState))
	if err := l.write(proof.bytes, proof.ends); err != nil {
		// Close can ignore this error. At worst the failed write leaves a torn tail, which contains
		// nothing that was acknowledged.
		_ = l.fail(err)
		_ = l.closeWAL()
		l.wal = nil
	}
}

// release closes the files and releases the lock. The caller holds fileMu, unless the log is not
// shared yet.
func (l *Log) release() error {
	var errs []error
	if f := l.tail.file; f != nil {
		if end := l.segments[len(l.segments)-1].bytes; l.tail.zeroedTo > end && l.Failed() == nil {
			errs = append(errs, f.Truncate(end)) // no flush needed: recovery handles trailing zeros
		}
		errs = append(errs, f.Close())
	}
	if l.wal != nil {
		errs = append(errs, l.closeWAL())
	}
	return errors.Join(append(errs, l.lock.Close())...)
}

// closeWAL closes the WAL library, which flushes its last segment.
func (l *Log) closeWAL() error {
	defer vfs.Begin(l.deps.FS, l.walDir).End()
	return l.wal.Close()
}
