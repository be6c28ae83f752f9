//go:build hardware

package kmodule

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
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

// withoutDriver lists the devices for which Debian builds no driver. docs/reference/hardware.md states the
// consequences.
var withoutDriver = []string{"fsl,imx8mm-tmu", "fsl,imx8mp-tmu"}

// generic matches the nodes that need no driver of their own: parts of their parent, standard
// Ethernet PHYs, and USB hubs.
var generic = regexp.MustCompile(`^(snps,dwmac-mdio|arm,scpi-dvfs-clocks|ethernet-phy-ieee802\.3-c22|usb424,9514)$`)

// TestSupportedBoards checks the device tree of each board in the manual against the modules of the
// board's image. test/suites/image/boards runs it.
func TestSupportedBoards(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/reference/hardware.md")
	if err != nil {
		t.Fatal(err)
	}
	treeName := regexp.MustCompile(`[a-z]+/[a-z0-9-]+\.dtb`)
	for image, packages := range map[string]string{"arm64": "linux-image-*.deb", "pi": "linux-[bm]*.deb"} {
		t.Run(image, func(t *testing.T) {
			t.Parallel()
			var boards []string
			for line := range strings.Lines(string(manual)) {
				if strings.HasPrefix(line, "| `"+image+"` |") {
					boards = append(boards, treeName.FindAllString(line, -1)...)
				}
			}
			if len(boards) == 0 {
				t.Fatal("the manual names no device tree")
			}
			k := readDrivers(t, packages)
			for _, board := range boards {
				for _, problem := range k.problems(board) {
					t.Errorf("%s: %s", board, problem)
				}
			}
			if image != "pi" {
				return
			}
			// The check itself must notice a missing module that only other devices depend on.
			k.image.Modules = slices.DeleteFunc(k.image.Modules, func(m kmodule.Module) bool { return m.Name == "clk_rp1" })
			if problems := k.problems("broadcom/bcm2712-rpi-5-b.dtb"); len(problems) != 1 || !strings.Contains(problems[0], "clk_rp1") {
				t.Errorf("without clk_rp1: problems %q", problems)
			}
		})
	}
}

// readDrivers reads the arm64 kernel in the packages whose names match a pattern.
func readDrivers(t *testing.T, pattern string) (k drivers) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	names, err := filepath.Glob(filepath.Join(*packagesFlag, "arm64", pattern))
	check(err)
	files := map[string][]byte{}
	for _, name := range names {
		pkg, err := os.ReadFile(name)
		check(err)
		more, err := debian.Files(bytes.NewReader(pkg), func(file string) bool {
			return InTree(file) || strings.HasSuffix(file, ".dtb") || strings.HasPrefix(path.Base(file), "vmlinuz")
		})
		check(err)
		maps.Copy(files, more)
	}
	// Decompressing modules is slow, and no device tree refers to those in these directories.
	unrelated := regexp.MustCompile(`/kernel/(fs|net|lib|drivers/(scsi|md|nvme|hid|input|block|comedi|net/ethernet/(mellanox|intel|qlogic|chelsio)))/`)
	var release string
	var related []string
	k.trees = map[string][]byte{}
	for file, body := range files {
		switch base := path.Base(file); {
		case base == "modules.builtin":
			release = path.Base(path.Dir(file))
		case strings.HasPrefix(base, "vmlinuz"):
			k.kernel = body
		case strings.HasSuffix(base, ".dtb"):
			k.trees[path.Base(path.Dir(file))+"/"+base] = body
		case !unrelated.MatchString(file):
			related = append(related, underscored(strings.TrimSuffix(base, suffix)))
		}
	}
	tree, err := NewTree(release, files)
	check(err)
	k.image, err = tree.Choose("arm64")
	check(err)
	for _, name := range related {
		_, err := tree.parse(name)
		check(err)
	}
	k.debian = tree.index(related)
	return k
}

// drivers holds the modules of the image, Debian's modules, the uncompressed kernel and the device
// trees.
type drivers struct {
	image, debian *kmodule.Index
	kernel        []byte
	trees         map[string][]byte
}

// problems lists the devices of a board for which the image has no driver.
func (k drivers) problems(board string) (problems []string) {
	fdt, err := dt.ReadFDT(bytes.NewReader(k.trees[board]))
	if err != nil {
		return []string{"read the device tree: " + err.Error()}
	}
	var disk, usb bool
	for _, node := range needed(fdt.RootNode) {
		disk, usb = disk || kind(node) == "mmc", usb || kind(node) == "usb"
		if problem := k.lack(node); problem != "" {
			problems = append(problems, node.Name+": "+problem)
		}
	}
	if !disk || !usb {
		problems = append(problems, fmt.Sprintf("found an SD or eMMC controller: %v; found a USB controller: %v", disk, usb))
	}
	return problems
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
	for _, c := range compatible {
		if bytes.Contains(k.kernel, []byte(c+"\x00")) || generic.MatchString(c) {
			return ""
		}
	}
	return "Debian has no driver for " + compatible[0]
}

// modaliases returns the names under which the kernel may announce a device of a device tree
// (drivers/of/module.c, and the buses that identify their devices themselves).
func modaliases(kind string, compatible []string) []string {
	var vendor, product uint32
	own := "of:N" + kind + "T(null)C" + strings.Join(compatible, "C")
	if n, _ := fmt.Sscanf(compatible[0], "usb%x,%x", &vendor, &product); n == 2 {
		return []string{own, fmt.Sprintf("usb:v%04Xp%04Xd0000dc00dsc00dp00ic00isc00ip00in00", vendor, product)}
	}
	if n, _ := fmt.Sscanf(compatible[0], "pci%x,%x", &vendor, &product); n == 2 {
		return []string{fmt.Sprintf("pci:v%08Xd%08Xsv00000000sd00000000bc00sc00i00", vendor, product)}
	}
	if n, _ := fmt.Sscanf(compatible[0], "ethernet-phy-id%x.%x", &vendor, &product); n == 2 {
		return []string{fmt.Sprintf("mdio:%016b%016b", vendor, product)}
	}
	_, model, _ := strings.Cut(compatible[0], ",")
	return []string{own, "i2c:" + model, "spi:" + model}
}
