package files

import (
	"bytes"
	"regexp"
)

const (
	// matchBytes is how much of a line the pattern for an entry's first line sees.
	matchBytes = 1024
	// hole is the shortest run of NUL bytes that ends an entry. A power cut leaves such holes, and so
	// does truncating a file whose writer keeps its position.
	hole = "\x00\x00\x00\x00"
)

// splitter divides a file's bytes into entries. It is pure, and its results do not depend on how
// many bytes are read at a time.
type splitter struct {
	start    *regexp.Regexp // matches the first line of an entry; nil if each line is an entry
	bytesMax int            // an even number
}

// entry is an entry, or a part of an oversized one.
type entry struct {
	text []byte // empty if there is nothing to store
	size int    // in the file
	more bool   // further parts follow
}

// next returns the first entry of buf. Its size is 0 if its end is not in buf yet. If final is set,
// the end of buf ends an entry.
func (s splitter) next(buf []byte, d decoder, final bool) entry {
	if n := d.Units.leadingNULs(buf); n > 0 {
		return entry{size: n}
	}
	end := 0
	for end == 0 || s.start != nil {
		if end > 0 {
			begins, known := s.beginsEntry(buf[end:], d, final)
			if !known {
				return entry{}
			} else if begins {
				break
			}
		}
		line := buf[end:min(len(buf), s.bytesMax)]
		n := d.lineEnd(line)
		if n > 0 {
			line = line[:n]
		}
		switch at := d.Units.findHole(line); {
		case at >= 0:
			end += at
		case n > 0:
			end += n
			continue
		case len(buf) > s.bytesMax:
			if end == 0 {
				end = d.cut(buf, s.bytesMax)
			}
			return entry{d.text(buf[:end]), end, true}
		case !final:
			return entry{}
		default:
			end = d.Units.whole(len(buf)) // the other half of a code unit may still come
		}
		break
	}
	return entry{text: d.text(buf[:end]), size: end}
}

// beginsEntry reports whether buf starts with an entry's first line, and whether it is long enough to
// tell.
func (s splitter) beginsEntry(buf []byte, d decoder, final bool) (begins, known bool) {
	line := buf[:min(len(buf), matchBytes)]
	if n := d.lineEnd(line); n > 0 {
		line = line[:n]
	} else if len(line) < matchBytes && !final {
		return false, false
	}
	return len(line) == 0 || d.Units.leadingNULs(line) > 0 || s.start.Match(d.text(line)), true
}

// leadingNULs returns the size of the NUL characters at the start of b.
func (u units) leadingNULs(b []byte) int { return u.whole(len(b) - len(bytes.TrimLeft(b, "\x00"))) }

// trimNULs removes the NUL characters at the end of b.
func (u units) trimNULs(b []byte) []byte {
	return b[:min(len(b), u.whole(len(bytes.TrimRight(b, "\x00"))+u.width()-1))]
}

// findHole returns the position of the first hole, or -1.
func (u units) findHole(b []byte) int {
	for at := 0; ; at++ {
		i := bytes.Index(b[at:], []byte(hole))
		if i < 0 {
			return -1
		}
		if at += i; at == u.whole(at) {
			return at
		}
	}
}
