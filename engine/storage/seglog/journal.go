package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/storage/journal"
	"cairn/platform/mailbox"
	"cairn/platform/vfs"
)

const (
	// journalShare limits each journal file to this fraction of the device. The ballast then holds
	// as much space as a replay can need.
	journalShare = 256
	// journalBlocksLeast is the smallest journal file, including its two headers.
	journalBlocksLeast = 4
	// missesBeforeJournal is the number of small direct flushes after which the journal is started.
	// A directory with only large or rare appends thus never pays for the journal's files.
	missesBeforeJournal = 16
)

// Journal is the part of a Dir that makes small appends durable through a commit journal. It is safe
// for concurrent use. The crash rules are in FORMAT.md of package journal.
//
// The committer (committer.go) decides when something is written. It runs one commit (commit.go)
// and one background task (writeback.go) at a time. Truncations and deletions call revoke on their
// own goroutines.
type Journal struct {
	d     *Dir
	cfg   journal.Config
	inbox *mailbox.Mailbox[commitMessage] // nil if the directory does not use a journal

	active     atomic.Bool  // the files are open, and meta.properties says so
	pacing     atomic.Bool  // commits may be delayed, so the committer needs to know of each append
	slow       atomic.Bool  // see Slow
	misses     atomic.Int64 // small direct flushes while the journal was not active
	transforms transformProducers
	journalCounters
	revokes, overflows, interval atomic.Int64 // see JournalStats

	// Set by OpenDir.
	marked bool                        // meta.properties has journalVersion; later protected by Dir.checkpointing
	loss   atomic.Pointer[JournalLoss] // changed only while Dir.checkpointing is held
	// replayed holds the end offset of each log's last replayed entry, until the log is opened. A log
	// that ends below that offset is corrupt. Dir.mu protects the map.
	replayed offsets

	// working is held by the background tasks that use the journal's files, so that close can wait
	// for them. mu may be taken while working is held.
	working  sync.Mutex
	replaced bool // see replaceIfDenied; protected by working
	// mu is held during every write to the journal, and protects the fields below. Log.flushing and
	// Dir.checkpointing may be taken while mu is held.
	mu    sync.Mutex
	files *journal.Journal // nil until the journal is active
	// current and previous hold the logs that have unrevoked entries in each file.
	current, previous map[TopicPartition]journaledLog
	// left holds the requests that did not fit into the last commit. If the committer is closed before
	// it learns of them, close must complete them.
	left   []flushRequest
	closed bool // changed only while working is held too
}

// journaledLog is a log and the end offset of its entries in one journal file.
type journaledLog struct {
	log *Log
	end int64
}

// logJournal is a log's part of the commit journal.
type logJournal struct {
	log *Log
	// queued is true while a flush request of the log waits for the next commit.
	queued atomic.Bool
	// accompanied is true if the latest append is from a transform.
	accompanied atomic.Bool
	// writing serializes the calls that can report a writeback error of a segment. The kernel reports
	// each error once, so the caller fails the directory before it unlocks. Log.flushing may be held.
	writing sync.Mutex

	// Log.mu protects the fields below.

	// synced is the offset below which the segments themselves are durable. Between synced and
	// Log.flushedEnd, records are durable only in the journal.
	synced      int64
	writtenBack int64 // position in the segment of Log.durableEnd up to which pages were written back
	due         bool  // the log is queued for write-behind
}

// JournalStats counts the work of a commit journal since the log directory was opened.
type JournalStats struct {
	Commits, Entries int64
	// Bytes is the size of the journaled batches. Written includes headers and padding.
	Bytes, Written int64
	// Checkpoints counts retired files, and Revokes the barriers that canceled entries. Overflows
	// counts the flushes that were direct because both files were full.
	Checkpoints, Revokes, Overflows int64
	// Backoffs counts the commits that skipped the interval of SetWearInterval.
	Backoffs int64
	// Interval is the current minimum time between two commits.
	Interval time.Duration
}

// Stats returns the journal's counters.
func (j *Journal) Stats() JournalStats {
	return JournalStats{
		Commits: int64(j.commits.Get()), Entries: int64(j.entries.Get()), Bytes: int64(j.bytes.Get()), Written: int64(j.written.Get()),
		Checkpoints: int64(j.checkpoints.Get()), Revokes: j.revokes.Load(), Overflows: j.overflows.Load(),
		Backoffs: int64(j.backoffs.Get()), Interval: time.Duration(j.interval.Load()),
	}
}

