package flash

import (
	"strings"
	"testing"
)

// card is a usual card. Each case changes what it is about.
func card(change func(*Disk)) Disk {
	d := Disk{Path: "/dev/sdb", Model: "SanDisk Ultra", Size: 31_914_983_424, SectorSize: 512, Removable: true}
	if change != nil {
		change(&d)
	}
	return d
}

func TestWhichDisksAreWrittenTo(t *testing.T) {
	const image = 345_000_000
	for _, c := range []struct {
		name           string
		disk           Disk
		refusal, doubt string // a part of the words; empty: none
	}{
		{"a usual card", card(nil), "", ""},
		{"a card as large as the image", card(func(d *Disk) { d.Size = image }), "", ""},
		{"the system's disk", card(func(d *Disk) { d.System = true }), "holds the running system", ""},
		{"a mounted card", card(func(d *Disk) { d.Mounted = []string{"/media/me/PHOTOS"} }), "/media/me/PHOTOS", ""},
		{"a locked card", card(func(d *Disk) { d.ReadOnly = true }), "write-protected", ""},
		{"a small card", card(func(d *Disk) { d.Size = image - 1 }), "too small", ""},
		{"sectors of 4096 bytes", card(func(d *Disk) { d.SectorSize = 4096 }), "4096", ""},
		{"a built-in disk", card(func(d *Disk) { d.Removable = false }), "", "internal disk"},
		{"a large USB disk", card(func(d *Disk) { d.Size = 2e12 }), "", "larger"},
	} {
		refusal := ""
		if err := c.disk.Refusal(image); err != nil {
			refusal = err.Error()
		}
		for _, pair := range [][2]string{{refusal, c.refusal}, {c.disk.Doubt(), c.doubt}} {
			if (pair[0] == "") != (pair[1] == "") || !strings.Contains(pair[0], pair[1]) {
				t.Errorf("%s: said %q, want %q", c.name, pair[0], pair[1])
			}
		}
		if refusal != "" && !strings.Contains(refusal, "/dev/sdb 31.9 GB SanDisk Ultra") && c.name != "a small card" {
			t.Errorf("%s: %q does not name the disk", c.name, refusal)
		}
	}
}

func TestFindTakesWholeDisksOnly(t *testing.T) {
	disks := []Disk{card(nil)}
	if d, err := Find(disks, "/dev/sdb"); err != nil || d.Model != disks[0].Model {
		t.Errorf("%v, %v", d, err)
	}
	for _, path := range []string{"/dev/sdb1", "/dev/sd", ""} {
		if _, err := Find(disks, path); err == nil {
			t.Errorf("%q: no error", path)
		}
	}
}

func TestBytes(t *testing.T) {
	for n, want := range map[int64]string{0: "0 B", 999: "999 B", 1000: "1.0 kB", 31_914_983_424: "31.9 GB", 128e9: "128 GB", 2e12: "2.0 TB"} {
		if got := Bytes(n); got != want {
			t.Errorf("%d: %s, want %s", n, got, want)
		}
	}
}
