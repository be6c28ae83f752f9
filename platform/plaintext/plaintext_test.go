package plaintext

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"golang.org/x/text/encoding/charmap"
	"pgregory.net/rapid"
)

func TestFilesAsEditorsSaveThem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.String().Draw(t, "text")
		encode := func(order binary.AppendByteOrder) (b []byte) {
			for _, unit := range utf16.Encode([]rune("\ufeff" + want)) {
				b = order.AppendUint16(b, unit)
			}
			return b
		}
		for name, file := range map[string][]byte{
			"UTF-8":    []byte("\ufeff" + want),
			"UTF-16LE": encode(binary.LittleEndian),
			"UTF-16BE": encode(binary.BigEndian),
		} {
			if got := Decode(file); string(got) != want {
				t.Errorf("%s: %q, want %q", name, got, want)
			}
			if got := DecodeFrom(file, charmap.Windows1252); string(got) != want {
				t.Errorf("%s, with another encoding named: %q, want %q", name, got, want)
			}
		}
	})
}

func TestOtherFilesStayAsTheyAre(t *testing.T) {
	for _, text := range []string{"", "1", "\xff", "12\n", "dataDir=/d\xe9\n", "a\x00b\x00"} {
		if got := Decode([]byte(text)); string(got) != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestTextRefusesOtherEncodings(t *testing.T) {
	for file, want := range map[string]string{
		"a\nK\xfcche":       "line 2 is not valid UTF-8",
		"\ufeffa\nK\xfcche": "line 2 is not valid UTF-8",
		"a\x00\n\x00":       "line 1 has a NUL byte",
		"\x00\xfc\x00\n":    "line 1 has a NUL byte",
	} {
		if _, err := Text([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", file, err, want)
		}
	}
}

func TestAFileThatIsNoSettings(t *testing.T) {
	if _, err := ReadFile("/dev/zero"); err == nil || !strings.Contains(err.Error(), "larger than") {
		t.Error(err)
	}
	name := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(name, make([]byte, BytesMax), 0o600); err != nil {
		t.Fatal(err)
	}
	if b, err := ReadFile(name); err != nil || len(b) != BytesMax {
		t.Errorf("%d bytes, %v", len(b), err)
	}
}
