package main

import (
	"os"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

func TestRotateCA(t *testing.T) {
	s := serveNode(t)
	t.Setenv("CAIRN_DATA", s.data) // where the commands find the node's socket
	t.Chdir(t.TempDir())
	for _, step := range []struct {
		line    string
		code    int
		reports string
		cas     int // the number of certificates in ca.pem afterwards
	}{
		{"security rotate-ca", cli.ExitFailed, "no CA yet", 0},
		{"user create anna", cli.ExitOK, "Created", 0},
		{"user certificate anna", cli.ExitOK, "anna.pem", 0},
		{"security rotate-ca --finish", cli.ExitFailed, "never been replaced", 0},
		{"security rotate-ca --overlap --finish", cli.ExitUsage, "only one of", 0},
		{"security rotate-ca --overlap --save-ca anna.pem", cli.ExitUsage, "contains a private key", 0},
		{"security rotate-ca --overlap --save-ca missing/ca.pem", cli.ExitFailed, "no such file or directory", 0},
		{"security rotate-ca --overlap --save-ca ca.pem", cli.ExitOK, "Created a new CA", 2},
		{"security rotate-ca --overlap", cli.ExitOK, "nothing has changed", 2},
		{"doctor", cli.ExitOK, "1 user has no client certificate from the new CA yet (anna)", 2},
		{"security status", cli.ExitOK, "a CA rotation is in progress", 2},
		{"security rotate-ca", cli.ExitFailed, "overlap of two CAs is in progress", 2},
		{"security rotate-ca --finish", cli.ExitFailed, "(anna)", 2},
		{"user certificate anna --to new.pem", cli.ExitOK, "new.pem", 2},
		{"user passwd anna", cli.ExitOK, "new password", 2},
		{"doctor", cli.ExitOK, "rotate-ca --finish", 2},
		{"security rotate-ca --finish --save-ca ca.pem", cli.ExitOK, "Replaced the CA", 1},
		{"security rotate-ca --finish", cli.ExitOK, "nothing has changed", 1},
		{"security rotate-ca --overlap --save-ca ca.pem --json", cli.ExitOK, `"reissue":["anna"]`, 2},
		{"security rotate-ca --cancel --save-ca ca.pem", cli.ExitOK, "Discarded the new CA", 1},
		{"security rotate-ca --save-ca ca.pem", cli.ExitOK, "for: anna", 1},
		{"security rotate-ca", cli.ExitOK, "BEGIN CERTIFICATE", -1},
	} {
		got := cairn("correct horse", strings.Fields(step.line)...)
		// The exit code of doctor also depends on the machine that runs the test.
		if got.code != step.code && step.line != "doctor" || !strings.Contains(got.out+got.errs, step.reports) {
			t.Fatalf("%s: %d\n%s%s\nwant %d, %q", step.line, got.code, got.out, got.errs, step.code, step.reports)
		}
		if step.cas <= 0 {
			continue
		}
		saved, err := os.ReadFile("ca.pem")
		if printed := cairn("", "cluster", "ca").out; err != nil || string(saved) != printed || strings.Count(printed, "BEGIN") != step.cas {
			t.Fatalf("%s: want %d certificates; saved (%v):\n%s\nprinted:\n%s", step.line, step.cas, err, saved, printed)
		}
	}
	if got := cairn("", "doctor"); strings.Contains(got.out, "CA rotation") {
		t.Errorf("doctor still reports the rotation:\n%s", got.out)
	}
}
