package files

import (
	"slices"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/format/charset"
)

// copyWait is how long a file that repeats another log must be unchanged to count as a log of its
// own. If it is a copy for rotation, the other log is truncated by then.
const copyWait = 5 * time.Second

// adoptAll begins to follow the new files of one log, the oldest first. The relatives are its known
// files.
func (r *follower) adoptAll(origin string, l *listing, relatives []*file, atEnd bool, now time.Duration) {
	// Any file may turn out to be a copy of one that is missing. A later scan decides.
	if slices.ContainsFunc(relatives, func(f *file) bool { return f.content == nil && f.misses > 0 }) {
		return
	}
	if log := r.families[origin]; log != nil {
		r.takeFingerprints(log, l)
	}
	for _, c := range oldestFirst(l.byOrigin[origin]) {
		if c.taken || !r.mayBeNew(c, l, relatives) {
			continue
		}
		if len(r.files) >= limits.LogFilesMax {
			r.problems.add(codeLimit, "", "%s is not read, because a connector follows at most %d files; remove old files, narrow paths, or add a connector", c.path, limits.LogFilesMax)
			return
		}
		if f := r.adopt(c, l, relatives, atEnd || c.sighting.skipped, now); f != nil {
			relatives = append(relatives, f)
		}
	}
}

func (r *follower) mayBeNew(c *candidate, l *listing, relatives []*file) bool {
	// A doubtful name counts only once the log itself has been rotated to such a name.
	rotatedAlike := func(f *file) bool { at := l.byInode[f.inode]; return at != nil && at.doubtful }
	switch {
	case c.sighting.separate == c.path:
		return false
	case l.incomplete(c) || c.path != c.origin && c.info.Size() == 0 || c.doubtful && !slices.ContainsFunc(relatives, rotatedAlike):
		return false
	case len(r.files) >= limits.LogFilesMax && r.families[c.origin] == nil:
		return c.matched
	}
	log := r.familyOf(c.origin, l)
	return !log.isPast(c) && !log.knows(c, wasCopied)
}

// incomplete reports whether a compressor is still writing a file: its input exists.
func (l *listing) incomplete(c *candidate) bool {
	input, compressed := uncompressed(c.path)
	return compressed && l.byPath[input] != nil && input != c.origin
}

// adopt returns nil if the candidate must not be read, or not yet.
func (r *follower) adopt(c *candidate, l *listing, relatives []*file, atEnd bool, now time.Duration) *file {
	// A file that only has the name of a rotated one is not read while its log shows no sign of rotation.
	// If the log has been read only as far as its banner, that sign is the same banner.
	unrotated := !c.matched && len(relatives) == 1 && relatives[0].current() && relatives[0].Offset > 0
	opened, err := c.open()
	if err != nil {
		if !unrotated {
			r.problems.unreadable(c.path, err)
		}
		return nil
	}
	defer opened.rest()
	f := &file{Origin: path(c.origin), Name: path(c.origin), content: opened, wasEmpty: c.info.Size() == 0}
	if c.matched {
		f.Name = path(c.path)
	}
	if atEnd {
		if f.progress, err = opened.end(r.charset); err != nil {
			r.problems.unreadable(c.path, err)
		}
	} else if c.path != c.origin {
		f.progress = r.families[c.origin].readBefore(opened, l)
	}
	skip := err != nil || !atEnd && r.isCopy(c, opened, l, now) || slices.ContainsFunc(relatives, func(known *file) bool { return known.mayContinueIn(opened) })
	if !skip && unrotated && f.Offset == 0 && !opened.continues(relatives[0].progress) {
		skip = true
		if c.uncommon && c.sighting.changedAt > c.sighting.firstAt {
			c.sighting.separate = c.path
		}
	}
	if skip {
		opened.close()
		return nil
	}
	f.ID = r.newID()
	r.files[f.ID] = f
	r.check(f, now)
	r.bind(f, c)
	return f
}

// isCopy reports whether a file only repeats the start of another, and its name or its age suggests
// that it is a copy. It is compared again when it grows, so a log that begins like another is read whole.
func (r *follower) isCopy(c *candidate, opened *content, l *listing, now time.Duration) bool {
	head, err := opened.read(0, markBytes)
	if len(head) == 0 {
		return err == nil && c.path != c.origin // a compressor has written only its header
	}
	young := now-c.sighting.changedAt < copyWait && now-c.sighting.firstAt < rotatedWait
	large := len(head) == markBytes
	suspected := false
	for _, f := range r.files {
		related := string(f.Origin) == c.origin
		if f.content == nil || f.Offset == 0 || related && c.path == c.origin {
			continue
		}
		named := related && (f.current() || large || opened.compressed) || large && namedAfter(c.path, f.Origin)
		if !named && !young || f.HeadBytes <= len(head) && hash(head[:f.HeadBytes]) != f.Head || !c.repeats(opened, f.content) {
			continue
		}
		suspected = true
		if named && c.sighting.end.Offset <= f.Offset {
			r.remember(r.familyOf(c.origin, l), c.fingerprint()+wasCopied, l)
			break
		}
	}
	if current := l.byPath[c.origin]; !suspected && current != nil && current != c { // it may be unread
		if original, err := current.open(); err == nil {
			defer original.close()
			return c.repeats(opened, original)
		}
	}
	return suspected
}

// repeats reports whether a candidate's content begins and ends like the start of another.
func (c *candidate) repeats(opened, original *content) bool {
	defer original.rest()
	if c.sighting.end == nil {
		if head, _ := opened.read(0, markBytes); !original.startsWith(head) {
			return false
		}
		end, err := opened.end(charset.Charset{})
		if err != nil {
			return false
		}
		c.sighting.end = &end
	}
	return original.continues(*c.sighting.end)
}

// mayContinueIn reports whether a new file may take the place of f. A later scan then decides, so that
// its entries are not read twice.
func (f *file) mayContinueIn(other *content) bool {
	switch {
	case f.content == nil:
		return false
	case f.unlinked && !f.drained && (f.Offset > 0 || other.compressed) && other.startsLike(f.progress):
		return true
	}
	return !f.content.compressed && !f.content.continues(f.progress) // it was truncated during this scan
}
