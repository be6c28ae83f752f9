package disk

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/platform/appliance/gpt"
)

func TestDesktopsShowAPartition(t *testing.T) {
	pi, pc, released := sample(), sample(), sample()
	pi.Hybrid, pc.Hybrid, released.Hybrid, pc.Setup = true, false, false, NewSetup()
	if _, table, err := Read(made(t, pi), Size); err != nil || table.Partitions[0].Type != gpt.TypeBasicData {
		t.Errorf("a Raspberry Pi has %v: %v", table, err)
	}
	image := made(t, pc)
	got, table, err := Read(image, Size)
	if err != nil || table.Partitions[0].Type != gpt.TypeEFI || table.Partitions[2].Type != gpt.TypeBasicData {
		t.Fatalf("a PC has %v: %v", table, err)
	}
	if kept, err := Renewed(image, Size, released); err != nil || !slices.Equal(kept.Partitions, table.Partitions) {
		t.Errorf("reflashed with an earlier release: %v, %v", kept, err)
	}
	file := filepath.Join(t.TempDir(), "setup")
	if err := os.WriteFile(file, got.Setup, 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, "fsck.vfat", "-n", file)
	if text := run(t, "mtype", "-i", file, "::README.TXT"); !strings.HasSuffix(text, "decline.\r\n") {
		t.Errorf("README.TXT: %q", text)
	}
}
