//go:build hardware

package hardware

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"cairn/test/image/machine"
)

// withoutFirmware has QEMU load the kernel itself. Its UEFI firmware has no drivers for most disk
// controllers, so it could not read the boot loader.
func withoutFirmware(cfg machine.Config) machine.Config {
	cfg.Kernel, cfg.Initrd = built("kernel-amd64"), built("initrd-amd64")
	cfg.CommandLine = "console=ttyS0,115200 panic=10 loglevel=7 gpt rootfstype=ramfs"
	return cfg
}

// Each machine has only the named disk controller and network card, so it serves clients only if the
// image has drivers for both.
func TestDriversServeClients(t *testing.T) {
	t.Parallel()
	const scsi = "scsi-hd,bus=hba.0"
	for _, c := range []struct{ name, controller, disk, card, reports string }{
		// Linux ignores a SAS disk without a world wide name. This card's driver loads firmware.
		{"LSI SAS", "mptsas1068,id=hba", scsi + ",wwn=0x5000c50015ea71ac", "i82559er", "e100/d101s_ucode.bin"},
		{"MegaRAID", "megasas-gen2,id=hba", scsi, "e1000e", ""},
		{"VMware", "pvscsi,id=hba", scsi, "vmxnet3", ""},
		{"LSI SCSI", "lsi53c895a,id=hba", scsi, "pcnet", ""},
		{"SATA", "ahci,id=hba", "ide-hd,bus=hba.0", "e1000", ""},
		{"SD card", "sdhci-pci", "sd-card", "rtl8139", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			drive := &machine.Drive{Name: "system", Disk: flashed(t, open), Controller: c.controller, Device: c.disk}
			v := newVM(t, withoutFirmware(machine.Config{Drives: []*machine.Drive{drive}, Card: c.card + ",romfile="}))
			v.on()
			v.serves()
			v.use("-keep", "kept")
			v.await(c.reports)
			for _, failure := range []string{"kernel module not loaded", "Direct firmware load"} {
				if v.reported(failure) > 0 {
					t.Errorf("the log says %q", failure)
				}
			}
		})
	}
}

func TestDriversThatAreMissingAreNamed(t *testing.T) {
	t.Parallel()
	settings := managed(t)
	v := newVM(t, withoutFirmware(machine.Config{Disk: flashed(t, settings), More: []string{
		"-device", "am53c974,addr=10", "-device", "ne2k_pci,addr=11,romfile=", "-device", "ES1370,addr=12",
	}}))
	v.on()
	want := []string{
		"the image has no driver for the storage controller 1022:2020 at PCI 0000:00:10.0",
		"the image has no driver for the Ethernet controller 10ec:8029 at PCI 0000:00:11.0",
	}
	for _, text := range want {
		v.await(text)
	}
	a := v.admin(settings)
	eventually(t, "ask the doctor", func() error {
		out, err := a.try("doctor")
		for _, text := range want {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
				return errors.Join(fmt.Errorf("%q is missing in:\n%s", text, out), err)
			}
		}
		return nil
	})
	if n := v.reported("has no driver"); n != len(want) { // the sound card is of no use to a node
		t.Errorf("%s names %d devices, want %d", filepath.Join(v.dir, "serial.log"), n, len(want))
	}
}
