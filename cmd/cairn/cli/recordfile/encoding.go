package recordfile

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"unicode/utf8"

	"cairn/engine/format/charset"
)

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

// signatureBytesMax is enough for each of notText, and for a byte order mark.
const signatureBytesMax = 16

// setEncoding sets the encoding, and verifies that the whole file is valid in it. A byte order mark
// overrides the named encoding, unless that is binary.
func (t *text) setEncoding(name string) (err error) {
	t.charset, err = charset.Lookup(cmp.Or(name, charset.Auto))
	if err != nil || t.isBinary() {
		return err
	}
	start, err := io.ReadAll(io.LimitReader(t.raw(), signatureBytesMax))
	if err != nil {
		return err
	}
	for _, kind := range notText {
		if bytes.HasPrefix(start, []byte(kind.signature)) {
			return errorAt(1, "the file is %s", kind.advice)
		}
	}
	if marked, found := charset.Marked(start); found {
		t.charset = marked
	}
	switch t.charset.Name {
	case charset.UTF16:
		return errorAt(1, "the file has no byte order mark; use --encoding utf-16le or --encoding utf-16be")
	case charset.UTF16LE, charset.UTF16BE:
		return checkUTF16(t.raw(), t.charset.Name == charset.UTF16BE)
	}
	return checkDecoded(t.decoded(nil), t.charset)
}

// checkDecoded finds the signs that a file is not in UTF-8, or not in the named code page.
func checkDecoded(decoded io.Reader, c charset.Charset) error {
	chunks := bufio.NewScanner(decoded)
	chunks.Buffer(make([]byte, 64<<10), 64<<10)
	chunks.Split(scanWholeRunes)
	for line := 1; chunks.Scan(); line += bytes.Count(chunks.Bytes(), []byte("\n")) {
		chunk := chunks.Bytes()
		if utf8.Valid(chunk) && bytes.IndexByte(chunk, 0) < 0 && !bytes.Contains(chunk, []byte("\ufffd")) {
			continue
		}
		if err := checkRunes(chunk, line, c); err != nil {
			return err
		}
	}
	return chunks.Err()
}

// scanWholeRunes is a bufio.SplitFunc that returns all text but an incomplete character at its end.
func scanWholeRunes(text []byte, atEOF bool) (int, []byte, error) {
	end := len(text)
	for i := max(end-utf8.UTFMax+1, 0); i < end && !atEOF; i++ {
		if !utf8.FullRune(text[i:]) {
			end = i
		}
	}
	if end == 0 {
		return 0, nil, nil
	}
	return end, text[:end], nil
}

// checkRunes is checkDecoded for a part of the text, which begins on the given line.
func checkRunes(text []byte, line int, c charset.Charset) error {
	for len(text) > 0 {
		char, size := utf8.DecodeRune(text)
		switch {
		case char == '\n':
			line++
		case char == 0 && c.Name != charset.UTF8:
			return errorAt(line, "the text has a NUL byte; for UTF-16 without a byte order mark, use --encoding utf-16le as on Windows or utf-16be, or keep the NUL bytes with --encoding utf-8")
		case char == utf8.RuneError && size == 1:
			return errorAt(line, "the text is not valid UTF-8; save the file as UTF-8, or name its encoding, as in --encoding windows-1252")
		case char == utf8.RuneError && c.IsCodePage():
			return errorAt(line, "the text is not valid %s; name the file's encoding with --encoding", c.Name)
		}
		text = text[size:]
	}
	return nil
}

// checkUTF16 finds the faults that the decoder would silently replace with U+FFFD. It reads the raw
// bytes, because valid UTF-16 can contain that character too.
func checkUTF16(raw io.Reader, bigEndian bool) error {
	r := bufio.NewReader(raw)
	otherOrder := charset.UTF16BE
	if bigEndian {
		otherOrder = charset.UTF16LE
	}
	line := 1
	wantLow := false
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
		if rune(high)<<8|rune(low) == charset.SwappedLineFeed {
			return errorAt(line, "the file has the other byte order of UTF-16; use --encoding %s", otherOrder)
		}
		wantLow = high&0xfc == 0xd8
		if high == 0 && low == '\n' {
			line++
		}
	}
}

// errStreamEncoding is for a stream, whose encoding cannot be verified in advance.
func errStreamEncoding(line int) error {
	return errorAt(line, "the text is not valid UTF-8; to name its encoding, add --file - and --encoding")
}
