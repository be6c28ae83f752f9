package files

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"cairn/engine/format/charset"
	"cairn/engine/services/connect/task"
)

const (
	// rotatedWait is how long a rotated file stays open after its last change. Its writer goes on until
	// it is told to reopen the log.
	rotatedWait = time.Minute
	// absentWait is how long the position of a missing log is kept. Its disk may be mounted late.
	absentWait = time.Hour
	// missesMax is the number of scans after which a file counts as lost. One scan can miss a file that
	// is being renamed.
	missesMax = 2
	// recheckTime is how often the content of an idle file is checked. It can be replaced without a change
	// of its size and time.
	recheckTime = 15 * time.Second
)

// follower decides which files to read, and reads them. One goroutine owns it.
type follower struct {
	*table
	patterns   patterns
	splitter   splitter
	flushAfter time.Duration
	skipStored bool // the first scan starts at the end of each file
	upgraded   bool // the state is from a release that did not read zstd
	host       []byte
	charset    charset.Charset
	history    history
	incident   func(task.Incident)

	problems  problems // of the latest scan, and of the reads since
	sightings map[inode]*sighting
	turn      int // rotates the order in which logs are read
}

func (r *follower) close() {
	for _, f := range r.files {
		f.close()
	}
}

// scan matches the table with the file system:
//
//  1. A file is found by its inode, if it still has the bytes that were read.
//  2. Otherwise it continues in a copy that has those bytes, as copytruncate and compression make.
//  3. Otherwise it continues where a file differs from what was read (rewind.go).
//  4. A rotated file that is finished, or a file that has vanished, is forgotten.
//  5. The remaining selected files are new, unless they are copies. So are rotated files whose content
//     was never seen, as after two rotations during a downtime (adopt.go).
func (r *follower) scan(now time.Duration) {
	for _, f := range r.files {
		r.noteUnits(f)
		if f.content == nil && f.Offset == 0 { // nothing tells it from another file that reuses its inode
			r.forget(f)
		}
	}
	l := r.locate(now)
	first := r.nextID == 0
	if r.upgraded {
		r.skipOldZstd(l)
	}
	for _, id := range slices.Sorted(maps.Keys(r.files)) {
		r.review(r.files[id], l, now)
	}
	byOrigin := make(map[string][]*file, len(r.files))
	for _, f := range r.files {
		byOrigin[string(f.Origin)] = append(byOrigin[string(f.Origin)], f)
	}
	for _, origin := range l.origins {
		r.adoptAll(origin, l, byOrigin[origin], first && r.skipStored, now)
	}
	for origin, log := range r.families {
		if byOrigin[origin] == nil && l.byOrigin[origin] == nil {
			delete(r.families, origin)
			r.set(log.key(), nil)
		}
	}
	if first {
		r.newID() // files that appear later are read from their start
	}
}

// locate does the first two steps of scan.
func (r *follower) locate(now time.Duration) *listing {
	r.problems = problems{}
	l := list(r.patterns, r.table, r.problems)
	r.recall(l, now)
	ids := slices.Sorted(maps.Keys(r.files))
	for _, id := range ids {
		r.findByInode(r.files[id], l, now)
	}
	ids = slices.DeleteFunc(ids, func(id int64) bool { return r.release(r.files[id], l) })
	for _, id := range ids {
		// An unlinked file is read to its end first, because its copy may lack the last entries.
		if f := r.files[id]; f.content == nil && f.misses > 0 || f.unlinked && f.drained {
			r.findCopy(f, l, now)
		}
	}
	return l
}