// SetCommitInterval sets the minimum time between two commits of the journal
// (cairn.commit.interval.ms). Small appends then wait longer to become durable, and share more of
// their writes. With 0, commits adapt to the device and the load.
func (j *Journal) SetCommitInterval(interval time.Duration) {
	j.post(commitMessage{kind: intervalSet, interval: interval})
}

// SetWearInterval sets the commit interval that the node has chosen for the device's target life. It
// is capped by SetWearLimit, and does not delay a producer that waits for each acknowledgement.
func (j *Journal) SetWearInterval(interval time.Duration) {
	j.post(commitMessage{kind: wearIntervalSet, interval: interval})
}

// SetWearLimit caps the interval of SetWearInterval. The initial limit is 0.
func (j *Journal) SetWearLimit(limit time.Duration) {
	j.post(commitMessage{kind: wearLimitSet, interval: limit})
}

// Slow reports whether commits take long enough to be worth delaying.
func (j *Journal) Slow() bool { return j.slow.Load() }

// SetRounds aligns commits with the cluster's rounds of replication. gathered gets the monotonic time
// of each flush request. It returns when the appends of the round in progress should all have arrived,
// or 0 outside that part of a round. It must not block.
func (j *Journal) SetRounds(gathered func(now time.Duration) time.Duration) {
	j.post(commitMessage{kind: roundsSet, gathered: gathered})
}

func (j *Journal) post(m commitMessage) {
	if j.inbox != nil {
		j.inbox.Post(m)
	}
}

// entropy reads the directory's source of randomness under its lock.
type entropy struct{ d *Dir }

func (e entropy) Read(b []byte) (int, error) {
	e.d.mu.Lock()
	defer e.d.mu.Unlock()
	return e.d.entropy.Read(b)
}

// open replays the journal that a crash has left, and starts the committer.
func (j *Journal) open(rt mailbox.Runtime) error {
	d := j.d
	j.cfg = journal.Config{FS: d.fs, Dir: d.cfg.Path, DirectoryID: d.id, Random: entropy{d}}
	if d.cfg.bugs[UnsaltedFrames] {
		j.cfg.Random = zeroSalt{}
	}
	if j.readLoss(); j.marked {
		d.clean = false
		if err := j.replay(); err != nil {
			return fmt.Errorf("replay the commit journal: %w", err)
		}
	} else if !d.clean {
		if _, err := d.group.syncFound(); err != nil {
			return err
		}
	}
	if u, err := d.fs.Usage(d.cfg.Path); err == nil {
		j.cfg.FileBytes = min(d.cfg.Limits.JournalBytes, int64(u.Total/journalShare)) &^ (journal.BlockBytes - 1)
	}
	if rt != nil && j.cfg.FileBytes >= journalBlocksLeast*journal.BlockBytes {
		j.current, j.previous = map[TopicPartition]journaledLog{}, map[TopicPartition]journaledLog{}
		j.inbox = mailbox.New(rt, "journal "+d.cfg.Path, 1, &committer{j: j, rt: rt})
	}
	return nil
}

// errNotNow means that the journal cannot be started at present.
var errNotNow = errors.New("the commit journal cannot be used yet")

// start does one step of making the journal usable, and reports whether it is. The caller holds
// j.working.
func (j *Journal) start() (bool, error) {
	d := j.d
	if allowed := d.cfg.JournalAllowed; allowed != nil && !allowed() {
		return false, errNotNow
	}
	u, err := d.fs.Usage(d.cfg.Path)
	if err != nil || int64(min(u.Free, 1<<62)) < d.kept(u.Total)+d.reserve(u.Total)+j.cfg.Missing() {
		return false, errNotNow
	}
	if ready, err := j.cfg.Prepare(); err != nil || !ready {
		return false, j.replaceIfDenied("create the commit journal", err)
	}
	files, err := j.cfg.Open()
	if err != nil {
		return false, j.replaceIfDenied("open the commit journal", err)
	}
	if err := j.mark(true); err != nil {
		files.Close()
		return false, j.check("write "+nameMeta, err)
	}
	j.mu.Lock()
	j.files = files
	j.mu.Unlock()
	j.active.Store(true)
	return true, nil
}

