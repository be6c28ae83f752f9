package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/engine/node"
)

// Users are made and deleted on the machine of a node, and passwords come from standard input or a
// file. The other commands log in as one of them.
func TestUsers(t *testing.T) {
	s := serveNode(t, map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"})
	t.Setenv("CAIRN_DATA", s.data) // where the commands find its socket
	file, other := filepath.Join(t.TempDir(), "password"), filepath.Join(t.TempDir(), "other")
	for name, text := range map[string]string{file: "from a file\n", other: "battery staple"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		in, line string
		code     int
		reports  string
	}{
		{"", "user list", cli.ExitOK, "MECHANISMS"},
		{"", "acl list", cli.ExitFailed, "cairn security enable"},
		{"correct horse\n", "user create anna", cli.ExitOK, "Created user anna."},
		{"correct horse\n", "user create anna", cli.ExitFailed, "user anna: a user with that name already exists"},
		{"", "user create bert --password-file " + file, cli.ExitOK, "Created user bert."},
		{"", "user create carl --password-file " + file + "x", cli.ExitFailed, "--password-file"},
		{"short\n", "user create carl", cli.ExitFailed, "too few characters: 5, want at least 8"},
		{"\n", "user passwd anna", cli.ExitFailed, "the password is empty"},
		{"correct horse\n", "user create ..", cli.ExitUsage, "is not allowed as a user name"},
		{"correct horse\n", "user create carl secret", cli.ExitUsage, "usage: cairn user create NAME"},
		{"battery staple", "user passwd anna", cli.ExitOK, "User anna has a new password."},
		{"battery staple", "user passwd carl", cli.ExitFailed, "user carl: no user with that name exists"},
		{"\ufeffпароль za 5 €\r\n", "user passwd bert --zookeeper --json", cli.ExitOK, `{"password_changed":true,"user":"bert"}`},
		{"battery staple", "user passwd bert", cli.ExitOK, ""},
		{"", "user list", cli.ExitOK, "SCRAM-SHA-512,DIGEST-MD5,PLAIN"},
		{"battery staple", "user passwd bert --zookeeper=false", cli.ExitOK, ""},
		{"", "user list", cli.ExitOK, "bert  -     SCRAM-SHA-256,SCRAM-SHA-512,PLAIN"},
		{"correct horse\n", "user create dora --json", cli.ExitOK, `{"created":true,"user":"dora"}`},
		{"", "user role dora viewer --json", cli.ExitOK, `{"role":"viewer","user":"dora"}`},
		{"", "user delete dora --json", cli.ExitOK, `{"deleted":true,"user":"dora"}`},
		{"", "user role bert viewer", cli.ExitOK, "User bert has the role viewer."},
		{"", "user list", cli.ExitOK, "bert  viewer  SCRAM"},
		{"", "user role bert", cli.ExitOK, "User bert has the role none."},
		{"", "user role bert king", cli.ExitUsage, "want viewer or admin"},
		{"", "user role carl admin", cli.ExitFailed, "no user with that name exists"},
		{"", "user delete bert", cli.ExitOK, "Deleted user bert."},
		{"", "user delete bert", cli.ExitFailed, "no user with that name exists"},
		{"", "user list", cli.ExitOK, "anna  -     SCRAM-SHA-256,SCRAM-SHA-512,PLAIN"},
	} {
		got := cairn(step.in, strings.Fields(step.line)...)
		if got.code != step.code || !strings.Contains(got.out+got.errs, step.reports) || strings.Contains(got.out+got.errs, "horse") {
			t.Errorf("%s: %d\n%s%s\nwant %d, %q", step.line, got.code, got.out, got.errs, step.code, step.reports)
		}
	}
	login := " --bootstrap " + s.at[node.KafkaLogin].String()
	for _, step := range []struct {
		line    string
		code    int
		reports string
	}{
		{"topic create t --user anna --password-file " + other + login, cli.ExitOK, "Created topic t"},
		{"topic delete t --json --user anna --password-file " + other + login, cli.ExitOK, `{"deleted":true,"topic":"t"}`},
		{"topic list --user anna --password-file " + file + login, cli.ExitFailed, "rejected the login of anna"},
		{"topic list --user anna" + login, cli.ExitUsage, "use --password-file"},
		{"topic list" + login, cli.ExitFailed, "use --user if it requires"},
		{"topic list --user anna --password-file " + other + " --bootstrap " + s.at["kafka"].String(), cli.ExitOK, ""},
	} {
		if got := cairn("", strings.Fields(step.line)...); got.code != step.code || !strings.Contains(got.out+got.errs, step.reports) {
			t.Errorf("%s: %d\n%s%s\nwant %d, %q", step.line, got.code, got.out, got.errs, step.code, step.reports)
		}
	}
	if rows := cairn("", "user", "list", "--json").rows(t); len(rows) != 1 || rows[0]["user"] != "anna" {
		t.Errorf("users %v", rows)
	}
}

// Who speaks TLS to a port that does not, or the other way round, is told what to change; and so is
// whoever comes to ZooKeeper without the login that it wants.
func TestWhatIsMissingIsNamed(t *testing.T) {
	s := serveNode(t, map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0"})
	t.Setenv("CAIRN_DATA", s.data)
	dir := t.TempDir()
	file, ca := filepath.Join(dir, "password"), filepath.Join(dir, "ca.pem")
	if err := os.WriteFile(file, []byte("correct horse"), 0o600); err != nil {
		t.Fatal(err)
	}
	as := " --user anna --password-file " + file
	if got := cairn("", strings.Fields("user create anna --password-file "+file)...); got.code != cli.ExitOK {
		t.Fatal(got)
	}
	if got := cairn("", "cluster", "ca"); got.code != cli.ExitOK || os.WriteFile(ca, []byte(got.out), 0o600) != nil {
		t.Fatal(got)
	}
	own, zoo := filepath.Join(dir, "anna.pem"), " --servers "+s.at["zookeeper"].String()
	if got := cairn("", "user", "certificate", "anna", "--to", own); got.code != cli.ExitOK {
		t.Fatal(got)
	}
	open, login := " --bootstrap "+s.at["kafka"].String(), " --bootstrap "+s.at[node.KafkaLogin].String()
	for _, step := range []struct {
		line    string
		code    int
		reports string
	}{
		{"topic list" + login + as + " --ca " + ca, cli.ExitOK, ""},
		{"topic list" + login + as, cli.ExitUnready, "use --ca with the cluster's CA certificate"},
		{"topic list" + login, cli.ExitFailed, "use --user if it requires authentication, and --ca if it uses TLS"},
		{"topic list" + login + " --ca " + ca, cli.ExitFailed, "use --user if it requires"},
		{"topic list" + open + " --ca " + ca, cli.ExitOK, ""},
		{"topic list" + open + as + " --ca " + ca, cli.ExitOK, ""},
		{"topic list" + login + as + " --ca " + own, cli.ExitUnready, "`cairn cluster ca`"},
		{"user certificate anna --to " + own, cli.ExitFailed, "choose another file with --to"},
		{"zk ls /" + zoo + " --ca " + ca + " --cert " + own, cli.ExitOK, "zookeeper"},
		{"zk ls /" + zoo + as + " --ca " + ca, cli.ExitFailed, "`cairn user passwd NAME --zookeeper`"},
		{"user role anna admin", cli.ExitOK, ""},
		{"zk ls /" + zoo + as + " --ca " + ca, cli.ExitOK, "zookeeper"},
		{"zk ls /" + zoo + as, cli.ExitFailed, "an admin can always log in with --ca"},
		{"user delete anna", cli.ExitFailed, "last admin"},
		{"user certificate anna --renew --to " + own + ".new", cli.ExitOK, ""},
		{"zk ls /" + zoo + " --ca " + ca + " --cert " + own, cli.ExitUnready, "`cairn user certificate NAME`"},
	} {
		if got := cairn("", strings.Fields(step.line)...); got.code != step.code || !strings.Contains(got.out+got.errs, step.reports) {
			t.Errorf("%s: %d\n%s%s\nwant %d, %q", step.line, got.code, got.out, got.errs, step.code, step.reports)
		}
	}
	if text := cli.Advice(errors.New("remote error: tls: certificate required")); !strings.Contains(text, "use --cert") {
		t.Errorf("%q", text)
	}
	if text := cli.Advice(fmt.Errorf("ls /: %w", errors.New("unknown error: -124"))); !strings.Contains(text, "use --user") {
		t.Errorf("%q", text)
	}
}
