package appliance

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/move"
)

func writeTree(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		name = filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(content), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestListDrives(t *testing.T) {
	d := drives{t.TempDir(), t.TempDir()}
	const stick = "pci/usb2/2-1/2-1:1.0/host0/0:0:0:0"
	writeTree(t, d.sys+"/devices", map[string]string{
		"pci/usb2/idVendor": "1d6b", "pci/usb2/serial": "hub", "pci/usb2/2-1/idVendor": "0781", "pci/usb2/2-1/serial": "4C53\n",
		stick + "/vendor": "SanDisk \n", stick + "/model": "Ultra\x1b[2J\n",
		"pci/ata1/0:0/vendor": "ATA", "pci/ata1/0:0/model": "WDC WD20", "pci/ata1/0:0/vpd_pg80": "\x00\x80\x00\x0a   WD-1234",
		"pci/nvme0/model": "Samsung SSD 980   \n", "pci/nvme0/serial": "S649   \n",
		"mmc0/0001/name": "SC32G", "mmc0/0001/serial": "0x1a2b", "mmc0/0001/type": "SD", "pci/virtio1/vendor": "0x1af4",
	})
	for name, device := range map[string]string{
		"sda": stick, "sdb": "pci/ata1/0:0", "nvme0n1": "pci/nvme0", "mmcblk0": "mmc0/0001", "vda": "pci/virtio1",
		"mmcblk0boot0": "mmc0/0001", "sr0": "pci/ata1/0:0", "zram0": "absent",
	} {
		writeTree(t, d.sys+"/block/"+name, map[string]string{"size": "8\n", "queue/logical_block_size": "512\n"})
		writeTree(t, d.dev, map[string]string{name: string(make([]byte, 4096))})
		if err := os.Symlink("../../devices/"+device, d.sys+"/block/"+name+"/device"); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for _, disk := range d.list(true) {
		got = append(got, fmt.Sprintf("%s|%s|%s|%s|%v|%s", disk.Name, disk.Bus, disk.Model, disk.Serial, disk.Removable, disk.Holds))
	}
	want := []string{
		"mmcblk0|mmc|SC32G|0x1a2b|true|nothing", "nvme0n1|nvme|Samsung SSD 980|S649|false|nothing", "sda|usb|SanDisk Ultra [2J|4C53|false|nothing",
		"sdb|sata|WDC WD20|WD-1234|false|nothing", "vda|virtual|||false|nothing",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBootDiskOfARaspberryPi(t *testing.T) {
	all := []move.Disk{{Name: "nvme0n1", Bus: "nvme"}, {Name: "mmcblk0", Bus: "mmc", Forward: &move.Forward{Installed: true}}}
	found := []disk{{name: "nvme0n1"}, {name: "mmcblk0"}}
	for mode, want := range map[string]string{"\x00\x00\x00\x06": "nvme0n1", "\x00\x00\x00\x01": "mmcblk0", "\x00\x00\x00\x04": "", "": "mmcblk0"} {
		proc := t.TempDir()
		writeTree(t, proc, map[string]string{"device-tree/chosen/bootloader/boot-mode": mode})
		if got, _ := selectBootDisk(narrowBootDisks(found, all, proc), ""); got.name != want {
			t.Errorf("boot mode %q: got %q, want %q", mode, got.name, want)
		}
	}
}

// A Pi 3 that cannot boot from USB boots from a new card, and uses the installed disk for its data.
func TestBootDiskOfARaspberryPi3(t *testing.T) {
	all, proc := []move.Disk{{Name: "sda", Bus: "usb"}, {Name: "mmcblk0", Bus: "mmc"}}, t.TempDir()
	writeTree(t, proc, map[string]string{"device-tree/chosen/os_prefix": "a/\x00"})
	for want, found := range map[string][]disk{"mmcblk0": {{name: "sda"}, {name: "mmcblk0"}}, "sda": {{name: "sda"}}} {
		if got, err := selectBootDisk(narrowBootDisks(found, all, proc), ""); got.name != want {
			t.Errorf("got %q, %v; want %q", got.name, err, want)
		}
	}
}

func TestPreferredBootDisk(t *testing.T) {
	f, boot := firmware(t.TempDir()), gpt.Partition{ID: randomGUID(), First: 8192, Last: 9999}
	writeTree(t, string(f), map[string]string{
		"Boot0000-" + globalVendor: persistent + "setup", "Boot0002-" + globalVendor: persistent + "usb", "BootOrder-" + globalVendor: persistent + "\x02\x00\x00\x00",
	})
	for i, want := range []error{nil, nil, nil, errIgnored, nil} {
		if err := f.prefer(boot); !errors.Is(err, want) {
			t.Fatalf("request %d: got %v, want %v", i+1, err, want)
		}
	}
	if order, next := f.get("BootOrder-"+globalVendor), f.get("BootNext-"+globalVendor); string(order) != "\x01\x00\x02\x00\x00\x00" || string(next) != "\x01\x00" {
		t.Errorf("the order is %x, and the next entry %x", order, next)
	}
	if !bytes.Contains(f.get("Boot0001-"+globalVendor), boot.ID[:]) || f.get("Boot0003-"+globalVendor) != nil {
		t.Error("there is not exactly one entry for the partition")
	}
	if err := firmware(string(f) + "/absent").prefer(boot); err == nil {
		t.Error("a machine without UEFI reports success")
	}
}
