package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/data"
	"cairn/engine/storage/seglog"
	"cairn/platform/vfs"
)

// copyOfLiveJournal returns a copy of a log directory whose journal is in use, as a crash leaves it.
func copyOfLiveJournal(t *testing.T, s *testNode) string {
	t.Helper()
	topics := filepath.Join(s.data, "topics")
	s.do("", "topic create readings --partitions 20")
	var lines strings.Builder
	for key := range 200 {
		fmt.Fprintf(&lines, "%d:v\n", key)
	}
	for deadline := time.Now().Add(time.Minute); ; {
		r := s.do(lines.String(), "produce readings --key-separator :")
		if r.code != cli.ExitOK || time.Now().After(deadline) {
			t.Fatalf("the journal does not start: %+v", r)
		}
		if live, _ := seglog.JournalLive(vfs.OS(), topics); live {
			break
		}
	}
	to := filepath.Join(t.TempDir(), "logs")
	if err := os.CopyFS(to, os.DirFS(topics)); err != nil {
		t.Fatal(err)
	}
	return to
}

func TestDataReplay(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	logs, data := copyOfLiveJournal(t, s), t.TempDir()
	config := filepath.Join(data, "cairn.toml")
	for name, text := range map[string]string{
		config:                          fmt.Sprintf("data = %q\n[kafka]\n\"log.dirs\" = \"%s/absent,%s\"\n", data, data, logs),
		filepath.Join(data, "box.toml"): "format = 1\nid = 1\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	dump := "dump " + logs + "/readings-0/00000000000000000000.log"
	for _, step := range []struct {
		line      string
		code      int
		out, errs string
	}{
		{"data replay --data " + s.data, cli.ExitFailed, "", "a node is running"},
		{"data replay --data " + logs, cli.ExitFailed, "", "is not a node's data directory"},
		{dump, cli.ExitOK, "crc_ok:true", "cairn data replay"},
		{"data replay --config " + config, cli.ExitOK, "absent does not exist: nothing to replay\n" + logs + ": replayed the commit journal\n", "absent. If its disk is not mounted"},
		{"data replay --data " + data, cli.ExitOK, "nothing to replay", "If the node sets log.dirs"},
		{"data replay --json --config " + config, cli.ExitOK, `"directory":"` + logs + `","replayed":false`, "absent. If its disk is not mounted"},
		{dump, cli.ExitOK, "crc_ok:true", ""},
	} {
		r := cairn("", strings.Fields(step.line)...)
		if r.code != step.code || !strings.Contains(r.out, step.out) || !strings.Contains(r.errs, step.errs) || step.errs == "" && r.errs != "" {
			t.Errorf("got %+v, want %+v", r, step)
		}
	}
}

// The package scripts skip the replay if the directory "is not a node's data directory".
func TestDataReplayDoesNotMistakeAnUnreadableDirectoryForAnEmptyOne(t *testing.T) {
	t.Parallel()
	data, want := t.TempDir(), "cannot read the data directory"
	// A link to itself is unreadable even for root.
	if err := os.Symlink("box.toml", filepath.Join(data, "box.toml")); err != nil {
		t.Fatal(err)
	}
	if r := cairn("", "data", "replay", "--data", data); r.code != cli.ExitFailed || !strings.Contains(r.errs, want) {
		t.Errorf("got %+v, want %q", r, want)
	}
	if os.Geteuid() == 0 {
		return
	}
	denied := filepath.Join(data, "denied")
	if err := os.Mkdir(denied, 0o400); err != nil {
		t.Fatal(err)
	}
	if r := cairn("", "data", "replay", "--data", denied); r.code != cli.ExitFailed || !strings.Contains(r.errs, "with sudo") {
		t.Errorf("got %+v, want advice to use sudo", r)
	}
}

func TestDataReplayWarnsOnlyWithoutALogDirectory(t *testing.T) {
	t.Parallel()
	mountPoint := t.TempDir()
	if text := data.AbsenceWarning("/data", mountPoint); !strings.Contains(text, "not mounted") {
		t.Errorf("the warning for an empty mount point is %q", text)
	}
	if err := os.WriteFile(filepath.Join(mountPoint, "meta.properties"), []byte("version=1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if text := data.AbsenceWarning("/data", mountPoint); text != "" {
		t.Errorf("the warning for a log directory is %q", text)
	}
}
