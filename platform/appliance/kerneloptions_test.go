package appliance

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/platform/appliance/kmodule"
)

func TestOptionsReachTheBootPartition(t *testing.T) {
	for file, base := range map[string]string{"cairn-b/cmdline.txt": "panic=10\r\n", kmodule.OptionsFile: ""} {
		boot, size := t.TempDir(), 0
		name := filepath.Join(boot, file)
		if base != "" {
			overwrite(name, base)
		}
		if files := outdatedOptionFiles(boot, nil); len(files) > 0 {
			t.Errorf("without options, %q is written", files)
		}
		for _, options := range [][]string{{"nvme.a=1", "pcie_aspm=off"}, {"uas.b=2"}, nil} {
			if err := overwrite(name, outdatedOptionFiles(boot, options)[name]); err != nil {
				t.Fatal(err)
			}
			text, _ := os.ReadFile(name)
			got := strings.Fields(strings.Replace(string(text), "cairn.options", "", 1))
			if !slices.Equal(got, append(strings.Fields(base), options...)) || len(text) < size {
				t.Errorf("%s with %q: %q", file, options, text)
			}
			size = len(text)
			if files := outdatedOptionFiles(boot, options); len(files) > 0 {
				t.Errorf("%q is written again", files)
			}
		}
	}
}

func TestOptionsOfBuiltInDrivers(t *testing.T) {
	root := t.TempDir()
	policy := filepath.Join(root, "sys/module/pcie_aspm/parameters/policy")
	overwrite(policy, "")
	h := hardware{index: &kmodule.Index{Modules: []kmodule.Module{{Name: "nvme"}}}}
	ignored := h.applyOptions(root, kmodule.ParseOptions("nvme.a=1 pcie_aspm.policy=performance pcie_aspm=off nvm.a=1"))
	if text, _ := os.ReadFile(policy); string(text) != "performance" || len(ignored) != 2 {
		t.Errorf("the policy is %q; ignored: %v", text, ignored)
	}
}

func TestOnlyModemsAreSwitched(t *testing.T) {
	const storage = "d0102dc00dsc00dp00ic08isc06ip50in00"
	for modalias, last := range map[string]string{
		"usb:v12D1p1F01" + storage:                          "55534243123456780000000000000011062000000101000100000000000000",
		"usb:v19D2p1225" + storage:                          "5553424312345678000000000000061b000000020000000000000000000000",
		"usb:v2001pA40D" + storage:                          "5553424312345678000000000000061b000000020000000000000000000000",
		"usb:v0781p5581" + storage:                          "",
		"usb:v12D1p1F01d0102dc00dsc00dp00ic02isc06ip00in00": "",
	} {
		got := ""
		for _, wrapper := range modeSwitchFor(modalias, kmodule.Options{"modem.eject=2001:a40d"}) {
			got = hex.EncodeToString(wrapper)
		}
		if got != last {
			t.Errorf("%s: %s, want %s", modalias, got, last)
		}
	}
}
