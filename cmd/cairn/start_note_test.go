package main

import (
	"os"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

func TestStartMentionsAFileThatItDoesNotRead(t *testing.T) {
	t.Chdir(t.TempDir())
	noted := func(args ...string) bool {
		t.Helper()
		got := cairn("", append([]string{"start", "--check"}, args...)...)
		if got.code != cli.ExitOK {
			t.Fatalf("%+v", got)
		}
		return strings.Contains(got.errs, "--config cairn.toml")
	}
	if noted() {
		t.Error("a note without a file")
	}
	if err := os.WriteFile("cairn.toml", []byte("log-level = \"warn\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !noted() || noted("--config", "cairn.toml") {
		t.Error("want a note exactly if the file is not read")
	}
}