func (r *follower) findByInode(f *file, l *listing, now time.Duration) {
	if f.changedAt == 0 {
		f.changedAt = now
	}
	c := l.byInode[f.inode]
	for _, near := range []path{f.Path, f.Target} {
		if c == nil && near != "" && f.misses == 0 && !f.unlinked {
			if path, info := findInode(filepath.Dir(string(near)), f.inode); info != nil {
				c = &candidate{path: path, info: info, origin: string(f.Origin)}
			}
		}
	}
	if f.content == nil && c != nil && !c.taken {
		var err error
		if f.content, err = openContent(c.path, f.inode); err != nil {
			r.problems.unreadable(c.path, err)
			c.taken = true
			f.misses = 0 // the position is kept until the file can be read
			return
		}
	}
	if f.content == nil || c != nil && c.taken || f.info == nil && !r.recognize(f, c) || !r.check(f, now) {
		f.misses++
		if f.content != nil && f.content.failure != nil && c != nil {
			r.problems.unreadable(c.path, f.content.failure)
			c.taken = true
			f.misses = 0
		}
		f.close()
		return
	}
	if c == nil && !f.unlinked || c != nil && f.Path != path(c.path) {
		f.changedAt = now // the wait for its writer starts with the rotation
	}
	f.misses = 0
	f.unlinked = c == nil
	if c != nil {
		r.bind(f, c)
	}
}

// recognize reports whether a file that has just been opened by its inode is still f. While it was
// closed, the inode may have passed to another file with the same banner. This must be known before the
// scan goes on, or the copy of f would count as new, and f would take the other file's size.
func (r *follower) recognize(f *file, c *candidate) bool {
	f.drained = false
	if !f.content.compressed {
		return f.content.continues(f.progress)
	}
	defer f.content.rest()
	if !isCompressed(string(f.Path)) && f.Offset > 0 || !f.content.startsLike(f.progress) {
		return false
	}
	if f.Complete && f.Trailer == f.content.trailer(c.info.Size()) {
		return true
	}
	if read, _ := r.load(f, f.progress, 0); read == nil { // readNext reports a damaged file
		f.inode = inode{} // spares later scans the decompression
		return false
	}
	f.Complete = false
	return true
}

// check reports whether an open file still has the bytes that were read.
func (r *follower) check(f *file, now time.Duration) bool {
	info, err := f.content.file.Stat()
	if err != nil {
		return false
	}
	changed := f.info == nil || info.Size() != f.info.Size() || !info.ModTime().Equal(f.info.ModTime()) || f.paddingFilled()
	if changed {
		f.resize(info.Size())
		f.Complete = f.Complete && f.info == nil
		f.info = info
		f.changedAt = now
		f.drained = f.Complete
	}
	if !f.content.compressed {
		if !changed && f.failure == nil && now-f.changedAt > recheckTime && now-f.checkedAt < recheckTime {
			return true
		}
		f.checkedAt = now
		f.drained = f.drained && f.failure == nil // an I/O error may pass
		intact := f.content.continues(f.progress)
		f.drained = f.drained && intact
		return intact
	}
	if !changed {
		return true
	}
	f.content.rest()
	defer f.content.rest()
	return f.content.startsLike(f.progress) // its last bytes are checked when it is read
}

// bind records where a file is now.
func (r *follower) bind(f *file, c *candidate) {
	c.taken = true
	f.matched = c.matched
	if c.target != "" && f.Target != path(c.target) {
		f.Target = path(c.target)
		if log := r.families[c.origin]; log != nil {
			log.Target = f.Target
			r.set(log.key(), log)
		}
		r.set(f.key(), f)
	}
	if f.Path == path(c.path) && f.inode == inodeOf(c.info) {
		return
	}
	f.Path = path(c.path)
	f.inode = inodeOf(c.info)
	if c.origin != string(f.Origin) { // it was renamed to another selected name
		f.Origin = path(c.origin)
		f.Name = f.Path
	}
	r.set(f.key(), f)
}

