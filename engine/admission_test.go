package engine_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var servesTLS = regexp.MustCompile(`\btls\.(Server|Listen|NewListener)\(|ServeTLS\(`)

// Only the link between nodes is exempt from the CPU budget for logins.
func TestHandshakesUseTheLoginBudget(t *testing.T) {
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") || within(path, "link") {
			return err
		}
		text, err := os.ReadFile(path)
		if servesTLS.Match(text) {
			t.Errorf("%s serves TLS by itself: use admission.Handshake", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
