package files

import (
	"bytes"
	"encoding/binary"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"cairn/engine/format/charset"
	"cairn/engine/servicekit/logline"
)

// units is the kind of a file's code units: bytes, or those of UTF-16.
type units uint8

const (
	plainBytes units = iota
	littleEndian
	bigEndian
)

const byteOrderMark = "\ufeff"

// format is what the start of a file says about its text. It is stored with the file's progress,
// because reading resumes in the middle of the file.
type format struct {
	Units units `json:"encoding,omitempty"`
	// UTF8 means that the file has the byte order mark of UTF-8.
	UTF8 bool `json:"utf8,omitempty"`
	// CR means that a carriage return alone ends a line.
	CR bool `json:"cr,omitempty"`
}

// formatOf returns the format of a file whose encoding is c, unless it has a byte order mark.
func formatOf(start []byte, c charset.Charset) (f format) {
	if marked, found := charset.Marked(start); found {
		c = marked
		f.UTF8 = marked.Name == charset.UTF8
	}
	switch c.Name {
	case charset.UTF16, charset.UTF16LE:
		f.Units = littleEndian
	case charset.UTF16BE:
		f.Units = bigEndian
	}
	f.CR = f.Units.onlyCR(start)
	return f
}

// noteUnits makes a log remember the units of its current file.
func (r *follower) noteUnits(f *file) {
	log := r.families[string(f.Origin)]
	if log != nil && f.current() && f.Offset > 0 && log.Units != f.Units {
		log.Units = f.Units
		r.set(log.key(), log)
	}
}

// charsetOf returns the encoding of a file that has no byte order mark. A program writes no new
// mark after its log was truncated, so such a file continues in the UTF-16 of its log. Every line
// end of UTF-16 has a NUL byte, so a start without one means that the program has changed its
// encoding.
func (r *follower) charsetOf(f *file, start []byte) charset.Charset {
	log := r.families[string(f.Origin)]
	followsMark := r.charset.Name == charset.Auto || r.charset.Name == charset.UTF16
	if log == nil || log.Units == plainBytes || !followsMark || bytes.IndexByte(start, 0) < 0 {
		return r.charset
	}
	if log.Units == bigEndian {
		return charset.Charset{Name: charset.UTF16BE}
	}
	return charset.Charset{Name: charset.UTF16LE}
}

func (u units) width() int { return min(int(u), 1) + 1 }

// whole rounds a size down to whole units.
func (u units) whole(n int) int { return n - n%u.width() }

func (u units) first(b []byte) uint16 {
	switch u {
	case littleEndian:
		return binary.LittleEndian.Uint16(b)
	case bigEndian:
		return binary.BigEndian.Uint16(b)
	}
	return uint16(b[0])
}

// after returns the position after the first unit that is x or y, or -1.
func (u units) after(b []byte, x, y byte) int {
	if u == plainBytes && x == y {
		if i := bytes.IndexByte(b, x); i >= 0 {
			return i + 1
		}
		return -1
	}
	for i, width := 0, u.width(); i+width <= len(b); i += width {
		if unit := u.first(b[i:]); unit == uint16(x) || unit == uint16(y) {
			return i + width
		}
	}
	return -1
}

// onlyCR reports whether a text has no line feed, but continues after a carriage return.
func (u units) onlyCR(b []byte) bool {
	return u.after(b, '\n', '\n') < 0 && u.after(b[:max(len(b)-u.width(), 0)], '\r', '\r') > 0
}

// decoder finds and converts the lines of one file.
type decoder struct {
	format
	from encoding.Encoding // nil if the bytes are stored as they are
}

// newDecoder returns the decoder for a file's format and the connector's encoding.
func newDecoder(f format, c charset.Charset) decoder {
	switch {
	case f.Units == littleEndian:
		return decoder{f, unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)}
	case f.Units == bigEndian:
		return decoder{f, unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)}
	case !f.UTF8 && c.IsCodePage():
		return decoder{f, c.Encoding}
	}
	return decoder{format: f}
}

func (d decoder) isCodePage() bool { return d.from != nil && d.Units == plainBytes }

// misreads reports whether an entry's text shows that the file has another encoding.
func (d decoder) misreads(text []byte, c charset.Charset) bool {
	switch {
	case d.Units != plainBytes:
		return bytes.ContainsRune(text, charset.SwappedLineFeed)
	case d.isCodePage():
		return bytes.Contains(text, []byte(string(utf8.RuneError)))
	}
	return c.Name == charset.Auto && len(text) > 0 && 3*bytes.Count(text, []byte{0}) >= len(text)
}

// lineEnd returns the position after the first line, or -1.
func (d decoder) lineEnd(b []byte) int {
	if d.CR {
		return d.Units.after(b, '\n', '\r')
	}
	return d.Units.after(b, '\n', '\n')
}

// endsInLine reports whether b ends in the middle of a line.
func (f format) endsInLine(b []byte) bool {
	last := f.Units.whole(len(b)) - f.Units.width()
	return last >= 0 && f.Units.after(b[last:], '\n', '\r') < 0
}

// cut returns a position near n, which is even and less than len(b), that splits no character.
func (d decoder) cut(b []byte, n int) int {
	switch {
	case d.isCodePage(): // the decoder stops with an error before an incomplete character
		_, n, _ = d.from.NewDecoder().Transform(make([]byte, 3*n+utf8.UTFMax), b[:n], false)
	case d.Units == plainBytes:
		n = logline.Cut(b, n)
	case d.Units.first(b[n-2:])&0xfc00 == 0xd800: // a high surrogate
		n -= 2
	}
	return n
}

// text converts b to UTF-8, and its line ends to LF. It removes a byte order mark and the final line
// ends. The result may point into b.
func (d decoder) text(b []byte) []byte {
	if d.from != nil {
		b, _ = d.from.NewDecoder().Bytes(b[:d.Units.whole(len(b))]) // invalid bytes become U+FFFD
	}
	b = bytes.TrimRight(bytes.TrimPrefix(b, []byte(byteOrderMark)), "\r\n")
	if bytes.IndexByte(b, '\r') < 0 {
		return b
	}
	b = bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n"))
	if d.CR {
		return bytes.ReplaceAll(b, []byte("\r"), []byte("\n"))
	}
	return b
}