// findCopy moves a file's position to a copy. The copy may have the name of another log only if the
// file was truncated in place, or if that name derives from the file's.
func (r *follower) findCopy(f *file, l *listing, now time.Duration) {
	if f.Offset == 0 {
		return
	}
	log, candidates := r.familyOf(string(f.Origin), l), oldestFirst(l.byOrigin[string(f.Origin)])
	truncated := l.byInode[f.inode] != nil && l.byInode[f.inode].path == string(f.Path)
	for _, c := range l.all {
		if !c.taken && c.matched && c.origin != string(f.Origin) && (truncated || namedAfter(c.path, f.Origin)) {
			candidates = append(candidates, c)
		}
	}
	for _, c := range candidates {
		if c.taken || l.incomplete(c) {
			continue
		}
		copied, err := c.open()
		if err != nil {
			continue
		}
		// An earlier file of the log can begin with all that was read.
		if !copied.continues(f.progress) || log.ByContent && log.isPast(c) && !copied.endsAt(f.Offset) {
			copied.close()
			continue
		}
		if truncated && copied.endsAt(f.Offset) && l.byInode[f.inode].keepsStartOf(copied) { // it has lost only its end
			copied.close()
			r.remember(log, c.fingerprint()+wasRead, l)
			continue
		}
		f.close()
		f.content = copied
		f.misses = 0
		f.Complete = false
		r.check(f, now)
		r.bind(f, c)
		return
	}
}

// keepsStartOf reports whether a file shares far more than a banner with its copy.
func (c *candidate) keepsStartOf(copied *content) bool {
	opened, err := c.open()
	if err != nil {
		return false
	}
	defer opened.close()
	start, _ := copied.read(0, 4*bannerBytes)
	return len(start) == 4*bannerBytes && opened.startsWith(start)
}

// review does the third and the fourth step of scan for one file.
func (r *follower) review(f *file, l *listing, now time.Duration) {
	if f.Offset > 0 && (f.content == nil && f.misses >= missesMax || f.unlinked && f.drained && f.content.deleted()) {
		if err := r.rewind(f, l, now); err != nil {
			r.problems.unreadable(string(f.Path), err)
			return
		}
	}
	if f.failure != nil {
		r.problems.unreadable(string(f.Path), f.failure)
	}
	if r.files[f.ID] == nil || !r.isOver(f, l, now) {
		return
	}
	if f.content != nil {
		r.finish(f, l)
	}
	if r.mayHaveLost(f) {
		r.incident(task.Incident{Code: codeLost, Effect: task.Gap, Text: fmt.Sprintf(
			"%s was truncated, damaged or removed, and no copy of it was found; any entries after byte %d are lost", f.Name, f.Offset)})
	}
	r.forget(f)
}

func (r *follower) isOver(f *file, l *listing, now time.Duration) bool {
	if f.content != nil {
		return (f.unlinked || !f.matched) && f.drained && f.leftover <= 1 && now-f.changedAt >= rotatedWait
	}
	if f.Offset == 0 {
		return f.misses > 0
	}
	return f.misses >= missesMax && (l.byOrigin[string(f.Origin)] != nil || now-f.changedAt >= absentWait)
}

// mayHaveLost reports whether a file that is over may have had entries that were not read.
func (r *follower) mayHaveLost(f *file) bool {
	if f.content != nil {
		return f.failure != nil || f.content.unfinished
	}
	return f.Offset > 0 && !r.mayExpire(f) && (!f.drained || f.Complete)
}

// mayExpire reports whether a rotated file has been read to its end, and is followed only because the
// patterns select it. Its deletion is then no fault.
func (r *follower) mayExpire(f *file) bool {
	return !f.current() && r.patterns.match(string(f.Path)) && (f.Complete || !isCompressed(string(f.Path)) && f.Size <= f.Offset)
}

// release forgets a file that was empty when it was found, once it has content that may be a copy.
func (r *follower) release(f *file, l *listing) bool {
	c := l.byInode[f.inode]
	if !f.wasEmpty || f.content == nil || f.Offset > 0 || f.Size == 0 || c == nil || !f.current() {
		return false
	}
	c.taken = false
	r.forget(f)
	return true
}

func (r *follower) forget(f *file) {
	f.close()
	delete(r.files, f.ID)
	r.set(f.key(), nil)
}
