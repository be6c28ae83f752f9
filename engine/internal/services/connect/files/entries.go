package files

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"unicode/utf16"

	"cairn/engine/internal/services/logline"
)

// encoding is how a file stores its text. Other encodings than UTF-16 are stored as they are.
type encoding uint8

const (
	plainBytes encoding = iota
	littleEndian
	bigEndian
)

// detect recognizes UTF-16 by its byte order mark, or by two ASCII characters at the start.
func detect(start []byte) encoding {
	ascii := func(low, high int) bool {
		return len(start) >= 4 && start[low] != 0 && start[high] == 0 && start[low+2] != 0 && start[high+2] == 0
	}
	switch {
	case bytes.HasPrefix(start, []byte{0xff, 0xfe}) || ascii(0, 1):
		return littleEndian
	case bytes.HasPrefix(start, []byte{0xfe, 0xff}) || ascii(1, 0):
		return bigEndian
	}
	return plainBytes
}

func (e encoding) unit(b []byte) uint16 {
	if e == bigEndian {
		return binary.BigEndian.Uint16(b)
	}
	return binary.LittleEndian.Uint16(b)
}

// lineEnd returns the position after the first line feed, or -1.
func (e encoding) lineEnd(b []byte) int {
	if e == plainBytes {
		if i := bytes.IndexByte(b, '\n'); i >= 0 {
			return i + 1
		}
		return -1
	}
	for i := 0; i+2 <= len(b); i += 2 {
		if e.unit(b[i:]) == '\n' {
			return i + 2
		}
	}
	return -1
}

// cut returns a position near n, which is even and less than len(b), that splits no character.
func (e encoding) cut(b []byte, n int) int {
	if e == plainBytes {
		return logline.Cut(b, n)
	}
	if highSurrogate := e.unit(b[n-2:])&0xfc00 == 0xd800; highSurrogate {
		return n - 2
	}
	return n
}

// text converts UTF-16 to UTF-8, and CR LF to LF. It removes a byte order mark and the final line
// ends. The result may point into b.
func (e encoding) text(b []byte) []byte {
	if e != plainBytes {
		units := make([]uint16, len(b)/2)
		for i := range units {
			units[i] = e.unit(b[2*i:])
		}
		b = []byte(string(utf16.Decode(units)))
	}
	b = bytes.TrimPrefix(b, []byte("\ufeff"))
	for bytes.HasSuffix(b, []byte("\n")) {
		b = bytes.TrimSuffix(b[:len(b)-1], []byte("\r"))
	}
	if bytes.Contains(b, []byte("\r\n")) {
		return bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n"))
	}
	return b
}

const (
	// matchBytes is how much of a line the pattern for an entry's first line sees.
	matchBytes = 1024
	// holeBytes is the length from which NUL bytes before an entry are skipped. A power cut leaves such
	// holes, and so does truncating a file whose writer keeps its position.
	holeBytes = 64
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
func (s splitter) next(buf []byte, e encoding, final bool) entry {
	if hole := len(buf) - len(bytes.TrimLeft(buf, "\x00")); hole >= holeBytes && e == plainBytes {
		if hole == len(buf) && !final {
			hole -= holeBytes // so that the rest still counts as a hole
		}
		return entry{size: hole}
	}
	end := 0
	for {
		if end > 0 && s.start == nil {
			break
		}
		if end > 0 {
			begins, known := s.beginsEntry(buf[end:], e, final)
			if !known {
				return entry{}
			} else if begins {
				break
			}
		}
		n := e.lineEnd(buf[end:min(len(buf), s.bytesMax)])
		switch {
		case n > 0:
			end += n
			continue
		case len(buf) > s.bytesMax && end == 0:
			end = e.cut(buf, s.bytesMax)
			return entry{e.text(buf[:end]), end, true}
		case len(buf) > s.bytesMax:
			return entry{e.text(buf[:end]), end, true}
		case !final:
			return entry{}
		}
		if end = len(buf); e != plainBytes {
			end &^= 1 // the other half of the code unit may still come
		}
		break
	}
	return entry{text: e.text(buf[:end]), size: end}
}

// beginsEntry reports whether buf starts with an entry's first line, and whether it is long enough to
// tell.
func (s splitter) beginsEntry(buf []byte, e encoding, final bool) (begins, known bool) {
	line := buf[:min(len(buf), matchBytes)]
	if n := e.lineEnd(line); n > 0 {
		line = line[:n]
	} else if len(line) < matchBytes && !final {
		return false, false
	}
	return len(line) == 0 || s.start.Match(e.text(line)), true
}
