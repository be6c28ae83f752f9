package recordfile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	utf "golang.org/x/text/encoding/unicode"
)

// Binary is the name of the pseudo-encoding that passes the bytes of each line through unchanged.
const Binary = "binary"

const (
	utf8Name    = "utf-8"
	westernName = "windows-1252"
)

var encodings = map[string]encoding.Encoding{
	Binary: nil, utf8Name: nil,
	"utf-16le": utf.UTF16(utf.LittleEndian, utf.IgnoreBOM), "utf-16be": utf.UTF16(utf.BigEndian, utf.IgnoreBOM),
	"windows-874": charmap.Windows874, "windows-1250": charmap.Windows1250, "windows-1251": charmap.Windows1251,
	westernName: charmap.Windows1252, "windows-1253": charmap.Windows1253, "windows-1254": charmap.Windows1254,
	"windows-1255": charmap.Windows1255, "windows-1256": charmap.Windows1256, "windows-1257": charmap.Windows1257,
	"windows-1258": charmap.Windows1258, "iso-8859-1": charmap.ISO8859_1, "iso-8859-2": charmap.ISO8859_2,
	"iso-8859-15": charmap.ISO8859_15, "koi8-r": charmap.KOI8R, "macintosh": charmap.Macintosh,
	"ibm437": charmap.CodePage437, "ibm850": charmap.CodePage850,
}

// Encodings returns the valid values of Options.Encoding, sorted.
func Encodings() []string { return slices.Sorted(maps.Keys(encodings)) }

// EncodingName converts a common spelling of an encoding, such as UTF8, cp1252 or latin1, to the
// name that Encodings lists. The second result is false if the encoding is not supported.
func EncodingName(spelling string) (string, bool) {
	plain := strings.NewReplacer("-", "", "_", "", "windows", "cp", "ibm", "cp", "latin1", "iso88591", "latin-1", "iso88591")
	for name := range encodings {
		if plain.Replace(name) == plain.Replace(strings.ToLower(spelling)) {
			return name, true
		}
	}
	return "", false
}

// notText lists the signatures of files that users may mistake for supported ones.
var notText = []struct{ signature, advice string }{
	{"PK\x03\x04", "an Excel or OpenDocument workbook, or a ZIP archive: save the sheet as CSV"},
	{"\xd0\xcf\x11\xe0", "an Excel workbook: save the sheet as CSV"},
	{"\x1f\x8b", "compressed with gzip: decompress it first"},
	{"\x28\xb5\x2f\xfd", "compressed with zstd: decompress it first"},
	{`"TOB1","`, "in Campbell Scientific's binary format: convert it to TOA5"},
	{`"TOB3","`, "in Campbell Scientific's binary format: convert it to TOA5"},
	{"PAR1\x15", "in the Parquet format: convert it to CSV or JSON Lines"},
	{"\xff\xfe\x00\x00", "in UTF-32: save it as UTF-8"},
	{"\x00\x00\xfe\xff", "in UTF-32: save it as UTF-8"},
}

var byteOrderMarks = map[string]string{utf8Name: "\xef\xbb\xbf", "utf-16le": "\xff\xfe", "utf-16be": "\xfe\xff"}

// detectEncoding sets the encoding. A byte-order mark overrides the requested encoding, unless that
// is Binary.
func (t *text) detectEncoding(name string) error {
	if _, ok := encodings[name]; !ok && name != "" {
		return fmt.Errorf("unknown encoding %q", name)
	}
	if t.encodingName = name; name == Binary {
		return nil
	}
	first, err := io.ReadAll(io.LimitReader(t.raw(), 1024))
	if err != nil {
		return err
	}
	for _, kind := range notText {
		if bytes.HasPrefix(first, []byte(kind.signature)) {
			return errorAt(1, "the file is %s", kind.advice)
		}
	}
	for marked, mark := range byteOrderMarks {
		if bytes.HasPrefix(first, []byte(mark)) {
			name, t.start = marked, int64(len(mark))
		}
	}
	if name == "" {
		name = unmarkedUTF16(first)
	}
	if name == "" || name == utf8Name {
		if name, err = t.utf8OrWestern(name == ""); err != nil {
			return err
		}
	}
	t.encodingName, t.encoding = name, encodings[name]
	if strings.HasPrefix(name, "utf-16") {
		return checkUTF16(t.raw(), name == "utf-16be")
	}
	return nil
}

