package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/platform/host/specimen"
)

// The settings are files of a temporary directory, and nothing of this machine is touched.
func TestTune(t *testing.T) {
	root := specimen.Tree(t, "raspberry-pi-4-sd", // without a pair of which these files could not hold that one counts
		"/proc/sys/vm/dirty_bytes = 16777216", "/proc/sys/vm/dirty_background_bytes = 4194304")
	journal := filepath.Join(t.TempDir(), "journal.json")
	swappiness := filepath.Join(root, "proc/sys/vm/swappiness")
	is := func() string {
		b, err := os.ReadFile(swappiness)
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(b))
	}
	do := func(code int, want string, args ...string) result {
		t.Helper()
		r := cairn("", append([]string{"tune"}, append(args, "--root", root)...)...)
		if r.code != code || !strings.Contains(r.out+r.errs, want) {
			t.Errorf("%s: code %d, %s%s", r.line, r.code, r.out, r.errs)
		}
		return r
	}
	do(cli.ExitOK, "Raspberry Pi 4 Model B", "plan")
	do(cli.ExitFailed, "change  vm.swappiness from 60 to 1", "check")
	do(cli.ExitOK, "put '/proc/sys/vm/swappiness' '1'", "script")
	do(cli.ExitOK, "There is nothing to revert", "revert", "--journal", journal)
	if is() != "60" {
		t.Errorf("it was changed before apply: %s", is())
	}
	do(cli.ExitOK, "changed vm.swappiness from 60 to 1", "apply", "--journal", journal)
	do(cli.ExitOK, "", "check")
	do(cli.ExitOK, "All settings are as planned", "apply", "--journal", journal)
	if err := os.WriteFile(swappiness, []byte("30\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	do(cli.ExitFailed, "failed  vm.swappiness remains 30: cairn set it to 1, but it has been changed since", "revert", "--journal", journal)
	rows := do(cli.ExitFailed, "", "revert", "--journal", journal, "--json").rows(t)
	if len(rows) == 0 || rows[0]["to"] != "30" || rows[0]["error"] == nil {
		t.Errorf("%v", rows)
	}
	do(cli.ExitOK, "changed vm.swappiness from 30 to 60", "revert", "--journal", journal, "--force")
	if is() != "60" {
		t.Errorf("after the revert it is %s", is())
	}
}

// A machine that cannot be seen is not one on which all is well.
func TestTuneWithoutAMachine(t *testing.T) {
	for _, command := range []string{"plan", "check", "script", "apply"} {
		r := cairn("", "tune", command, "--root", t.TempDir())
		if r.code != cli.ExitFailed || !strings.Contains(r.errs, "--root") || r.out != "" {
			t.Errorf("%s: code %d, %s%s", r.line, r.code, r.out, r.errs)
		}
	}
}

// What cannot be changed from inside is not told to be.
func TestTuneCheckInAContainer(t *testing.T) {
	r := cairn("", "tune", "check", "--root", specimen.Tree(t, "container"), "--data", "/var/lib/cairn")
	if r.code != cli.ExitFailed || strings.Contains(r.errs, "apply") || !strings.Contains(r.errs, "in a container") {
		t.Errorf("code %d, %s", r.code, r.errs)
	}
}

func TestTunePlanAsJSON(t *testing.T) {
	r := cairn("", "tune", "plan", "--json", "--root", specimen.Tree(t, "container"), "--data", "/var/lib/cairn")
	rows := r.rows(t)
	if len(rows) < 4 || rows[0]["machine"].(map[string]any)["container"] != "docker" || rows[0]["data"].(map[string]any)["device"] != "sda" {
		t.Fatalf("%v", rows)
	}
	if first, last := rows[1], rows[len(rows)-1]; first["file"] == nil || first["why"] == nil || last["note"] == nil {
		t.Errorf("%v\n%v", first, last)
	}
}
