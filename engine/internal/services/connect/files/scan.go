package files

import (
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cairn/engine/limits"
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
	// finishedMax is the number of finished files that a family remembers.
	finishedMax = 4
)

// follower decides which files to read, and reads them. One goroutine owns it.
type follower struct {
	*table
	patterns   patterns
	splitter   splitter
	flushAfter time.Duration
	skipStored bool // the first scan starts at the end of each file
	host       []byte
	log        *slog.Logger

	problems problems // of the latest scan, and of the reads since
	lost     string   // the latest file that vanished before it was read to its end
	lostAt   time.Duration
	turn     int // rotates the order in which logs are read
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
//  3. A rotated file that is finished, or a file that has vanished, is forgotten.
//  4. The remaining selected files are new. So are rotated files that were never seen, as after two
//     rotations during a downtime.
func (r *follower) scan(now time.Duration) {
	for _, f := range r.files {
		if f.content == nil && f.Offset == 0 { // nothing tells it from another file that reuses its inode
			r.forget(f, now)
		}
	}
	l, first := r.locate(now), r.nextID == 0
	byOrigin := map[string][]*file{}
	for _, f := range r.files {
		if r.isOver(f, l, now) {
			r.forget(f, now)
		} else {
			byOrigin[string(f.Origin)] = append(byOrigin[string(f.Origin)], f)
		}
	}
	for _, c := range l.all {
		if c.taken {
			continue
		}
		if f := r.adopt(c, l, byOrigin[c.origin], first && r.skipStored, now); f != nil {
			byOrigin[c.origin] = append(byOrigin[c.origin], f)
		}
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
	l := list(r.patterns, r.families, r.problems)
	ids := slices.Sorted(maps.Keys(r.files))
	for _, id := range ids {
		r.findByInode(r.files[id], l, now)
	}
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
	if c == nil && f.misses == 0 && !f.unlinked {
		if path, info := findInode(filepath.Dir(string(f.Path)), f.inode); info != nil {
			c = &candidate{path: path, info: info, origin: string(f.Origin)}
		}
	}
	if f.content == nil && c != nil && !c.taken {
		var err error
		if f.content, err = openContent(c.path, f.inode); err != nil {
			r.problems.unreadable(c.path, err)
			c.taken, f.misses = true, 0 // the position is kept until the file can be read
			return
		}
	}
	if f.content == nil || c != nil && c.taken || !r.check(f, now) {
		f.close()
		f.misses++
		return
	}
	if c == nil && !f.unlinked || c != nil && f.Path != path(c.path) {
		f.changedAt = now // the wait for its writer starts with the rotation
	}
	if f.misses, f.unlinked = 0, c == nil; c != nil {
		r.bind(f, c)
	}
}

// check reports whether an open file still has the bytes that were read.
func (r *follower) check(f *file, now time.Duration) bool {
	info, err := f.content.file.Stat()
	switch {
	case err != nil:
		return false
	case f.info != nil && info.Size() == f.info.Size() && info.ModTime().Equal(f.info.ModTime()):
		return true
	}
	f.info, f.changedAt, f.drained = info, now, f.Complete
	if f.content.compressed { // its last bytes are checked when it is read
		defer f.content.rest()
		return f.content.startsLike(f.progress)
	}
	return f.content.continues(f.progress)
}

// bind records where a file is now.
func (r *follower) bind(f *file, c *candidate) {
	c.taken, f.matched = true, c.matched
	if f.Path == path(c.path) && f.inode == inodeOf(c.info) {
		return
	}
	if f.Path, f.inode = path(c.path), inodeOf(c.info); c.origin != string(f.Origin) { // it was renamed to another selected name
		f.Origin, f.Name = path(c.origin), f.Path
	}
	r.set(f.key(), f)
}

// incomplete reports whether a compressor is still writing a file: its input exists.
func (l *listing) incomplete(c *candidate) bool {
	return isCompressed(c.path) && l.paths[strings.TrimSuffix(c.path, ".gz")] && strings.TrimSuffix(c.path, ".gz") != c.origin
}

// findCopy moves a file's position to a copy. The second pass accepts a copy that ends before the
// position: the entries between were written after the copy was made, and have been read.
func (r *follower) findCopy(f *file, l *listing, now time.Duration) {
	log := r.familyOf(string(f.Origin), l)
	for _, shorter := range []bool{false, true} {
		for _, c := range l.byOrigin[string(f.Origin)] {
			if f.Offset == 0 || c.taken || l.incomplete(c) || shorter && (c.path == c.origin || c.modified() <= log.Seen) {
				continue
			}
			copied, err := openContent(c.path, inodeOf(c.info))
			if err != nil {
				continue
			}
			p, found := f.progress, !shorter && copied.continues(f.progress)
			if shorter && copied.startsLike(p) {
				p, err = copied.end()
				found = err == nil && p.Offset < f.Offset
			}
			if !found {
				copied.close()
				continue
			}
			f.close()
			f.content, f.progress, f.misses, f.Complete = copied, p, 0, false
			r.check(f, now)
			r.bind(f, c)
			return
		}
	}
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

func (r *follower) forget(f *file, now time.Duration) {
	switch log := r.families[string(f.Origin)]; {
	case f.content == nil && f.Offset > 0 && !f.drained:
		r.lost, r.lostAt = string(f.Name), now
		r.log.Warn("a log file was truncated or removed, and no copy of it was found; any entries after the offset are lost", "file", f.Name, "offset", f.Offset)
	case f.content != nil && log != nil:
		if log.Seen = max(log.Seen, f.info.ModTime().UnixNano()); f.Offset > 0 {
			log.Finished = append(log.Finished[max(len(log.Finished)+1-finishedMax, 0):], f.progress)
		}
		r.set(log.key(), log)
	}
	f.close()
	delete(r.files, f.ID)
	r.set(f.key(), nil)
}

// familyOf returns a log's family. A new one leaves the rotated files that exist already alone, unless
// the patterns select them.
func (r *follower) familyOf(origin string, l *listing) *family {
	log := r.families[origin]
	if log == nil {
		log = &family{ID: r.newID(), Origin: path(origin)}
		for _, c := range l.byOrigin[origin] {
			if !c.matched {
				log.Seen = max(log.Seen, c.modified())
			}
		}
		r.families[origin] = log
		r.set(log.key(), log)
	}
	return log
}

// adopt begins to follow a candidate, if it is new. The relatives are the known files of its log.
func (r *follower) adopt(c *candidate, l *listing, relatives []*file, atEnd bool, now time.Duration) *file {
	if len(r.files) >= limits.LogFilesMax {
		r.problems.add("limit", true, "%s is not read, because a connector follows at most %d files; remove old files, narrow paths, or add a connector", c.path, limits.LogFilesMax)
		return nil
	}
	log := r.familyOf(c.origin, l)
	// A file that only has the name of a rotated one is not read while its log shows no sign of rotation.
	unrotated := len(relatives) == 1 && !relatives[0].rotated() && relatives[0].Offset > 0
	if l.incomplete(c) || !c.matched && (c.modified() <= log.Seen || unrotated) || c.path != c.origin && c.info.Size() == 0 {
		return nil
	}
	opened, err := openContent(c.path, inodeOf(c.info))
	if err != nil {
		r.problems.unreadable(c.path, err)
		return nil
	}
	f := &file{Origin: path(c.origin), Name: path(c.origin), content: opened}
	if c.matched {
		f.Name = path(c.path)
	}
	for _, finished := range log.Finished {
		if c.path != c.origin && finished.Offset > f.Offset && opened.continues(finished) {
			f.progress = finished
		}
	}
	if atEnd {
		f.progress, err = opened.end()
	}
	if err != nil || slices.ContainsFunc(relatives, func(known *file) bool { return known.mayContinueIn(opened, c.info) }) {
		opened.close()
		return nil
	}
	f.ID = r.newID()
	r.files[f.ID] = f
	r.check(f, now)
	r.bind(f, c)
	return f
}

// mayContinueIn reports whether a new file may be a copy of f. A later scan then decides, so that its
// entries are not read twice.
func (f *file) mayContinueIn(other *content, info os.FileInfo) bool {
	switch {
	case f.content == nil:
		return f.misses > 0
	case f.unlinked && f.Offset > 0 && !f.drained && other.startsLike(f.progress):
		return true
	case f.content.compressed:
		return false
	case f.unlinked && f.Offset == 0 && other.compressed:
		return !f.drained
	case !other.compressed && !f.rotated() && info.Size() > 0 && other.isPrefixOf(f.content, info.Size()):
		return true
	}
	return !f.content.continues(f.progress) // it was truncated during this scan
}
