package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int64{
		"8G": 8 << 30, "8g": 8 << 30, " 8 GB ": 8 << 30, "8GiB": 8 << 30, "1.5T": 3 << 39, "1024M": 1 << 30, "16T": 16 << 40, "1.0001G": 1 << 30,
		"": 0, "8": 0, "500M": 0, "17T": 0, "-8G": 0, "1,5G": 0, strings.Repeat("9", 400) + "G": 0,
	} {
		if got, err := parseSize(text); got != want || (err == nil) != (want > 0) {
			t.Errorf("%q: got %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestSizeRequiresAFile(t *testing.T) {
	if _, err := runFlash(newDesk(t), "y\n", "cairn.img", "/dev/sdb", "--size", "8G"); err == nil || !strings.Contains(err.Error(), "--size") {
		t.Errorf("got %v", err)
	}
}

func TestOtherDiskFormatsAreNamed(t *testing.T) {
	input := filepath.Join(t.TempDir(), "machine.qcow2")
	if err := os.WriteFile(input, []byte("QFI\xFB\x00\x00\x00\x03"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := execute("inspect", input); err == nil || !strings.Contains(err.Error(), "is a qcow2 disk") {
		t.Errorf("qcow2 as input: %v", err)
	}
	if err := execute("sign", "--key", "key.pem", "--out", "signed.qcow2", "cairn.img"); err == nil || !strings.Contains(err.Error(), "is raw") {
		t.Errorf("qcow2 as the output of sign: %v", err)
	}
	f := flasher{host: newDesk(t)}
	if _, err := f.target("machine.vmdk", 1); err == nil || !strings.Contains(err.Error(), ".img or .qcow2") {
		t.Errorf("vmdk as the target of flash: %v", err)
	}
}

// The hardware suite installs qemu-img, and also boots such a file.
func TestQcow2EqualsTheRawDisk(t *testing.T) {
	if _, err := exec.LookPath("qemu-img"); err != nil || testing.Short() {
		t.Skip("needs qemu-img, and writes several images")
	}
	image := madeImage(t)
	for _, size := range []string{"1G", "1025M", "5T"} {
		raw, qcow := filepath.Join(t.TempDir(), "vm.img"), filepath.Join(t.TempDir(), "vm.QCOW2")
		for name, size := range map[string]string{raw: "1G", qcow: size} {
			if out, err := runFlash(nil, "", image, name, "--size", size); err != nil {
				t.Fatal(out, err)
			}
		}
		if info, err := os.Stat(qcow); err != nil || info.Size() > 8<<20 || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %+v, %v", size, info, err)
		}
		// compare accepts disks of different sizes if the rest is zero.
		for _, args := range [][]string{{"check", "-f", "qcow2", qcow}, {"compare", "-f", "raw", "-F", "qcow2", raw, qcow}} {
			if out, err := exec.Command("qemu-img", args...).CombinedOutput(); err != nil {
				t.Errorf("%s: qemu-img %s: %v\n%s", size, args[0], err, out)
			}
		}
	}
}
