// Package specimen provides fake machines for tests: the contents of /proc, /sys and a few other
// files, with the default values of Raspberry Pi OS 12 and Debian 12. Only tests import it.
// Sources:
//
//   - meaning of the files: ABI/stable/sysfs-block, block/stat.rst,
//     driver-api/mmc/mmc-dev-attrs.rst and networking/ip-sysctl.rst in the kernel's Documentation
//   - Raspberry Pi: bcm2711_defconfig and bcm2712_defconfig in github.com/raspberrypi/linux, the
//     kernel's drivers/hwmon/raspberrypi-hwmon.c, and 98-rpi.conf in
//     github.com/RPi-Distro/raspberrypi-sys-mods
//   - Debian: the output of test/suites/tune, which boots Debian's kernel
//
// Each file in machines/ describes one machine. Each line has one of these forms:
//
//	/path = text         a file with this text and a newline
//	/path =              a file whose content is the tab-indented lines that follow
//	/path -> target      a symbolic link; the target is created as a directory
//	# text               a comment
//
// defaults.txt is applied to every machine first.
package specimen

import (
	"embed"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

//go:embed defaults.txt machines/*.txt
var texts embed.FS

// Names lists the machines.
func Names(t testing.TB) (names []string) {
	t.Helper()
	files, err := texts.ReadDir("machines")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		names = append(names, strings.TrimSuffix(f.Name(), ".txt"))
	}
	return names
}

// Tree creates the named fake machine's files in a temporary directory, and returns that directory.
// Any further arguments are lines in the format that the package comment describes, and override or
// add files.
func Tree(t testing.TB, name string, more ...string) string {
	t.Helper()
	root := t.TempDir()
	for _, file := range []string{"defaults.txt", "machines/" + name + ".txt"} {
		text, err := texts.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		fill(t, root, string(text))
	}
	fill(t, root, strings.Join(more, "\n"))
	return root
}

func fill(t testing.TB, root, text string) {
	lines := slices.Collect(strings.SplitSeq(text, "\n"))
	for i := 0; i < len(lines); i++ {
		if lines[i] == "" || lines[i][0] == '#' {
			continue
		}
		if name, target, ok := strings.Cut(lines[i], " -> "); ok {
			link(t, filepath.Join(root, name), target)
			continue
		}
		name, content, ok := strings.Cut(lines[i], " =")
		if !ok || name[0] != '/' {
			t.Fatalf("invalid line in machine description: %q", lines[i])
		}
		content = strings.TrimPrefix(content, " ")
		for ; i+1 < len(lines) && strings.HasPrefix(lines[i+1], "\t"); i++ {
			content += strings.TrimPrefix(lines[i+1], "\t") + "\n"
		}
		write(t, filepath.Join(root, name), strings.TrimSuffix(content, "\n")+"\n")
	}
}

func write(t testing.TB, name, text string) {
	err := os.MkdirAll(filepath.Dir(name), 0o755)
	if err == nil {
		err = os.WriteFile(name, []byte(text), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func link(t testing.TB, name, target string) {
	err := os.MkdirAll(filepath.Join(filepath.Dir(name), target), 0o755)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(name), 0o755)
	}
	if err == nil {
		err = os.Symlink(target, name)
	}
	if err != nil {
		t.Fatal(err)
	}
}
