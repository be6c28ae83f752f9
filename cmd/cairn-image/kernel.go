package main

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cairn/cmd/cairn-image/initramfs"
	"cairn/cmd/cairn-image/kmodule"
)

// readKernel returns a system with the board's kernel and device trees, and the package files that
// kmodule.NewTree needs. Debian has two layouts:
//
//   - The stable kernel is one package, linux-image-RELEASE, with boot/vmlinuz-RELEASE.
//   - Later kernels are split into linux-base-, linux-binary- and linux-modules-RELEASE, and have
//     usr/lib/modules/RELEASE/vmlinuz.
func readKernel(packages string, b board) (*system, map[string][]byte, error) {
	names := []string{"linux-image-"}
	present := func(name string) bool {
		found, _ := filepath.Glob(filepath.Join(packages, b.arch, name+"*.deb")) // readPackage reports a bad pattern
		return len(found) > 0
	}
	if present("linux-binary-") && (!b.stable || !present("linux-image-")) {
		names = []string{"linux-base-", "linux-binary-", "linux-modules-"}
	}
	files := map[string][]byte{}
	for _, name := range names {
		more, err := readPackage(packages, b, name, func(file string) bool {
			return kernelRelease(file) != "" || kmodule.InTree(file) || isRaspberryTree(file)
		})
		if err != nil {
			return nil, nil, err
		}
		maps.Copy(files, more)
	}
	s := &system{trees: map[string][]byte{}}
	for file, body := range files {
		if release := kernelRelease(file); release != "" {
			s.release, s.kernel = release, body
		} else if isRaspberryTree(file) {
			s.trees[path.Base(file)] = body
		}
	}
	if s.kernel == nil || files[kmodule.Directory+s.release+"/modules.builtin"] == nil {
		return nil, nil, fmt.Errorf("the packages in %s are not a complete kernel of Debian 13: run cmd/cairn-image/fetch %s %s to replace them", filepath.Join(packages, b.arch), packages, b.arch)
	}
	return s, files, nil
}

// kernelRelease returns the release of the kernel that a package's file contains, or "" if the file
// is not a kernel.
func kernelRelease(file string) string {
	if release, ok := strings.CutPrefix(file, "boot/vmlinuz-"); ok {
		return release
	}
	if ok, _ := path.Match(kmodule.Directory+"*/vmlinuz", file); ok { // the pattern is valid
		return path.Base(path.Dir(file))
	}
	return ""
}

// firmwarePackages contain the firmware of network adapters: Realtek's, Intel's E810 and PRO/100,
// and Broadcom's NetXtreme II and Tigon3.
var firmwarePackages = []string{"firmware-realtek", "firmware-intel-misc", "firmware-bnx2", "firmware-misc-nonfree"}

// readFirmware returns the initramfs files for the named device firmware. It omits the names that no
// package has: drivers also name firmware that was never published.
func readFirmware(packages string, b board, names []string) ([]initramfs.File, error) {
	const top = "usr/lib/firmware/"
	found := map[string][]byte{}
	for _, pkg := range firmwarePackages {
		// Read whole directories, because a name may be a link to another file there.
		files, err := readPackage(packages, b, pkg+"_", func(file string) bool {
			return slices.ContainsFunc(names, func(name string) bool { return path.Dir(top+name) == path.Dir(file) })
		})
		if err != nil {
			return nil, err
		}
		maps.Copy(found, files)
	}
	var all []initramfs.File
	for _, name := range names {
		if body := found[top+name]; len(body) > 0 {
			f, err := initramfs.Firmware(name, body)
			if err != nil {
				return nil, err
			}
			all = append(all, f)
		}
	}
	return all, nil
}

// staleness returns a warning unless the script fetch has compared the board's packages with
// Debian's within the last day. The time of that check is the time of the file "fetched".
func staleness(packages string, b board, now time.Time) string {
	checked := "were not downloaded by the current script"
	if stamp, err := os.Stat(filepath.Join(packages, b.arch, "fetched")); err == nil {
		if now.Sub(stamp.ModTime()) < 24*time.Hour {
			return ""
		}
		checked = "were last checked on " + stamp.ModTime().Format(time.DateOnly)
	}
	return fmt.Sprintf("the kernel may lack security fixes: the packages in %s %s; cmd/cairn-image/fetch %s %s updates them",
		filepath.Join(packages, b.arch), checked, packages, b.arch)
}
