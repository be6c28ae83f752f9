//go:build hardware

package kmodule

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/u-root/u-root/pkg/dt"

	"cairn/cmd/cairn-image/debian"
	"cairn/platform/appliance/kmodule"
)

var packagesFlag = flag.String("packages", "", "directory into which cmd/cairn-image/fetch has downloaded the packages for arm64")

// withoutDriver lists the devices for which Debian builds no driver. docs/hardware.md states the
// consequences.
var withoutDriver = []string{"fsl,imx8mm-tmu", "fsl,imx8mp-tmu"}

// TestSupportedBoards checks the device tree of each board in the manual against the modules of an
// arm64 image. test/image/boards runs it.
func TestSupportedBoards(t *testing.T) {
	files, release := kernelFiles(t)
	tree, err := NewTree(release, files)
	if err != nil {
		t.Fatal(err)
	}
	image, err := tree.Choose("arm64")
	if err != nil {
		t.Fatal(err)
	}
	for name := range tree.files {
		if _, err := tree.parse(name); err != nil {
			t.Fatal(err)
		}
	}
	k := drivers{image: image, debian: tree.index(slices.Collect(maps.Keys(tree.files))), kernel: files[Directory+release+"/vmlinuz"]}

	manual, err := os.ReadFile("../../../docs/hardware.md")
	if err != nil {
		t.Fatal(err)
	}
	boards := regexp.MustCompile("`([a-z]+/[a-z0-9-]+\\.dtb)`").FindAllSubmatch(manual, -1)
	if len(boards) < 10 {
		t.Fatalf("the manual names only %d device trees", len(boards))
	}
	lacking := func(t *testing.T, k drivers, board string) (problems []string) {
		t.Helper()
		fdt, err := dt.ReadFDT(bytes.NewReader(files[Directory+release+"/dtb/"+board]))
		if err != nil {
			t.Fatalf("read the device tree: %v", err)
		}
		var disk, usb bool
		for _, node := range needed(fdt.RootNode) {
			disk, usb = disk || kind(node) == "mmc", usb || kind(node) == "usb"
			if problem := k.lack(node); problem != "" {
				problems = append(problems, node.Name+": "+problem)
			}
		}
		if !disk || !usb {
			t.Errorf("found an SD or eMMC controller: %v; found a USB controller: %v", disk, usb)
		}
		return problems
	}
	for _, board := range boards {
		t.Run(string(board[1]), func(t *testing.T) {
			for _, problem := range lacking(t, k, string(board[1])) {
				t.Error(problem)
			}
		})
	}
	t.Run("a missing supplier is noticed", func(t *testing.T) {
		k.image = &kmodule.Index{Modules: slices.DeleteFunc(slices.Clone(image.Modules), func(m kmodule.Module) bool { return m.Name == "clk_rp1" })}
		if problems := lacking(t, k, "broadcom/bcm2712-rpi-5-b.dtb"); len(problems) != 1 || !strings.Contains(problems[0], "clk_rp1") {
			t.Errorf("problems %q", problems)
		}
	})
}

// kernelFiles returns the kernel, modules and device trees of the arm64 packages.
func kernelFiles(t *testing.T) (files map[string][]byte, release string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(*packagesFlag, "arm64", "linux-*.deb"))
	if err != nil || len(names) == 0 {
		t.Fatalf("no kernel packages in -packages %q: %v", *packagesFlag, err)
	}
	files = map[string][]byte{}
	for _, name := range names {
		pkg, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		more, err := debian.Files(bytes.NewReader(pkg), func(file string) bool {
			if dir, ok := strings.CutSuffix(file, "/vmlinuz"); ok {
				release = strings.TrimPrefix(dir, Directory)
				return true
			}
			return InTree(file) || strings.HasSuffix(file, ".dtb")
		})
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(files, more)
	}
	return files, release
}

// drivers holds the modules of the image, all of Debian's modules, and the uncompressed kernel.
type drivers struct {
	image, debian *kmodule.Index
	kernel        []byte
}

// lack says why the image has no driver for a node, or returns "" if it has one or needs none.
func (k drivers) lack(node *dt.Node) string {
	compatible := texts(node, "compatible")
	if len(compatible) == 0 || kind(node) == "cpu" || slices.Contains(withoutDriver, compatible[0]) {
		return ""
	}
	var available []string
	for _, alias := range modaliases(kind(node), compatible) {
		if len(k.image.Match(alias)) > 0 {
			return ""
		}
		available = append(available, k.debian.Match(alias)...)
	}
	if len(available) > 0 {
		return fmt.Sprintf("%s needs one of the modules %v", compatible[0], available)
	}
	// Built-in drivers need not declare aliases, but the kernel contains the strings that they match.
	// Two nodes only describe a part of their parent, and have no driver of their own.
	for _, c := range compatible {
		if bytes.Contains(k.kernel, []byte(c+"\x00")) || slices.Contains([]string{"snps,dwmac-mdio", "arm,scpi-dvfs-clocks"}, c) {
			return ""
		}
	}
	return "Debian has no driver for " + compatible[0]
}

// modaliases returns the names under which the kernel may announce a device of a device tree
// (drivers/of/module.c, and the buses that identify their devices themselves).
func modaliases(kind string, compatible []string) []string {
	var vendor, product uint32
	if n, _ := fmt.Sscanf(compatible[0], "usb%x,%x", &vendor, &product); n == 2 {
		return []string{fmt.Sprintf("usb:v%04Xp%04Xd0000dc00dsc00dp00ic00isc00ip00in00", vendor, product)}
	}
	if n, _ := fmt.Sscanf(compatible[0], "pci%x,%x", &vendor, &product); n == 2 {
		return []string{fmt.Sprintf("pci:v%08Xd%08Xsv00000000sd00000000bc00sc00i00", vendor, product)}
	}
	if n, _ := fmt.Sscanf(compatible[0], "ethernet-phy-id%x.%x", &vendor, &product); n == 2 {
		return []string{fmt.Sprintf("mdio:%016b%016b", vendor, product)}
	}
	_, model, _ := strings.Cut(compatible[0], ",")
	return []string{"of:N" + kind + "T(null)C" + strings.Join(compatible, "C"), "i2c:" + model, "spi:" + model}
}
