//go:build hardware

package hardware

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/platform/appliance/gpt"
	"cairn/test/image/machine"
)

func init() {
	ownPreparations["TestFirstBootAfterReset"] = "test/check/need sgdisk gdisk"
	ownPreparations["TestFirstBootAfterWindows"] = "test/check/need sgdisk gdisk"
	ownPreparations["TestReleaseWithOldPartitions"] = "test/check/need sgdisk gdisk" + releaseImage("4e93a59a", "previous.img")
}

// setupAt selects the partition CAIRN-SETUP for mtools.
const setupAt = "@@261M"

// seenByWindows returns a disk file of 2 GB whose backup partition table was moved to its end.
func seenByWindows(t *testing.T, image string) string {
	file := filepath.Join(scratch(t), "disk")
	run(t, "cp", "--sparse=always", image, file)
	check(t, os.Truncate(file, 2*gigabyte))
	run(t, "sgdisk", "-e", file)
	return file
}

func wantFullDisk(t *testing.T, file string) {
	t.Helper()
	table := strings.Join(strings.Fields(run(t, "sgdisk", "-p", file)), " ")
	wantText(t, table, "EF00 cairn-boot", "0700 cairn-setup", "1.7 GiB 8300 cairn-data")
	if strings.Contains(table, "6361726E") {
		t.Errorf("the disk keeps the image's GUID: %s", table)
	}
}

// finds waits until `cairn doctor` prints a text.
func (a *admin) finds(text string) {
	a.t.Helper()
	eventually(a.t, "ask the doctor", func() error {
		if out, err := a.try("doctor"); !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			return fmt.Errorf("%q is missing in:\n%s%v", text, out, err)
		}
		return nil
	})
}

// The settings come from the partition that desktops show, and the report of a kernel panic goes there.
// The kernel options apply from the second boot. QEMU's USB CD-ROM stands in for a modem.
//
// With kernel options, this is the first boot in 256 MB that fails when the initramfs grows
// (docs/reference/hardware.md, "Memory during the boot").
func TestFirstBootAfterWindows(t *testing.T) {
	t.Parallel()
	settings := managed(t) + `
[kernel]
options = ["modem.eject=46f4:0001", "zram.num_devices=many", "pcie_aspm=off"]
[[network.card]]
name = "usb0"
uplink-only = true
`
	file, toml := seenByWindows(t, built("cairn-amd64.img")), filepath.Join(scratch(t), "cairn.toml.txt")
	check(t, os.WriteFile(toml, []byte("\uFEFF"+strings.ReplaceAll(settings, "\n", "\r\n")), 0o600))
	run(t, "mcopy", "-i", file+setupAt, toml, "::")
	v := newVM(t, machine.Config{More: []string{
		"-drive", "if=none,id=d,format=raw,cache=unsafe,file=" + file, "-device", "virtio-blk-pci,drive=d,bootindex=0",
		"-smbios", "type=11,value=io.systemd.stub.kernel-cmdline-extra=unknown_nmi_panic=1 panic=1",
		"-device", "qemu-xhci", "-netdev", "user,id=modem,restrict=on", "-device", "usb-net,netdev=modem",
		"-drive", "if=none,id=cd,media=cdrom,driver=null-co,read-zeroes=on", "-device", "usb-storage,drive=cd",
	}})
	v.on()
	v.await("created the first admin")
	a := v.admin(settings)
	a.finds("applies after `cairn machine restart`")
	wantText(t, a.run("machine", "status"), "10.0.2.15/24", "; uplink only")

	check(t, v.Monitor.Do("inject-nmi", nil))
	v.await("switched a USB modem")
	v.serves()
	for _, text := range []string{"the kernel panicked", "is rejected by zram", "pcie_aspm=off has no effect"} {
		a.finds(text)
	}
	previous, _, _ := strings.Cut(a.run("machine", "log"), "--- this boot ---")
	wantText(t, previous, "imported the settings", "Kernel panic")
	v.off()
	wantFullDisk(t, file)
	wantText(t, run(t, "mtype", "-i", file+setupAt, "::cairn.log"), "the kernel panicked")
	if files := run(t, "mdir", "-b", "-i", file+setupAt); strings.Contains(files, "toml") {
		t.Errorf("the settings were not wiped: %s", files)
	}
}

