package main

import (
	"io"
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"cairn/cmd/cairn/cli"
	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/znode"
	"cairn/platform/vfs"
)

// zooKeeperData was written by a real ZooKeeper.
const zooKeeperData = "../../engine/ensemble/dump/testdata/3.9.5"

func TestBackupAndRestore(t *testing.T) {
	s := serveNode(t)
	dir := t.TempDir()
	file, export := filepath.Join(dir, "tree"), filepath.Join(dir, "zookeeper")
	s.report([]step{
		{line: "zk create /app one"},
		{line: "backup --znodes --to " + file, out: []string{"4 znodes", "Skipped 0 ephemeral znodes."}, errs: "no topics, records or group offsets"},
		{line: "zk set-acl /app world:anyone:cdrwa,ip:127.0.0.1:r"},
		{line: "restore --quiet " + file, code: cli.ExitFailed, errs: "deletes 0 znodes, and overwrites the data of 0 and the ACL of 1"},
		{line: "zk delete /app"},
		{line: "zk create /app"},
		{line: "restore " + file, code: cli.ExitFailed, errs: "overwrites the data of 1 and the ACL of 0"},
		{line: "zk set /app two"},
		{line: "zk create /later"},
		{line: "restore " + file, code: cli.ExitFailed, errs: "deletes 1 znode, and overwrites the data of 1"},
		{line: "restore --from-zookeeper " + zooKeeperData, code: cli.ExitFailed, errs: "a script needs --yes"},
		{line: "zk get /app", out: []string{"two"}},
		{line: "restore --yes " + file, out: []string{"Restored 4 znodes", "All ZooKeeper client sessions have expired"}},
		{line: "zk get /app", out: []string{"one"}},
		{line: "zk ls /later", code: cli.ExitFailed, errs: "node does not exist"},
		{line: "backup --to-zookeeper " + export, out: []string{"snapshot.1000"}},
		{line: "backup --to-zookeeper " + export, code: cli.ExitFailed, errs: "already contains ZooKeeper data"},
		{line: "restore --yes --from-zookeeper " + zooKeeperData, out: []string{"Read snapshot.21", "Restored 19 znodes", "Skipped 1 ephemeral znode."}},
		{line: "zk get /m/x", out: []string{"set"}},
		{line: "restore --yes --from-zookeeper " + export, out: []string{"Restored 4 znodes"}},
		{line: "zk get /app", out: []string{"one"}},
		{line: "backup", code: cli.ExitUsage, errs: "specify either a file with --to"},
		{line: "backup --users --to-zookeeper y", code: cli.ExitUsage, errs: "--users requires --to"},
		{line: "backup --to x --to-zookeeper y", code: cli.ExitUsage, errs: "specify either a file with --to"},
		{line: "restore", code: cli.ExitUsage, errs: "specify either a backup file"},
		{line: "restore x --from-zookeeper y", code: cli.ExitUsage, errs: "specify either a backup file"},
		{line: "restore " + filepath.Join(dir, "nothing"), code: cli.ExitFailed, errs: "no such file"},
		{line: "restore --from-zookeeper " + dir + "/nothing", code: cli.ExitFailed, errs: "no ZooKeeper data"},
	})
	snapshots, err := filepath.Glob(filepath.Join(export, "version-2", "*"))
	if err != nil || len(snapshots) != 1 {
		t.Fatalf("%v, %v", snapshots, err)
	}
	s.report([]step{{line: "restore " + snapshots[0], out: []string{"Restored 4 znodes"}}})
	// A file that is cut or damaged is refused, and nothing is changed; one that is there stays
	// until a new one is whole.
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	short := filepath.Join(dir, "short")
	if err := os.WriteFile(short, whole[:len(whole)-10], 0o600); err != nil {
		t.Fatal(err)
	}
	s.report([]step{
		{line: "restore " + short, code: cli.ExitFailed, errs: "truncated frame"},
		{line: "zk get /app", out: []string{"one"}},
	})
	// Into a directory.
	data := filepath.Join(dir, "data")
	for _, r := range []result{
		cairn("", "restore", "--data", data, short),
		cairn("", "restore", "--data", s.data, file),
		cairn("", "restore", "--data", data, "--memory", "much", file),
	} {
		if r.code == cli.ExitOK {
			t.Errorf("%s: %s%s", r.line, r.out, r.errs)
		}
	}
	large := znode.NewBackup(1, 0)
	for _, n := range []znode.Node{{Path: "/", Kind: znode.Persistent}, {Path: "/x", Kind: znode.Persistent, Data: make([]byte, 17<<20)}} {
		if err := large.Add(n); err != nil {
			t.Fatal(err)
		}
	}
	beyond := filepath.Join(dir, "beyond")
	if err := vfs.ReplaceFile(vfs.OS(), beyond, func(w io.Writer) error { return dump.Write(w, large) }); err != nil {
		t.Fatal(err)
	}
	if r := cairn("", "restore", "--data", data, "--memory", "64MiB", beyond); r.code != cli.ExitFailed || !strings.Contains(r.errs, "up to 16 MiB of znodes: raise --memory") {
		t.Errorf("%+v", r)
	}
	if r := cairn("", "restore", "--json", "--data", data, file); r.code != cli.ExitOK || r.rows(t)[0]["nodes"] != 4.0 || r.rows(t)[0]["zxid"] == "0x0" {
		t.Errorf("%+v", r)
	}
	if r := cairn("", "restore", "--data", data, file); r.code != cli.ExitFailed || !strings.Contains(r.errs, "the data directory is not empty") {
		t.Errorf("%+v", r)
	}
	if r := cairn("", "backup", "--znodes", "--to", file, "--http", "127.0.0.1:1"); r.code != cli.ExitUnready {
		t.Errorf("%+v", r)
	}
	if b, err := os.ReadFile(file); err != nil || string(b) != string(whole) {
		t.Errorf("a backup that failed has changed the file: %v", err)
	}
}

// Who may not is told what it takes.
func TestBackupOfAClosedTree(t *testing.T) {
	s := serveNode(t)
	file := filepath.Join(t.TempDir(), "tree")
	s.report([]step{{line: "zk create /app one"}})
	conn, _, err := zk.Connect([]string{s.at["zookeeper"].String()}, 10*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.AddAuth("digest", []byte("owner:secret")); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.SetACL("/", zk.DigestACL(zk.PermAll, "owner", "secret"), -1); err != nil {
		t.Fatal(err)
	}
	s.report([]step{
		{line: "backup --znodes --to " + file, code: cli.ExitFailed, errs: "--auth user:password"},
		{line: "backup --znodes --auth owner:guess --to " + file, code: cli.ExitFailed, errs: "--auth user:password"},
		{line: "backup --znodes --auth owner:secret --to " + file, out: []string{"4 znodes"}},
		{line: "restore " + file, code: cli.ExitFailed, errs: "--auth user:password"},
		{line: "restore --auth owner:secret " + file, out: []string{"Restored 4 znodes"}},
	})
}