// replaceIfDenied handles an error of start. Files that the node may not write, such as those that
// root has restored from a backup, hold no entries yet. So they are deleted, and the next step
// creates them again. That is tried only once. The caller holds j.working.
func (j *Journal) replaceIfDenied(what string, err error) error {
	if !errors.Is(err, fs.ErrPermission) || j.replaced {
		return j.check(what, err)
	}
	j.replaced = true
	j.d.log.Warn("replacing the files of the empty commit journal, because they are not writable", "error", err)
	return j.check("replace the commit journal", j.cfg.Remove())
}

// check fails the directory for any error except a write that found no space, which is possible on
// a copy-on-write file system.
func (j *Journal) check(what string, err error) error {
	var final *syncError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, vfs.ErrNoSpace) && !errors.Is(err, journal.ErrSync) && !errors.As(err, &final):
		return fmt.Errorf("%w: %s: %w", ErrFull, what, err)
	}
	return j.d.fail(what, err)
}

// switchFiles starts the other file if that is free, and asks for a journal checkpoint of the full
// one. The caller holds j.mu.
func (j *Journal) switchFiles() bool {
	if !j.files.Switch() {
		return false
	}
	j.current, j.previous = j.previous, j.current
	j.post(commitMessage{kind: switched, tasks: checkpointTasks(sorted(j.previous), j.files.Generation()-1)})
	return true
}

// sorted returns the logs by name, so that simulations are deterministic.
func sorted(logs map[TopicPartition]journaledLog) []journaledLog {
	return slices.SortedFunc(maps.Values(logs), func(a, b journaledLog) int { return a.log.tp.Compare(b.log.tp) })
}

// retirePrevious syncs the logs that still depend on the previous file, and then frees that file.
// The caller holds j.mu.
func (j *Journal) retirePrevious() error {
	if _, inUse := j.files.InUse(); !inUse {
		return nil
	}
	for _, x := range sorted(j.previous) {
		if j.d.cfg.bugs[RetireBeforeSync] {
			break
		}
		if err := x.log.journal.syncTo(x.end); err != nil {
			return err
		}
	}
	if err := j.d.Failed(); err != nil {
		return err // a segment of a closed log may have lost its writes
	}
	err := j.d.retryWithBallast(func() error { return j.check("retire a commit journal file", j.files.Retire()) })
	if err == nil {
		clear(j.previous)
		j.checkpoints.Inc()
	}
	return err
}

// drain makes the segments durable without the journal, and frees both files. The caller holds j.mu.
func (j *Journal) drain() error {
	if err := j.retirePrevious(); err != nil {
		return err
	}
	j.switchFiles()
	return j.retirePrevious()
}

// verify reads the journal from the device. It repairs corruption by syncing the segments, whose
// data is still in the page cache, and discarding the journal's content.
func (j *Journal) verify() (Rewritten, error) {
	if !j.active.Load() {
		return nil, nil
	}
	j.mu.Lock()
	extents := j.files.Extents()
	j.mu.Unlock()
	var all Rewritten
	for _, e := range extents {
		damage := e.Verify(j.d.fs)
		if damage == nil {
			continue
		}
		if repaired, err := j.repair(e); err != nil {
			return all, err
		} else if repaired {
			all = append(all, &CorruptionError{damage.File, damage.Position, damage.Cause})
		}
	}
	return all, nil
}

// repair rewrites both files, unless the corrupt one was retired while it was being read.
func (j *Journal) repair(corrupt journal.Extent) (bool, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closed || !slices.ContainsFunc(j.files.Extents(), func(e journal.Extent) bool { return e.Generation == corrupt.Generation }) {
		return false, nil
	}
	if err := j.drain(); err != nil {
		return false, err
	}
	if err := j.files.Renew(); err != nil {
		return false, j.d.fail("rewrite the commit journal", err) // the salts on disk are unknown now
	}
	return true, nil
}

// close stops the committer. It then empties the journal and restores meta.properties, so that
// older releases can open the directory. A failed directory keeps its journal for the next start.
func (j *Journal) close() error {
	if j.inbox == nil {
		return nil
	}
	j.inbox.Post(commitMessage{kind: closing})
	j.inbox.Close()
	j.working.Lock()
	defer j.working.Unlock()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.active.Store(false)
	refuse(j.left)
	if j.closed || j.files == nil {
		j.closed = true
		return nil
	}
	j.closed = true
	defer j.files.Close()
	if j.d.Failed() != nil {
		return nil
	}
	if err := j.drain(); err != nil {
		return err
	}
	return j.check("write "+nameMeta, j.mark(false))
}
