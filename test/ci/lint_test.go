package ci

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The linter silently skips a file whose build tag is not in its configuration.
func TestTheLinterHasTheTagOfEverySuite(t *testing.T) {
	config, err := os.ReadFile(filepath.Join(root, ".golangci.yml"))
	if err != nil {
		t.Fatal(err)
	}
	list := regexp.MustCompile(`(?m)^  build-tags:\n(    .*\n)+`).Find(config)
	folders, err := os.ReadDir(filepath.Join(root, "test/suites"))
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range folders {
		name := folder.Name()
		if hasTaggedTests(name) && !strings.Contains(string(list), "    - "+name+"\n") {
			t.Errorf("add %s to build-tags in .golangci.yml", name)
		}
	}
}
