package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/platform/host"
)

// The commands change the user of the whole process, so this test is not parallel.
func TestRootLeavesAStoppedNodeItsFiles(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 65534
	data := t.TempDir()
	if err := os.Chmod(filepath.Dir(data), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(data, user, user); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		"restore --from-zookeeper " + zooKeeperData,
		"cluster rejoin --discard",
	} {
		if r := cairn("", append(strings.Fields(line), "--data", data)...); r.code != cli.ExitOK {
			t.Fatalf("%+v", r)
		}
		err := filepath.Walk(data, func(path string, info fs.FileInfo, err error) error {
			if err == nil && host.InodeOf(info).UID != user {
				t.Errorf("after %s, %s belongs to user %d", line, path, host.InodeOf(info).UID)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
