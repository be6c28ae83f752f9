package files

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"pgregory.net/rapid"

	"cairn/engine/format/charset"
)

var auto, _ = charset.Lookup(charset.Auto)

// splitAll feeds data to a splitter in reads of the given sizes. A "+" marks a part with more to come.
func splitAll(s splitter, data []byte, readSize func() int) (texts []string) {
	e := newDecoder(formatOf(data, auto), auto)
	for start, end := 0, 0; ; {
		next := s.next(data[start:end], e, end == len(data))
		switch start += next.size; {
		case next.size == 0 && end == len(data):
			return texts
		case next.size == 0:
			end = min(end+readSize(), len(data))
		case next.more:
			texts = append(texts, string(next.text)+"+")
		case len(next.text) > 0:
			texts = append(texts, string(next.text))
		}
	}
}

func encodeUTF16(text string, order binary.AppendByteOrder) (b []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return b
}

func TestAFileGivesTheSameEntriesHoweverItIsSaved(t *testing.T) {
	const clean = "12:00 zu heiß Ċਊ 🔥\n  at pump\n\n  at main\n\n12:01 ok\n"
	holed := strings.Replace(clean, "main\n\n", "main"+hole, 1)
	windows := strings.ReplaceAll(clean, "\n", "\r\n")
	for name, data := range map[string][]byte{
		"clean": []byte(clean), "CRLF": []byte(windows), "BOM": []byte("\ufeff" + clean), "no last newline": []byte(strings.TrimSpace(clean)),
		"UTF-16LE": encodeUTF16("\ufeff"+windows, binary.LittleEndian), "UTF-16BE": encodeUTF16("\ufeff"+clean, binary.BigEndian),
		"hole": append(make([]byte, 5000), clean...),
		"CR":   []byte(strings.ReplaceAll(clean, "\n", "\r")), "hole in a line": []byte(holed), "hole in UTF-16": encodeUTF16("\ufeff"+holed, binary.LittleEndian),
	} {
		for start, want := range map[*regexp.Regexp]string{
			nil:                          `["12:00 zu heiß Ċਊ 🔥" "  at pump" "  at main" "12:01 ok"]`,
			regexp.MustCompile(`^\d\d:`): `["12:00 zu heiß Ċਊ 🔥\n  at pump\n\n  at main" "12:01 ok"]`,
		} {
			if got := fmt.Sprintf("%q", splitAll(splitter{start, 1024}, data, func() int { return 3 })); got != want {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}
		}
	}
}

func TestOversizedLinesAreSplitBetweenCharacters(t *testing.T) {
	const text = "aaa🔥🔥bb\nc\n"
	for want, data := range map[string][]byte{`["aaa🔥+" "🔥bb" "c"]`: []byte(text), `["aa+" "🔥🔥+" "bb" "c"]`: encodeUTF16("\ufeff"+text[1:], binary.LittleEndian)} {
		if got := fmt.Sprintf("%q", splitAll(splitter{bytesMax: 8}, data, func() int { return 1 })); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func checkSplit(t interface{ Fatalf(string, ...any) }, data []byte, multiline bool, readSize func() int) {
	s := splitter{bytesMax: 16}
	if multiline {
		s.start = regexp.MustCompile("^a")
	}
	whole, piecewise := splitAll(s, data, func() int { return len(data) }), splitAll(s, data, readSize)
	if fmt.Sprintf("%q", whole) != fmt.Sprintf("%q", piecewise) {
		t.Fatalf("read at once: %q; in pieces: %q", whole, piecewise)
	}
	if formatOf(data, auto).Units == plainBytes && strings.Count(strings.Join(whole, ""), "b") != strings.Count(string(data), "b") {
		t.Fatalf("bytes are lost or repeated: %q", whole)
	}
}

func TestEntriesDoNotDependOnReads(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		words := rapid.SliceOf(rapid.SampledFrom([]string{"a", "b", "\n", "\r\n", "é", "\xff", "\x00", "\r", hole, "bbbbbbbbbbb"})).Draw(t, "words")
		checkSplit(t, []byte(strings.Join(words, "")), rapid.Bool().Draw(t, "multiline"), func() int { return rapid.IntRange(1, 20).Draw(t, "read") })
	})
}

func FuzzFileEntries(f *testing.F) {
	f.Add([]byte("\ufeffa\r\n b\n\nab"), true)
	f.Add(encodeUTF16("\ufeffa🔥🔥🔥🔥🔥\nb", binary.BigEndian), false)
	f.Fuzz(func(t *testing.T, data []byte, multiline bool) {
		checkSplit(t, data, multiline, func() int { return 5 })
	})
}

func TestRotatedNames(t *testing.T) {
	for name, want := range map[string]string{
		"app.log.1": "[app.log]", "app.log.2.gz": "[app.log app.log.2]", "app.log-20260314": "[app.log]", "app.log.gz": "[app.log]",
		"app.log.2026-03-14": "[app.log app.log.2026 app.log.2026-03]", "app-2026-03-14T08-00-00.log": "[app.log app-2026.log app-2026-03.log]",
		"app.log": "[]", "app-1.log": "[]", "app2": "[]", "app.": "[]", "1": "[]",
	} {
		if got := fmt.Sprint(unrotated(name)); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
