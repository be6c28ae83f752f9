//go:build hardware

package main

import (
	"flag"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cairn/platform/appliance/raspberry"
)

var packagesFlag = flag.String("packages", "", "directory into which cmd/cairn-image/fetch has downloaded the packages for arm64")

// TestSupportedBoardsOverlays has libfdt's tools read the Raspberry Pi's device trees and apply the
// overlays, as the firmware does. test/suites/image/boards runs it.
func TestSupportedBoardsOverlays(t *testing.T) {
	pi, err := boardOf("pi")
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := readKernel(*packagesFlag, pi)
	if err != nil {
		t.Fatal(err)
	}
	files, err := raspberryPi(pi, *packagesFlag, s, "", pi.cmdline)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, f := range files {
		write(t, filepath.Join(dir, f.Name), f.Data)
	}
	tool := func(args ...string) string {
		t.Helper()
		c := exec.CommandContext(t.Context(), args[0], args[1:]...)
		c.Dir = filepath.Join(dir, "cairn-a")
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v: %s", args, err, out)
		}
		return strings.TrimSpace(string(out))
	}

	tool("fdtoverlay", "-i", pi5Tree, "-o", "applied.dtb", "overlays/bcm2712d0.dtbo")
	source := func(tree string) string { return tool("dtc", "-q", "--sort", "-I", "dtb", "-O", "dts", tree) }
	if source("applied.dtb") != source(pi5D0Tree) || source(pi5Tree) == source(pi5D0Tree) {
		t.Errorf("the overlay does not turn %s into %s", pi5Tree, pi5D0Tree)
	}
	if got := tool("fdtget", "-t", "x", pi5Tree, "/reserved-memory/"+raspberry.MessageNode, "reg"); got != "0 10000000 0 1000" {
		t.Errorf("the Pi 5 reserves %q for messages to the firmware", got)
	}
	controller := tool("fdtget", pi5Tree, "/soc/"+ledController, "phandle")
	if got := tool("fdtget", pi5Tree, "/leds/led-act", "gpios"); got != controller+" 9 1" {
		t.Errorf("the LED of the Pi 5 is on %q, and the controller is %s", got, controller)
	}
	for _, tree := range []string{"bcm2837-rpi-3-b.dtb", "bcm2837-rpi-3-b-plus.dtb", "bcm2711-rpi-4-b.dtb"} {
		for _, chip := range clockChips {
			tool("fdtoverlay", "-i", tree, "-o", "applied.dtb", "overlays/rtc-"+chip.name+".dtbo")
			compatible := tool("fdtget", "applied.dtb", headerBus+"/rtc", "compatible")
			builtIn := strings.Contains(string(s.kernel), compatible+"\x00")
			if !strings.HasSuffix(compatible, ","+chip.name) || !builtIn && chip.name != "pcf8523" { // which is a module
				t.Errorf("%s with %s has the clock %q; its driver is built in: %v", tree, chip.name, compatible, builtIn)
			}
		}
	}
}
