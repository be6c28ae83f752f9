package configs

import (
	"strings"
	"testing"
)

func TestDisksTable(t *testing.T) {
	s, err := ForMachine([]byte("lan = true\n[disks]\ninstall = \"auto\"\ndata = \"sd1234\"\nerase = [\"3f9a-07c2-b5e1\"]\n"))
	if err != nil || s.Disks.Install != "auto" || s.Disks.Data != "sd1234" || len(s.Disks.Erase) != 1 || strings.Contains(string(s.Node), "disks") {
		t.Errorf("%+v, %v", s, err)
	}
	if _, err := ForMachine([]byte("[disks]\ndata = \"vdisk\"\n")); err != nil {
		t.Errorf("a serial number that starts like a device name: %v", err)
	}
	for table, want := range map[string]string{
		`install = "/dev/sda"`:                "device name",
		`data = "nvme0n1"`:                    "device name",
		`data = "sdb1"`:                       "device name",
		`data = "nvme0n1p2"`:                  "device name",
		`data = "mmcblk1"`:                    "device name",
		"install = \"auto\"\ndata = \"AUTO\"": "install alone",
		`erase = ["3f9a-07c2-b5e1"]`:          "no effect",
		"data = \"S649\"\nerase = true":       "erase",
		`instal = "auto"`:                     "disks.install",
	} {
		if _, err := ForMachine([]byte("[disks]\n" + table)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", table, err, want)
		}
	}
}
