package plaintext

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"pgregory.net/rapid"
)

func TestFilesAsEditorsSaveThem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := "a" + rapid.String().Draw(t, "text")
		encode := func(order binary.AppendByteOrder, mark bool) []byte {
			var b []byte
			units := utf16.Encode([]rune(want))
			if mark {
				units = slices.Concat([]uint16{0xfeff}, units)
			}
			for _, u := range units {
				b = order.AppendUint16(b, u)
			}
			return b
		}
		for name, b := range map[string][]byte{
			"UTF-8 with a mark": append([]byte("\xef\xbb\xbf"), want...),
			"UTF-16LE":          encode(binary.LittleEndian, true), "UTF-16BE": encode(binary.BigEndian, true),
			"UTF-16LE without a mark": encode(binary.LittleEndian, false), "UTF-16BE without a mark": encode(binary.BigEndian, false),
		} {
			if got, marked := Decode(b); string(got) != want || !marked {
				t.Errorf("%s: %q, marked %v, want %q", name, got, marked, want)
			}
		}
	})
}

func TestOtherFilesStayAsTheyAre(t *testing.T) {
	for _, text := range []string{"", "1", "12\n", "dataDir=/d\xe9\n", "\x00\x00"} {
		if got, marked := Decode([]byte(text)); string(got) != text || marked {
			t.Errorf("%q became %q", text, got)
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
