package files

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"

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

// format is what the start of a file says about its text.
type format struct {
	Units units `json:"encoding,omitempty"`
	// UTF8 means that the file has the byte order mark of UTF-8.
	UTF8 bool `json:"utf8,omitempty"`
	// CR means that a carriage return alone ends a line.
	CR bool `json:"cr,omitempty"`
}

// charset is the setting "encoding". The zero value is "auto".
type charset struct {
	units units
	fixed bool              // only a byte order mark overrides units
	page  encoding.Encoding // nil for Unicode
}

// parseCharset accepts the names and aliases of IANA and of the WHATWG Encoding Standard.
func parseCharset(name string) (charset, error) {
	name = strings.ToLower(strings.TrimSpace(name))
	short := strings.NewReplacer("-", "", "_", "").Replace(name)
	switch short {
	case "auto":
		return charset{}, nil
	case "utf8", "binary":
		return charset{fixed: true}, nil
	case "utf16":
		return charset{units: littleEndian}, nil
	case "utf16le":
		return charset{units: littleEndian, fixed: true}, nil
	case "utf16be":
		return charset{units: bigEndian, fixed: true}, nil
	case "latin9":
		name = "iso-8859-15"
	case "cp932":
		name = "shift_jis"
	}
	// Lines are found before they are decoded, which rules out EBCDIC and encodings with shift states.
	const ascii = "a\r\n\x1b$B~{"
	for _, find := range []func(string) (encoding.Encoding, error){ianaindex.IANA.Encoding, htmlindex.Get} {
		for _, spelling := range []string{name, short} {
			if page, err := find(spelling); err == nil && page != nil {
				if text, err := page.NewDecoder().String(ascii); err == nil && text == ascii {
					return charset{fixed: true, page: page}, nil
				}
			}
		}
	}
	return charset{}, fmt.Errorf("%q is not a supported encoding; use auto, utf-8, utf-16le, utf-16be, or a name such as windows-1252, iso-8859-2 or shift_jis", name)
}

// detect recognizes UTF-16 by its byte order mark, or by two ASCII characters at the start.
func (c charset) detect(start []byte) format {
	ascii := func(low, high int) bool {
		return !c.fixed && len(start) >= 4 && start[low] != 0 && start[high] == 0 && start[low+2] != 0 && start[high+2] == 0
	}
	f := format{Units: c.units}
	switch {
	case bytes.HasPrefix(start, []byte(byteOrderMark)):
		f = format{UTF8: true}
	case bytes.HasPrefix(start, []byte{0xff, 0xfe}) || ascii(0, 1):
		f.Units = littleEndian
	case bytes.HasPrefix(start, []byte{0xfe, 0xff}) || ascii(1, 0):
		f.Units = bigEndian
	}
	f.CR = f.Units.onlyCR(start)
	return f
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
	page encoding.Encoding
}

func (c charset) decoder(f format) decoder {
	if f.UTF8 || f.Units != plainBytes {
		return decoder{format: f}
	}
	return decoder{f, c.page}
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
	case d.page != nil: // the decoder stops with an error before an incomplete character
		_, n, _ = d.page.NewDecoder().Transform(make([]byte, 3*n+utf8.UTFMax), b[:n], false)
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
	if d.page != nil {
		b, _ = d.page.NewDecoder().Bytes(b) // invalid bytes become U+FFFD
	} else if d.Units != plainBytes {
		all := make([]uint16, len(b)/2)
		for i := range all {
			all[i] = d.Units.first(b[2*i:])
		}
		b = []byte(string(utf16.Decode(all)))
	}
	b = bytes.TrimRight(bytes.TrimPrefix(b, []byte(byteOrderMark)), "\r\n")
	if bytes.IndexByte(b, '\r') < 0 {
		return b
	}
	if b = bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n")); d.CR {
		return bytes.ReplaceAll(b, []byte("\r"), []byte("\n"))
	}
	return b
}
