package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/cmd/cairn-image/specimen"
)

func TestKernelLayouts(t *testing.T) {
	for _, c := range []struct {
		name, release string // no release: refused
		packages      map[string]map[string]string
	}{
		{"Debian 13", "6.12", map[string]map[string]string{"linux-image-6.12": {"boot/vmlinuz-6.12": "kernel", "usr/lib/modules/6.12/modules.builtin": "a.ko"}}},
		{"backports", "7.3", map[string]map[string]string{
			"linux-modules-7.3": {},
			"linux-binary-7.3":  {"usr/lib/modules/7.3/vmlinuz": "kernel"}, "linux-base-7.3": {"usr/lib/modules/7.3/modules.builtin": "a.ko"},
		}},
		{"Debian 12", "", map[string]map[string]string{"linux-image-6.1": {"boot/vmlinuz-6.1": "kernel", "lib/modules/6.1/modules.builtin": "a.ko"}}},
		{"two releases mixed", "", map[string]map[string]string{
			"linux-modules-7.3": {}, "linux-binary-7.4": {"usr/lib/modules/7.4/vmlinuz": "kernel"}, "linux-base-7.3": {"usr/lib/modules/7.3/modules.builtin": "a.ko"},
		}},
		{"no modules", "", map[string]map[string]string{
			"linux-binary-7.3": {"usr/lib/modules/7.3/vmlinuz": "kernel"}, "linux-base-7.3": {"usr/lib/modules/7.3/modules.builtin": "a.ko"},
		}},
	} {
		dir := t.TempDir()
		for name, files := range c.packages {
			write(t, filepath.Join(dir, "amd64", name+"_1.deb"), specimen.Package(files))
		}
		s, _, err := readKernel(dir, boards[0])
		if c.release == "" {
			if err == nil || !strings.Contains(err.Error(), "cmd/cairn-image/fetch") {
				t.Errorf("%s: error %v, want advice to fetch", c.name, err)
			}
		} else if err != nil || s.release != c.release || string(s.kernel) != "kernel" {
			t.Errorf("%s: read %+v, %v", c.name, s, err)
		}
	}
}

func TestBoardsOfOneArchitectureHaveDifferentKernels(t *testing.T) {
	dir := t.TempDir()
	kernelPackages(t, dir, "arm64", nil)
	write(t, filepath.Join(dir, "arm64", "linux-image-6.12_1.deb"),
		specimen.Package(map[string]string{"boot/vmlinuz-6.12": "kernel", "usr/lib/modules/6.12/modules.builtin": "a.ko"}))
	for name, want := range map[string]string{"arm64": "6.12", "pi": "7.3-arm64"} {
		b, err := boardOf(name)
		if err != nil {
			t.Fatal(err)
		}
		if s, _, err := readKernel(dir, b); err != nil || s.release != want {
			t.Errorf("%s: read %+v, %v, want %s", name, s, err, want)
		}
	}
}

func TestOnlyRequestedFirmwareIsIncluded(t *testing.T) {
	files, err := readFirmware(packages(t), boards[0], []string{"rtl_nic/link.fw", "rtl_nic/unreleased.fw"})
	if err != nil || len(files) != 1 || files[0].Path != "/lib/firmware/rtl_nic/link.fw.zst" {
		t.Errorf("read %v, %v", files, err)
	}
}

func TestOldPackagesGetAWarning(t *testing.T) {
	dir, checked := t.TempDir(), time.Date(2026, 3, 1, 12, 0, 0, 0, time.Local)
	if got := staleness(dir, boards[0], checked); !strings.Contains(got, "cmd/cairn-image/fetch") {
		t.Errorf("packages of unknown age: %q", got)
	}
	stamp := filepath.Join(dir, "amd64", "fetched")
	write(t, stamp, nil)
	if err := os.Chtimes(stamp, checked, checked); err != nil {
		t.Fatal(err)
	}
	if got := staleness(dir, boards[0], checked.Add(2*time.Hour)); got != "" {
		t.Errorf("after two hours: %q", got)
	}
	if got := staleness(dir, boards[0], checked.Add(25*time.Hour)); !strings.Contains(got, "last checked on 2026-03-01") {
		t.Errorf("after a day: %q", got)
	}
}
