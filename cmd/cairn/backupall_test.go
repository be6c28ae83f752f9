package main

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/platform/unixsocket"
)

// onSocket runs a command line as the operator of the server's machine, and checks its exit code and a
// part of its output.
func (s *testNode) onSocket(code int, want, line string) {
	s.t.Helper()
	s.t.Setenv("CAIRN_DATA", s.data)
	r := cairn("a-test-password", strings.Fields(line)...)
	if got := strings.Join(strings.Fields(r.out+r.errs), " "); r.code != code || !strings.Contains(got, want) {
		s.t.Fatalf("%s: exit %d, want %d and %q in\n%s%s", line, r.code, code, want, r.out, r.errs)
	}
}

func TestFullBackupAndRestore(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, content string) {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("pass", "a long passphrase\n")
	write("wrong", "another passphrase\n")
	write("password", "a-test-password\n")
	source, target := serveNode(t), serveNode(t)
	source.report([]step{
		{line: "topic create t --config retention.ms=123456789"},
		{in: "a\nb\n", line: "produce t"},
		{line: "consume t --group g --max 1 --from start", out: []string{"a"}},
		{line: "zk create /app x"},
		// Without users the HTTP port admits local clients, but they are not admins.
		{line: "backup --all --to f --no-encryption", code: 1, errs: "requires an admin"},
		{line: "restore --cancel", code: 1, errs: "requires an admin"},
		{line: "backup --all --to f", code: 2, errs: "no terminal"},
		{line: "backup --all --to f --no-encryption --passphrase-file pass", code: 2, errs: "only one of"},
		{line: "backup --to-zookeeper d --passphrase-file pass", code: 2, errs: "requires --to"},
	})
	source.onSocket(0, "", "user create anna --role admin")
	source.onSocket(0, "", "user create vera --role viewer")
	source.onSocket(0, "1 topic, 1 partition, 2 records, 1 group", "backup --all --to plain --no-encryption")
	source.report([]step{
		{line: "backup --all --to f --no-encryption --user vera --password-file password", code: 1, errs: "admin"},
		{line: "restore plain --user vera --password-file password", code: 1, errs: "admin"},
		{line: "backup --all --to f --passphrase-file pass --user anna --password-file password", errs: "Backing up: 100%"},
	})
	plain, _ := os.ReadFile("plain")
	encrypted, _ := os.ReadFile("f")
	if info, err := os.Stat("f"); err != nil || info.Mode() != 0o600 || bytes.Contains(encrypted, []byte("retention.ms")) || !bytes.Contains(plain, []byte("retention.ms")) {
		t.Fatalf("the backup is not private: %v, %v", info, err)
	}

	write("cut", string(plain[:len(plain)-1]))
	write("cut.age", string(encrypted[:len(encrypted)-1]))
	target.report([]step{{line: "restore plain", code: 1, errs: "set CAIRN_DATA"}})
	target.onSocket(0, "", "consume t --backup plain --from 2")
	target.onSocket(1, "offset 500 is beyond the end", "consume t --backup plain --from 500")
	target.onSocket(1, "no such file", "consume t --backup missing")
	target.onSocket(1, "is damaged", "restore cut")
	target.onSocket(1, "is damaged", "restore cut.age --passphrase-file pass")
	target.onSocket(1, "is wrong", "restore f --passphrase-file wrong")
	target.onSocket(2, "is not encrypted", "restore plain --passphrase-file pass")
	target.onSocket(2, "running node", "restore plain --data "+filepath.Join(t.TempDir(), "d"))
	target.onSocket(0, "f is intact", "restore f --check --passphrase-file pass")
	target.onSocket(1, "", "zk get /app")
	target.onSocket(1, "no unfinished restore", "restore --cancel")

	interrupt := func() { // the node gets everything but the end of the backup
		at := cli.LocalSocket(unixsocket.Path(target.data)).Console()
		if _, err := at.Send(t.Context(), http.MethodPost, "/api/v1/restore", "application/octet-stream", bytes.NewReader(plain[:len(plain)-1])); err == nil {
			t.Fatal("the node restored a truncated backup")
		}
		target.onSocket(0, "t", "topic list")
	}
	interrupt()
	target.onSocket(1, "a restore or an import from Kafka has not finished", "doctor")
	target.onSocket(1, "until `cairn restore` has completed", "topic create u")
	target.onSocket(1, "unfinished restore", "backup --all --to g --no-encryption")
	target.onSocket(0, "Canceled", "restore --cancel")
	target.onSocket(0, "", "topic create t")
	target.onSocket(1, "has the topic t", "restore plain")
	target.onSocket(0, "", "topic delete t")
	target.onSocket(0, "", "zk create /live y")
	target.onSocket(1, "deletes 1 znode, and overwrites the data of 0", "restore plain")
	target.onSocket(0, "y", "zk get /live")
	target.onSocket(0, "Restored plain: 1 topic", "restore plain --yes")
	target.onSocket(1, "does not exist", "zk get /live")
	target.onSocket(0, "", "topic delete t")
	interrupt()
	target.onSocket(0, "Restored f: 1 topic", "restore f --passphrase-file pass")
	target.onSocket(0, "123456789", "topic describe t")
	target.onSocket(0, "b", "consume t --group g --max 1")
	target.onSocket(0, "x", "zk get /app")
	target.report([]step{{line: "restore plain --user anna --password-file password", code: 1, errs: "has the topic t"}})
}

func TestBackupIsFullUnlessToldOtherwise(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{"pass": "a long passphrase\n", "notes": "not a backup"} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := serveNode(t)
	s.onSocket(0, "1 record acknowledged", "produce t a")
	s.onSocket(0, "", "zk create /app secret-text")
	s.onSocket(2, "no terminal", "backup --to full")
	s.onSocket(0, "1 topic", "backup --to full --passphrase-file pass")
	s.onSocket(2, "no terminal", "backup --znodes --users --to users")
	s.onSocket(0, "znodes", "backup --znodes --users --to users --passphrase-file pass")
	s.onSocket(1, "full is a full backup", "backup --znodes --to full")
	s.onSocket(1, "users is a backup of only the znodes", "backup --to users --no-encryption")
	s.onSocket(1, "notes is not a backup", "backup --to notes --no-encryption")
	s.onSocket(2, "either --all or --znodes", "backup --all --znodes --to other")
	if file, err := os.ReadFile("users"); err != nil || bytes.Contains(file, []byte("secret-text")) {
		t.Errorf("the backup with users is not encrypted: %v", err)
	}
	s.onSocket(0, "1 record", "restore full --check --passphrase-file pass")
	s.onSocket(0, "", "zk set /app other")
	s.onSocket(2, "use --passphrase-file", "restore users")
	s.onSocket(0, "Restored", "restore users --passphrase-file pass --yes")
	s.onSocket(0, "secret-text", "zk get /app")
}
