package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/platform/vfs"
)

func TestALogDirectoryOfAnotherClusterIsNotChanged(t *testing.T) {
	t.Parallel()
	logs := t.TempDir()
	owner, other := testConfig(t.TempDir()), testConfig(t.TempDir())
	owner.Kafka.Settings["log.dirs"] = logs
	n := open(t, owner)
	if err := kafkaClient(t, n, kgo.AllowAutoTopicCreation()).ProduceSync(inTime(t), &kgo.Record{Topic: "t", Value: []byte("0")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	closeNode(t, n)
	refused := func(cfg Config) {
		t.Helper()
		cfg.Kafka.Settings["log.dirs"] = logs
		before := fmt.Sprint(vfs.OS().List(logs))
		_, checked := Check(cfg, vfs.OS())
		_, opened := Open(cfg, testDeps())
		for _, err := range []error{checked, opened} {
			if !strings.Contains(fmt.Sprint(err), "another cairn cluster") || fmt.Sprint(vfs.OS().List(logs)) != before {
				t.Fatalf("got %v", err)
			}
		}
	}
	closeNode(t, open(t, other))
	refused(other)
	// A node with a new identity recognizes the directory by its cluster's ID.
	for _, name := range []string{"box.toml", "box.toml.copy"} {
		if err := os.Remove(filepath.Join(owner.Data, name)); err != nil {
			t.Fatal(err)
		}
	}
	n = open(t, owner)
	consumeAll(t, kafkaClient(t, n, kgo.ConsumeTopics("t")), 1)
	closeNode(t, n)
	// A new cluster also refuses a directory of an older release.
	if err := os.Remove(filepath.Join(logs, "cairn-owner")); err != nil {
		t.Fatal(err)
	}
	refused(testConfig(t.TempDir()))
}
