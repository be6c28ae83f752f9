package main

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
)

func TestConnectCommands(t *testing.T) {
	remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer s3cret" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer remote.Close()
	s, hook := serveNode(t), " --type http-sink topics=events url="+remote.URL
	for _, want := range []step{
		{line: "types", out: []string{"http-sink sink", "mqtt-source source"}},
		{line: "types http-sink", out: []string{"url (string, required)", "header.NAME (string, secret)"}},
		{line: "types nothing", code: cli.ExitUsage, errs: "unknown connector type"},
		{line: "create hook topics=events", code: cli.ExitUsage, errs: "--type"},
		{line: "create topics=events --type http-sink", code: cli.ExitUsage, errs: "must be the connector's name"},
		{line: "create hook" + hook + " token s3cret", code: cli.ExitUsage, errs: "setting number 3"},
		{line: "create hook" + hook + " fromat=json", code: cli.ExitUsage, errs: "did you mean format?"},
		{line: "create up --type uplink sasl.jaas.config=s3cret", code: cli.ExitUsage, errs: "set sasl.username and sasl.password"},
		{line: "test" + hook, code: cli.ExitFailed, out: []string{"FAILED send a HEAD request", "401"}},
		{line: "test" + hook + " --from-file token=-", in: "s3cret\r\n", out: []string{"ok send a HEAD request"}},
		{line: "create hook" + hook + " --paused --from-file token=-", in: "s3cret\n", out: []string{"Created connector hook."}},
		{line: "create hook" + hook, code: cli.ExitFailed, errs: "already exists"},
		{line: "test hook --json", out: []string{`"ok":true`}},
		{line: "test hook token=wrong", code: cli.ExitFailed, errs: "1 of 4 checks failed"},
		{line: "list", out: []string{"hook http-sink PAUSED"}},
		{line: "update hook url=" + remote.URL + "/other", code: cli.ExitUsage, errs: "send this secret again"},
		{line: "update hook --unset fromat", code: cli.ExitUsage, errs: "no such setting"},
		{line: "update hook format=json"},
		{line: "config hook", out: []string{"format json", "token [hidden]"}},
		{line: "update hook --unset format"},
		{line: "config hook --json", out: []string{`"config":{"token":"[hidden]","topics"`}},
		{line: "resume hook"},
		{line: "status hook --json", out: []string{`"target":"RUNNING"`, `"records":0`}},
		{line: "restart hook"},
		{line: "stop hook"},
		{line: "status", out: []string{"hook (http-sink): STOPPED"}},
		{line: "delete other hook", code: cli.ExitFailed, errs: "delete connector other: no such connector", out: []string{"Connector hook is deleted."}},
		{line: "status", out: []string{"There are no connectors."}},
	} {
		r := cairn(want.in, strings.Fields("connect "+want.line+" --http "+s.at["http"].String())...)
		if r.code != want.code || !strings.Contains(r.errs, want.errs) || strings.Contains(r.out+r.errs, "s3cret") {
			t.Fatalf("%s: exit %d, want %d with %q\n%s%s", want.line, r.code, want.code, want.errs, r.out, r.errs)
		}
		for _, part := range want.out {
			if !strings.Contains(strings.Join(strings.Fields(r.out), " "), part) {
				t.Errorf("%s: %q is not in\n%s", want.line, part, r.out)
			}
		}
	}
}

func TestASecretInAWorldReadableFileIsReported(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "cairn") // others cannot enter the parent of t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "cairn.toml")
	for _, c := range []struct {
		setting         string
		directory, mode os.FileMode
		warned          bool
	}{{"token", 0o755, 0o644, true}, {"token", 0o755, 0o640, false}, {"token", 0o750, 0o644, false}, {"content.type", 0o755, 0o644, false}} {
		text := "[connector.hook]\ntype = 'http-sink'\ntopics = 'a'\nurl = 'http://127.0.0.1:1'\n" + c.setting + " = 's3cret/x'\n"
		if err := errors.Join(os.WriteFile(file, []byte(text), 0o600), os.Chmod(file, c.mode), os.Chmod(dir, c.directory)); err != nil {
			t.Fatal(err)
		}
		r := cairn("", "start", "--check", "--config", file, "--data", t.TempDir())
		if r.code != 0 || strings.Contains(r.out, "can read token of [connector.hook]") != c.warned || strings.Contains(r.out, "s3cret") {
			t.Errorf("%+v: exit %d\n%s%s", c, r.code, r.out, r.errs)
		}
	}
}

func TestConnectorStatusLeavesNullsAndEventsToJSON(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Write([]byte(`{"name":"a","tasks":[{"details":{"connected":true,"disk_seconds":null,"events":[{"text":"x"}]}}]}`))
	}))
	defer node.Close()
	r := cairn("", "connect", "status", "a", "--http", node.Listener.Addr().String())
	if !strings.Contains(r.out, "connected:") || strings.Contains(r.out, "null") || strings.Contains(r.out, "events") {
		t.Errorf("exit %d\n%s%s", r.code, r.out, r.errs)
	}
}

func TestConnectorSettingFromFileAsEditorsSaveIt(t *testing.T) {
	for name, text := range map[string]string{
		"plain": "a\nb", "final newlines": "a\nb\n\n", "CRLF": "a\r\nb\r\n", "BOM": "\uFEFFa\nb\n", "UTF-16": "\xff\xfea\x00\r\x00\n\x00b\x00\r\x00\n\x00",
		"empty": "\n", "DER": "\x30\x82\x01\xff", "unmarked UTF-16": "a\x00b\x00",
	} {
		file := filepath.Join(t.TempDir(), "value")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		settings, err := cli.Settings(&cobra.Command{}, nil, []string{"key=" + file})
		if refused := name == "empty" || name == "DER" || name == "unmarked UTF-16"; refused != (err != nil) || !refused && settings["key"] != "a\nb" {
			t.Errorf("%s: got %q, %v", name, settings["key"], err)
		}
	}
}
