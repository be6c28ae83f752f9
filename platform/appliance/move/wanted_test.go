package move

import (
	"io"
	"strings"
	"testing"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/settings"
)

func TestAutoSparesTheDiskOfTheOtherKey(t *testing.T) {
	h := newHost(t, 1)
	stick, s := h.stick(false), settings.Disks{Install: "ssd", Data: "auto"}
	h.blank("SSD")
	choose := func() (Order, error) {
		m := h.snapshot(stick)
		r, _ := Wanted(m, s, nil)
		return Choose(m, r, h.guid())
	}
	if o, err := choose(); err == nil {
		t.Errorf("the data go to %s", o.Disk)
	}
	h.blank("HDD")
	if o, err := choose(); err != nil || !strings.Contains(o.Disk, "HDD") {
		t.Errorf("got %+v, %v", o, err)
	}
}

func TestReplacementStickIsInstalledAgain(t *testing.T) {
	h := newHost(t, 1)
	stick, ssd, disk := h.stick(false), h.blank("SSD"), h.blank("HDD")
	s := settings.Disks{Install: "auto", Data: "hdd"}
	h.move(stick, data, disk)
	followed := Keys(h.snapshot(stick), s, install)
	if r, wanted := Wanted(h.snapshot(stick), s, followed); wanted {
		t.Errorf("after a failed installation: %+v", r)
	}
	h.move(stick, install, ssd)
	stick.unplugged, ssd.unplugged = true, true

	spare := h.stick(false)
	must(t, Point(h, h.snapshot(spare).System, disk.Disk))
	if r, _ := Wanted(h.snapshot(spare), s, followed); r.Purpose != install {
		t.Errorf("got %+v", r)
	}
}

// The firmware cannot boot the installed disk, so a new stick uses it as its data disk.
func TestInstalledDataDiskIsNotInstalledAgain(t *testing.T) {
	h := newHost(t, 1)
	stick, ssd, s := h.stick(false), h.blank("SSD"), settings.Disks{Install: "auto"}
	followed := Keys(h.snapshot(stick), s, install)
	h.move(stick, install, ssd)
	stick.unplugged = true

	spare := h.stick(false)
	m := h.snapshot(spare)
	d, found, err := Adoptable(m, Request{Purpose: data, Disk: "ssd"})
	if !found {
		t.Fatalf("the installed disk is not adopted: %v", err)
	}
	must(t, Point(h, m.System, d))
	if r, wanted := Wanted(h.snapshot(spare), s, followed); wanted {
		t.Errorf("got %+v", r)
	}
}

func TestSettingsDoNotUndoAnAdminsMove(t *testing.T) {
	h := newHost(t, 1)
	stick, s := h.stick(false), settings.Disks{Data: "old"}
	h.move(stick, data, h.blank("OLD"))
	followed := Keys(h.snapshot(stick), s, data)
	h.move(stick, data, h.blank("NEW"))
	if r, wanted := Wanted(h.snapshot(stick), s, followed); wanted {
		t.Errorf("got %+v", r)
	}
}

// sparse writes only the sectors that are not zero.
type sparse struct{ *memory }

func (d sparse) WriteAt(p []byte, at int64) (int, error) {
	for i := 0; i < len(p); i += 512 {
		if string(p[i:i+512]) != zeroSector {
			d.put(at+int64(i), p[i:i+512])
		}
	}
	return len(p), nil
}

func TestDisksThatAreNotAdopted(t *testing.T) {
	h := newHost(t, 1)
	other, external, flashed := h.stick(false), h.blank("USB"), h.stick(false)
	external.Bus, flashed.Serial = "usb", "FLASHED"
	h.move(other, data, external)
	must(t, ext4.Write(io.NewOffsetWriter(sparse{flashed}, dataAt)))
	m := h.snapshot(h.stick(false))
	if got := OtherData(m); got != names([]Disk{external.Disk}) {
		t.Errorf("the other disks with data are %q", got)
	}
	for name, want := range map[string]bool{"auto": false, "usb": true, "flashed": false} {
		if d, found, err := Adoptable(m, Request{Purpose: data, Disk: name}); found != want || err != nil {
			t.Errorf("%s: got %v, %v, %v", name, d, found, err)
		}
	}
}
