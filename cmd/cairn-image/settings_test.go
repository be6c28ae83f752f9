package main

import (
	"slices"
	"testing"

	"cairn/cmd/cairn-image/disk"
	"cairn/cmd/cairn-image/fat"
	"cairn/platform/appliance/kmodule"
)

func TestKernelOptionsApplyToTheFirstBoot(t *testing.T) {
	const cmdline = "cairn-a/cmdline.txt"
	for name, want := range map[string]string{kmodule.OptionsFile: "uas.b=2\n", cmdline: "gpt cairn.options uas.b=2\n"} {
		l := disk.Layout{Hybrid: name == cmdline, Boot: []fat.File{{Name: name, Data: []byte("gpt\n")}}}
		addSettings(&l, []byte("[kernel]\noptions = ['nvme.a=1']"))
		addSettings(&l, []byte("[kernel]\noptions = ['uas.b=2']"))
		if len(l.Boot) != 2 || !slices.ContainsFunc(l.Boot, func(f fat.File) bool { return f.Name == name && string(f.Data) == want }) {
			t.Errorf("%q, want %s with %q", l.Boot, name, want)
		}
	}
}
