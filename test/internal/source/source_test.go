package source

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestFaultsOfOnePlatform(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":           {Data: []byte("module m\n\ngo 1.24\n")},
		"a/a.go":           {Data: []byte("package a\n\nimport \"m/b\"\n\nfunc F() int { return b.Size }\n")},
		"b/b.go":           {Data: []byte("package b\n\n")},
		"b/limit_linux.go": {Data: []byte("package b\n\nconst Size = 1 << 32\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	for platform, want := range map[string]string{
		"linux/arm64":   "<nil>",
		"linux/arm":     "overflows",
		"windows/amd64": "undefined: b.Size",
	} {
		_, err := Load(Config{Dir: dir, Platform: platform})
		if got := fmt.Sprint(err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", platform, got, want)
		}
	}
}
