package engine_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// fetchBuilders are the packages that may create a Fetch request, each with its reason. Any other
// package reads partitions with kafkaread.
var fetchBuilders = map[string]string{
	"engine/kafka/kafkaread":        "the shared reader of ranges, for commands, routes, services and backups",
	"engine/broker/remote":          "replication needs fetch sessions, diverging epochs and cairn's tagged fields for followers",
	"engine/servicekit/kafkaclient": "connectors long-poll many partitions of untrusted clusters, and limit each response's size and stalls",
	"engine/broker/kafkaserver":     "it sends none: it allocates the request that it decodes",
}

var buildsFetch = regexp.MustCompile(`kmsg\.(New(Ptr)?FetchRequest\(|FetchRequest\{|Fetch\.Request\()|(new\(|var \w+ )kmsg\.FetchRequest\b`)

func TestFewPackagesBuildFetchRequests(t *testing.T) {
	found := map[string]bool{}
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		name := strings.TrimPrefix(filepath.ToSlash(filepath.Dir(path)), "../")
		if load(t)["cairn/"+name] == nil {
			return nil // the suites in test use clients of their own
		}
		text, err := os.ReadFile(path)
		if err == nil && strings.Contains(string(text), "kmsg.") && buildsFetch.Match(text) {
			found[name] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for name := range found {
		if fetchBuilders[name] == "" {
			t.Errorf("%s builds a Fetch request: use engine/kafka/kafkaread", name)
		}
	}
	for name := range fetchBuilders {
		if !found[name] {
			t.Errorf("%s builds no Fetch request: remove it from the list", name)
		}
	}
}
