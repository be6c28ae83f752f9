package recordfile

import (
	"strings"
	"testing"
)

func TestAFileInAnotherEncodingIsRefusedWithTheFlag(t *testing.T) {
	for _, c := range []struct{ content, named, want string }{
		{encode("windows-1252", "city\nZürich\n"), "", "line 2: the text is not valid UTF-8"},
		{"\ufeffcity\nZ\xfcrich\n", "", "line 2: the text is not valid UTF-8"},
		{encode("utf-16le", "city\n"), "", "line 1: the text has a NUL byte"},
		{encode("utf-16be", "city\n"), "", "line 1: the text has a NUL byte"},
		{encode("utf-16le", "city\n"), "windows-1252", "line 1: the text has a NUL byte"},
		{encode("utf-16be", "city\n"), "utf-16", "line 1: the file has no byte order mark"},
		{"city\n\xff\n", "shift_jis", "line 2: the text is not valid shift_jis"},
	} {
		_, err := Open("a.txt", strings.NewReader(c.content), int64(len(c.content)), Options{Encoding: c.named})
		if err == nil || !strings.HasPrefix(err.Error(), c.want) || !strings.Contains(err.Error(), "--encoding") {
			t.Errorf("%q as %q: %v, want %q", c.content, c.named, err, c.want)
		}
	}
}

func TestAStreamInAnotherEncodingYieldsNoRecord(t *testing.T) {
	for _, format := range []Format{JSONLines, JSON, Export} {
		for _, content := range []string{encode("utf-16le", "12\n"), encode("utf-16be", "\ufeff{}\n"), "\"Z\xfcrich\"\n"} {
			err := Stream(strings.NewReader(content), Options{Format: format}, func(r Record) error {
				t.Errorf("%s: %q yields %q", format, content, r.Value)
				return nil
			})
			if err == nil || !strings.Contains(err.Error(), "--encoding") {
				t.Errorf("%s: %q: %v", format, content, err)
			}
		}
	}
}