// A machine of the release 4e93a59a with 256 MB gets its whole disk and the setup partition by an update.
// That release still runs on the changed disk.
func TestReleaseWithOldPartitions(t *testing.T) {
	t.Parallel()
	settings, bundle := managed(t), bundled(t, built("cairn-amd64.img"))
	file := seenByWindows(t, flashedFile(t, built("previous.img"), forEarlierRelease(settings)))
	v := newVM(t, machine.Config{More: []string{"-drive", "if=virtio,format=raw,cache=unsafe,file=" + file}})
	v.on()
	v.await("created the first admin")
	v.use("-keep", "before")
	a, outcome := v.adminWith("cairn-4e93a59a", settings), make(chan error, 1)
	go func() {
		_, err := a.try("cluster", "update", bundle)
		outcome <- err
	}()
	v.await("grew the data partition")
	v.serves()
	v.use("-keep", "trial")
	if v.reported("was not shut down")+v.reported("passed its trial") > 0 {
		t.Fatal("the boot counts as unclean, or the clients took longer than the trial")
	}
	for range 3 { // the boot loader's two other attempts, and the fallback
		v.Kill()
		v.on()
		v.await("Linux version")
	}
	v.serves()
	wantText(t, fmt.Sprint(<-outcome), "rolled back to version 4e93a59a")
	v.use("-find", "trial")

	a.run("cluster", "update", bundle)
	v.off()
	v.on() // the first boot after the trial adds the partition
	v.serves()
	v.use("-find", "before")
	v.use("-find", "trial")
	v.off()
	wantFullDisk(t, file)
}

// The settings alone secure a cluster. A factory reset then leaves nothing of it on a disk with TRIM.
func TestFirstBootAfterReset(t *testing.T) {
	t.Parallel()
	secret := strings.TrimSpace(run(t, "cairn", "cluster", "secret", "new"))
	settings := fmt.Sprintf("secret = %q\nexpect = 1\n[admin]\nname = 'a'\npassword = '12345678'\nsecure = true", secret)
	file := seenByWindows(t, flashedFile(t, built("cairn-amd64.img"), settings))
	v := newVM(t, machine.Config{More: []string{"-drive", "if=virtio,format=raw,discard=unmap,file=" + file}})
	hasSecret := func() bool { _, err := try(t, "grep", "-qzFe", secret, file); return err == nil }
	v.on()
	v.await("acls=required")
	v.off()
	before := hasSecret()
	for _, name := range []string{"::factory-reset.txt", "::cairn.log"} {
		run(t, "mcopy", "-o", "-i", file+setupAt, built("update.pub"), name)
	}
	v.on()
	v.await("is ready for setup")
	v.Kill()
	if after := hasSecret(); !before || after {
		t.Errorf("the secret is on the disk before the reset: %t, and after it: %t", before, after)
	}
	if files, _ := try(t, "mdir", "-b", "-i", file+setupAt); strings.Contains(files, "cairn.log") {
		t.Errorf("the old log remains: %s", files)
	}
}

// The test writes the first sector of a format itself, because a real cut rarely hits those seconds.
func TestFirstBootAfterInterruptedConversion(t *testing.T) {
	t.Parallel()
	s := newShop(t, 1)
	v := s.machines(1)[0]
	v.on()
	s.plant(v, s.login(v))
	cutAll(v)
	wantMatch(t, strings.Join(s.found(v.Disk()), ","), "record")
	mark := make([]byte, gpt.SectorSize)
	copy(mark, "cairn is formatting this partition\n"+"an ID in 16 byte"+"\x01")
	_, partition, _ := lastPartition(t, v.Disk()).Outer()
	check(t, v.Disk().Overwrite(partition+1024, mark))
	v.on()
	v.await("is ready for setup")
	cutAll(v)
	s.wantHidden(v.Disk())
}
