package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/engine/storage/datadir"
	"cairn/platform/host"
	"cairn/platform/probe"
	"cairn/platform/vfs"
)

func TestProbe(t *testing.T) {
	dir := t.TempDir()
	if host.This.Location(dir).FileSystem == "tmpfs" {
		if r := cairn("", "probe", "--data", dir); r.code != cli.ExitFailed || !strings.Contains(r.errs, "tmpfs") {
			t.Errorf("code %d: %s%s", r.code, r.out, r.errs)
		}
		t.Skip("the tests' directory is in memory")
	}
	r := cairn("", "probe", "--data", dir)
	if r.code != cli.ExitOK || !strings.Contains(r.out, "flush        p50") || !strings.Contains(r.out, "was not saved") {
		t.Errorf("code %d: %s%s", r.code, r.out, r.errs)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("it leaves %v, %v", left, err)
	}
	if _, err := datadir.ReadOrMake(vfs.OS(), dir, 1); err != nil {
		t.Fatal(err)
	}
	row := cairn("", "probe", "--data", dir, "--json").rows(t)[0]
	disk, _ := row["disk"].(string)
	if _, kept := probe.Find(vfs.OS(), dir, disk); kept != (disk != "") || row["kept"] != kept || row["flush"] == nil {
		t.Errorf("%v, kept: %v", row, kept)
	}
	r = cairn("", "probe", "--data", filepath.Join(dir, "new"))
	if r.code != cli.ExitFailed || !strings.Contains(r.errs, "does not exist") {
		t.Errorf("code %d: %s%s", r.code, r.out, r.errs)
	}
}
