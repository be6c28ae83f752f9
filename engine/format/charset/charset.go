// Package charset resolves the names of character encodings, so that `cairn produce --encoding` and
// the file connector accept the same ones. It is separate from plaintext because it links the
// tables of all encodings. It is pure.
package charset

import (
	"bytes"
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
)

// The names that are not code pages.
const (
	// Auto is UTF-8 unless the file has a byte order mark.
	Auto = "auto"
	// Binary is for bytes that are neither converted nor validated.
	Binary = "binary"
	UTF8   = "utf-8"
	// UTF16 leaves the byte order to the byte order mark.
	UTF16   = "utf-16"
	UTF16LE = "utf-16le"
	UTF16BE = "utf-16be"
)

// SwappedLineFeed is a line feed of UTF-16 that was read in the wrong byte order. Unicode assigns
// no character to it.
const SwappedLineFeed = '\u0a00'

// Charset is a named encoding.
type Charset struct {
	// Name is one of the constants, or the lower-case name of a code page.
	Name string
	// Encoding is encoding.Nop for UTF-8, so that invalid bytes are not replaced.
	Encoding encoding.Encoding
}

var builtin = map[string]Charset{
	"auto":    {Auto, encoding.Nop},
	"binary":  {Binary, encoding.Nop},
	"utf8":    {UTF8, encoding.Nop},
	"utf16":   {UTF16, unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	"utf16le": {UTF16LE, unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	"utf16be": {UTF16BE, unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
}

// aliases has common spellings that neither index knows.
var aliases = map[string]string{"latin9": "iso-8859-15", "cp932": "shift_jis", "cp874": "windows-874", "koi8r": "koi8-r"}

// shorten removes the differences between spellings such as Windows_1252 and cp-1252.
var shorten = strings.NewReplacer("-", "", "_", "", "windows", "cp")

// Lookup accepts the constants, and the names and aliases of IANA and of the WHATWG Encoding
// Standard, in any case.
func Lookup(name string) (Charset, error) {
	name = strings.ToLower(strings.TrimSpace(name))
	short := shorten.Replace(name)
	if c, ok := builtin[short]; ok {
		return c, nil
	}
	// IANA is first, because the WHATWG takes ISO 8859-1 and ASCII for Windows-1252.
	for _, find := range []func(string) (encoding.Encoding, error){ianaindex.IANA.Encoding, htmlindex.Get} {
		for _, spelling := range []string{name, short, aliases[short]} {
			switch page, err := find(spelling); {
			case err != nil || page == nil:
			case page == unicode.UTF8:
				return builtin["utf8"], nil
			case extendsASCII(page):
				return Charset{name, page}, nil
			}
		}
	}
	return Charset{}, fmt.Errorf("%q is not a supported encoding; use auto, binary, utf-8, utf-16le, utf-16be, or a name such as windows-1252, iso-8859-2 or shift_jis", name)
}

// extendsASCII rules out EBCDIC and encodings with shift states, because the file connector finds
// lines before it decodes them.
func extendsASCII(page encoding.Encoding) bool {
	const ascii = "a\r\n\x1b$B~{"
	text, err := page.NewDecoder().String(ascii)
	return err == nil && text == ascii
}

// IsCodePage reports whether c is none of the constants.
func (c Charset) IsCodePage() bool {
	_, ok := builtin[shorten.Replace(c.Name)]
	return !ok
}

// Marked returns the encoding that the byte order mark at the start of a file selects.
// plaintext.NewDecoder follows the same marks, but does not tell which one it has found.
func Marked(start []byte) (c Charset, found bool) {
	switch {
	case bytes.HasPrefix(start, []byte("\ufeff")):
		return builtin["utf8"], true
	case bytes.HasPrefix(start, []byte("\xff\xfe")):
		return builtin["utf16le"], true
	case bytes.HasPrefix(start, []byte("\xfe\xff")):
		return builtin["utf16be"], true
	}
	return Charset{}, false
}
