package files

import (
	"slices"
	"time"

	"cairn/engine/base/limits"
)

const (
	// finishedMax is the number of finished files that a family continues if they grow again.
	finishedMax = 4
	// absentMax is the number of fingerprints that a family keeps of files that a scan has not found.
	// A scan can miss files that are being renamed.
	absentMax = 8
)

// The reasons not to read a file. A key of family.Known is the sum of a fingerprint and a reason.
const (
	wasRead   uint64 = iota
	wasOlder         // than the connector; the file is read only if the patterns select it
	wasCopied        // from bytes that were read; its original may still continue in it
)

// family is a log with its rotated files. It remembers which of those must not be read again.
type family struct {
	ID     int64 `json:"id"`
	Origin path  `json:"origin"`
	// Target is where Origin last led, if that is a symbolic link. The link dangles during a rotation.
	Target path `json:"target,omitempty"`
	// Known has a key for each such file, the oldest first. It is complete if ByContent is set.
	Known     []uint64 `json:"known,omitempty"`
	ByContent bool     `json:"by_content,omitempty"`
	// Seen is the latest modification time of such a file, in nanoseconds. It decides only without
	// ByContent: in the state of an older release, and beyond limits.LogRotatedFilesMax.
	Seen     int64      `json:"seen"`
	Finished []finished `json:"finished,omitempty"`
	// Units are those of the log's current file, or of the last one that had any text.
	Units units `json:"encoding,omitempty"`
}

// finished is a file that was read to its end, and may still get a late write.
type finished struct {
	progress
	Fingerprint uint64 `json:"fingerprint,omitempty"`
}

// sighting is what the scans have learned about a file that is not followed, since it last changed.
type sighting struct {
	size, modified     int64
	firstAt, changedAt time.Duration
	fingerprint        uint64    // 0 until it is needed
	end                *progress // nil until it is needed
	// separate is the path at which the file has grown while its supposed log was not rotated.
	separate string
	skipped  bool // see skipOldZstd
}

// recall attaches the sightings of the previous scan to a listing.
func (r *follower) recall(l *listing, now time.Duration) {
	previous := r.sightings
	r.sightings = make(map[inode]*sighting, len(previous))
	for id, c := range l.byInode {
		s := previous[id]
		if s == nil || s.size == 0 || s.size > c.info.Size() {
			s = &sighting{firstAt: now, size: -1}
		}
		if s.size != c.info.Size() || s.modified != c.modified() {
			*s = sighting{size: c.info.Size(), modified: c.modified(), firstAt: s.firstAt, changedAt: now, separate: s.separate}
		}
		c.sighting, r.sightings[id] = s, s
	}
}

// fingerprint returns that of the file's content, or its standIn if it cannot be read.
func (c *candidate) fingerprint() uint64 {
	if c.sighting.fingerprint == 0 {
		opened, err := c.open()
		if err != nil {
			return c.standIn()
		}
		defer opened.close()
		c.sighting.fingerprint = opened.fingerprint(c.info.Size())
	}
	if c.path == c.origin { // a current file is new even if an earlier one had the same content
		return ^c.sighting.fingerprint
	}
	return c.sighting.fingerprint
}

func (c *candidate) standIn() uint64 { return inodeOf(c.info).Number<<32 ^ uint64(c.info.Size())<<2 }

// isPast reports whether a rotated file is finished, or is older than the connector.
func (log *family) isPast(c *candidate) bool {
	switch {
	case c.path == c.origin:
		return false
	case !log.ByContent:
		return !c.matched && c.modified() <= log.Seen
	}
	return log.knows(c, wasRead) || !c.matched && (log.knows(c, wasOlder) || slices.Contains(log.Known, c.standIn()+wasOlder))
}

func (log *family) knows(c *candidate, reason uint64) bool {
	return len(log.Known) > 0 && slices.Contains(log.Known, c.fingerprint()+reason)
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
		r.takeFingerprints(log, l)
	}
	return log
}

// takeFingerprints makes a family decide by content. Older releases have not looked for the uncommon
// files, so these count as new only if they are newer than a rotated file that is being read.
func (r *follower) takeFingerprints(log *family, l *listing) {
	files := l.byOrigin[string(log.Origin)]
	if log.ByContent || r.fingerprints()+len(files)+absentMax > limits.LogRotatedFilesMax {
		return
	}
	newer := false
	for _, c := range files {
		if c.taken {
			newer = newer || c.path != c.origin
		} else if log.isPast(c) || !c.matched && c.uncommon && !newer {
			log.Known = append(log.Known, c.fingerprint()+wasOlder)
		}
	}
	log.ByContent = true
	r.set(log.key(), log)
}

func (t *table) fingerprints() (n int) {
	for _, log := range t.families {
		n += len(log.Known)
	}
	return n
}

// remember adds a key to a family, and removes those of deleted files.
func (r *follower) remember(log *family, key uint64, l *listing) {
	if !log.ByContent {
		return
	}
	present := map[uint64]bool{}
	for _, c := range l.byOrigin[string(log.Origin)] {
		present[c.fingerprint()+wasRead], present[c.fingerprint()+wasOlder], present[c.fingerprint()+wasCopied] = true, true, true
		present[c.standIn()+wasOlder] = true
	}
	kept, absent := []uint64{key}, 0
	for _, old := range slices.Backward(log.Known) {
		if !present[old] {
			absent++
		}
		if old != key && (present[old] || absent <= absentMax) {
			kept = append(kept, old)
		}
	}
	slices.Reverse(kept)
	if log.Known = kept; r.fingerprints() > limits.LogRotatedFilesMax {
		log.Known, log.ByContent = nil, false
	}
	r.set(log.key(), log)
}

// finish records that an open file has been read to its end.
func (r *follower) finish(f *file, l *listing) {
	log := r.families[string(f.Origin)]
	if log == nil {
		return
	}
	done := finished{f.progress, f.content.fingerprint(f.info.Size())}
	if log.Seen = max(log.Seen, f.info.ModTime().UnixNano()); f.Offset > 0 {
		log.Finished = append(log.Finished[max(len(log.Finished)+1-finishedMax, 0):], done)
	}
	r.set(log.key(), log)
	r.remember(log, done.Fingerprint+wasRead, l)
}

// readBefore returns the progress of the finished file that has grown into the given content, if any.
// A finished file that still exists unchanged only begins like it.
func (log *family) readBefore(opened *content, l *listing) (p progress) {
	for _, done := range log.Finished {
		unchanged := func(c *candidate) bool { return c.fingerprint() == done.Fingerprint }
		if done.Offset > p.Offset && opened.continues(done.progress) && (!log.ByContent || !slices.ContainsFunc(l.byOrigin[string(log.Origin)], unchanged)) {
			p = done.progress
		}
	}
	return p
}
