package appliance

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/platform/appliance/drivers"
	"cairn/platform/appliance/kmodule"
)

func TestDriverReport(t *testing.T) {
	var log strings.Builder
	index := &kmodule.Index{Modules: []kmodule.Module{{Name: "r8169", Aliases: []string{"pci:v000010EC*"}}}}
	r := driverReport{index: index, log: slog.New(slog.NewTextHandler(&log, nil)), logged: map[string]bool{}}
	unbound := []drivers.Device{
		{Kind: "device", ID: "0fe6:9700", Location: "USB 1-1", Modalias: "usb:v0FE6"},
		{Kind: "Ethernet controller", ID: "10ec:8168", Location: "PCI 1", Modalias: "pci:v000010ECd00008168"},
		{Kind: drivers.Wireless, ID: "8086:54f0", Location: "PCI 2"},
	}
	want := []string{
		"the image has no driver for the device 0fe6:9700 at USB 1-1",
		"the driver r8169 did not start the Ethernet controller 10ec:8168 at PCI 1; the machine's log may say why",
		"the image lacks the firmware a.fw, which the driver ice requested for the device 3",
	}
	if got := r.update(unbound, []drivers.Firmware{{Driver: "ice", Device: "3", File: "a.fw"}}); !slices.Equal(got, want) {
		t.Errorf("problems %q, want %q", got, want)
	}
	// The USB device is unplugged, and the kernel's message about the firmware has been overwritten.
	if got := r.update(unbound[1:], nil); !slices.Equal(got, want[1:]) {
		t.Errorf("later problems %q, want %q", got, want[1:])
	}
	if strings.Count(log.String(), "level=WARN") != 3 || strings.Count(log.String(), "level=INFO") != 1 {
		t.Errorf("each device should be logged once:\n%s", &log)
	}
}

func TestScanLoadsTheModulesOfTheCPU(t *testing.T) {
	sys := t.TempDir()
	if err := os.MkdirAll(filepath.Join(sys, "devices/system/cpu"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(sys, "devices/system/cpu/modalias"), []byte("cpu:type:x86,ven0000fam0006mod00BE:feature:,0000,01C0\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	var loaded []string
	h := hardware{
		index: &kmodule.Index{Modules: []kmodule.Module{{Name: "coretemp", Aliases: []string{"cpu:type:x86,ven0000fam*mod*:feature:*01C0*"}}}},
		load:  func(file, _ string) error { loaded = append(loaded, file); return nil },
		done:  map[string]bool{},
	}
	if h.scan(sys); !slices.Equal(loaded, []string{kmodule.File("", "coretemp")}) {
		t.Errorf("loaded %v", loaded)
	}
}
