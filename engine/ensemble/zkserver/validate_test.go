package zkserver

import (
	"os"
	"strings"
	"testing"
)

// The file says of each text whether Java's X500Principal takes it as a name.
func TestSubjectsThatJavaTakes(t *testing.T) {
	b, err := os.ReadFile("testdata/subjects.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSuffix(string(b), "\n"), "\n")
	if len(lines) < 50 {
		t.Fatalf("%d lines", len(lines))
	}
	for _, line := range lines {
		takes, text, _ := strings.Cut(line, "\t")
		if validSubject(text) != (takes == "ok") {
			t.Errorf("%s: Java says %s", text, takes)
		}
	}
	for text, ok := range map[string]bool{"anna": true, "a/b": true, "a/b@C": true, "a@C": true, "a/b/c@D": false, "a@b@c": false, "@": true} {
		if validPrincipal(text) != ok {
			t.Errorf("%s: %v", text, !ok)
		}
	}
}