// unmarkedUTF16 recognizes UTF-16 without a byte-order mark by the zero bytes of its ASCII
// characters. It returns "" for other text.
func unmarkedUTF16(first []byte) string {
	var zeros [2]int
	for i, c := range first {
		if c == 0 {
			zeros[i%2]++
		}
	}
	switch enough := max(len(first)/8, 1); {
	case zeros[1] > enough && zeros[1] > 4*zeros[0]:
		return "utf-16le"
	case zeros[0] > enough && zeros[0] > 4*zeros[1]:
		return "utf-16be"
	}
	return ""
}

// checkUTF16 finds the faults that the decoder would silently replace with U+FFFD.
func checkUTF16(raw io.Reader, bigEndian bool) error {
	r, line, wantLow := bufio.NewReader(raw), 1, false
	for unit := make([]byte, 2); ; {
		_, err := io.ReadFull(r, unit)
		if err == io.EOF && !wantLow {
			return nil
		} else if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
			return err
		}
		high, low := unit[1], unit[0]
		if bigEndian {
			high, low = low, high
		}
		if err != nil || wantLow != (high&0xfc == 0xdc) {
			return errorAt(line, "the file is not valid UTF-16: a character is incomplete")
		}
		if wantLow = high&0xfc == 0xd8; high == 0 && low == '\n' {
			line++
		}
	}
}

// utf8OrWestern verifies that the file is UTF-8. If it is not, and mayGuess is true, the file may
// instead be Western European text in Windows-1252, which Excel writes by default.
func (t *text) utf8OrWestern(mayGuess bool) (name string, _ error) {
	r, line := bufio.NewReaderSize(t.raw(), 64<<10), 1
	var invalid error
	for multibyte := false; invalid == nil; {
		switch c, size, err := r.ReadRune(); {
		case err == io.EOF:
			return utf8Name, nil
		case err != nil:
			return "", err
		case c == '\n':
			line++
		case c == utf8.RuneError && size == 1:
			invalid = errorAt(line, "the text is not valid UTF-8; save the file as UTF-8, or name its encoding, as in --encoding windows-1250")
			mayGuess = mayGuess && !multibyte
		case size > 1:
			multibyte = true
		}
	}
	if !mayGuess {
		return "", invalid
	}
	western, err := isWestern(t.raw())
	if err != nil {
		return "", err
	} else if !western {
		return "", invalid
	}
	t.guessed = true
	return westernName, nil
}

// isWestern reports whether the bytes, read as Windows-1252, look like Western European text. Text
// in other code pages usually decodes to long runs of accented letters, or to symbols inside words.
// Text in UTF-8 decodes to pairs such as "Ã©".
func isWestern(raw io.Reader) (bool, error) {
	r := bufio.NewReaderSize(charmap.Windows1252.NewDecoder().Reader(raw), 64<<10)
	for around := [4]rune{' ', ' ', ' ', ' '}; ; {
		c, _, err := r.ReadRune()
		if err == io.EOF {
			c = ' '
		} else if err != nil {
			return false, err
		}
		around = [4]rune{around[1], around[2], around[3], c}
		if !fitsWestern(around[0], around[1], around[2], around[3]) {
			return false, nil
		} else if err == io.EOF {
			return true, nil
		}
	}
}

// fitsWestern reports whether c is plausible between its neighbours.
func fitsWestern(earlier, before, c, after rune) bool {
	accented := func(r rune) bool { return r >= 'À' && unicode.IsLetter(r) }
	switch {
	case c < utf8.RuneSelf:
		return c != 0
	case strings.ContainsRune("ÐðÞþÝýŠšŽžŸƒˆ", c): // in other code pages, these bytes are common letters
		return false
	case c == 'œ' || c == 'Œ':
		return strings.ContainsRune("uiUI", after)
	case accented(c) && accented(before):
		return !accented(after) && (unicode.IsLetter(earlier) || unicode.IsLetter(after))
	case before == 'Ã' || before == 'Â':
		return false
	case accented(c), strings.ContainsRune("\u00a0’‘“”„«»–—…´°µªº·×", c):
		return true
	case before >= utf8.RuneSelf && before != '\u00a0' && !accented(before): // two symbols in a row
		return false
	case c == '²' || c == '³':
		return before == 'm' || before == 's' || !unicode.IsLetter(before) && !unicode.IsLetter(after)
	case c == '¿' || c == '¡':
		return !unicode.IsLetter(before) && unicode.IsUpper(after)
	}
	return strings.ContainsRune("€£¥¢§©®™±¼½¾÷•‰", c) && !unicode.IsLetter(after) && !accented(before)
}
