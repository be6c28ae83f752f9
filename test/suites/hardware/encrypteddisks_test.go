//go:build hardware

package hardware

import (
	"testing"

	"cairn/test/image/disk"
	"cairn/test/image/machine"
)

func init() {
	ownPreparations["TestEncryptedDiskOnARM"] = `test/check/need qemu-system-aarch64 qemu-system-arm
mkdir -p "$1/arm"
[ -e "$1/arm/initrd-pi" ] || test/suites/image/build "$1/arm" armv7 arm64 pi`
}

func (s *shop) awaitLockAndUnlock(v *vm) {
	v.await("enter the recovery key at")
	eventually(s.t, "unlock", func() error { return s.unlock(v, "key") })
}

// A single machine without a TPM is installed on an SSD, gets a data disk, and then loses the SSD.
func TestEncryptedDisks(t *testing.T) {
	t.Parallel()
	s := newShop(t, 1, "--encrypt")
	stick, ssd, store := usb("stick", flashed(t, s.settings)), nvme("ssd", blank(gigabyte)), usb("store", blank(gigabyte/2))
	v := newVM(t, machine.Config{Drives: []*machine.Drive{stick, ssd, store}, Memory: roomy})
	v.on()
	a := s.login(v)
	s.plant(v, a)
	s.write(v)
	for _, args := range [][]string{{"machine", "restart"}, {"machine", "off"}, {"machine", "install", "ssd"}, {"cluster", "update", "file"}} {
		a.refused("add --have-recovery-key", args...)
	}
	a.run("machine", "install", "ssd", "--have-recovery-key")
	s.awaitLockAndUnlock(v)
	s.verify(v)
	wantNoKeys(t, stick.Disk)
	a.run("machine", "data-disk", "store")
	a.awaitOutput("the move of the data to .* is done", "machine", "disks")
	s.write(v)
	cutAll(v)

	spare := flashed(t, s.settings+"\n[disks]\ndata = \"store\"\n")
	v = newVM(t, machine.Config{Disk: spare, Drives: []*machine.Drive{usb("store", store.Disk)}, Memory: roomy})
	v.on()
	s.verify(v)
	cutAll(v)
	wantNoKeys(t, spare)
	for _, d := range []*disk.Disk{stick.Disk, ssd.Disk, store.Disk, spare} {
		s.wantHidden(d)
	}
}

// Each ARM kernel runs each cipher that it may choose. All of qemu's 64-bit CPUs have AES, unlike
// that of a Raspberry Pi 4, so they get Adiantum from a disk that ARMv7 has formatted.
func TestEncryptedDiskOnARM(t *testing.T) {
	t.Parallel()
	for cipher, kernels := range map[string][]string{"adiantum": {"armv7", "arm64", "pi"}, "aes-xts": {"pi", "arm64"}} {
		t.Run(cipher, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, 1, "--encrypt")
			d := flashed(t, s.settings)
			for i, kernel := range kernels {
				cfg := machine.Config{
					Board: "arm64", Disk: d, Kernel: built("arm/kernel-" + kernel), Initrd: built("arm/initrd-" + kernel),
					CommandLine: "console=ttyAMA0 loglevel=6 gpt panic=1 rootfstype=ramfs", Memory: roomy,
				}
				if kernel == "armv7" {
					cfg.Board = kernel
				}
				v := newVM(t, cfg)
				v.on()
				t.Log(kernel, v.await(cipher))
				if i > 0 {
					s.awaitLockAndUnlock(v)
				}
				s.verify(v)
				s.write(v)
				cutAll(v)
			}
			s.wantHidden(d)
		})
	}
}
