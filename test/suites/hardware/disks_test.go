//go:build hardware

package hardware

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/platform/appliance/status"
	"cairn/test/image/disk"
	"cairn/test/image/machine"
)

// Lines of the machine's log.
const (
	reportsErasing   = "move: erasing the target"
	reportsLastPass  = "move: copying the last changes"
	reportsCommitted = "move: the copy is verified and committed"
	reportsDone      = "move: done"
	reportsRetired   = "this disk no longer starts a node"
	reportsWaiting   = "the node does not start without its data disk"
)

func init() { ownPreparations["TestDisksFromSettings"] = nextPreparation }

// roomy is the memory of these machines, in MB. The firmware needs some for each disk controller.
const roomy = 512

// used returns a disk with another system's files.
func used(t *testing.T) *disk.Disk {
	file := filepath.Join(scratch(t), "used")
	run(t, "mke2fs", "-q", "-t", "ext4", file, "32M")
	return diskOf(t, file, gigabyte)
}

func (a *admin) disks() (list status.DiskList) {
	a.t.Helper()
	check(a.t, json.Unmarshal([]byte(a.run("machine", "disks", "--json")), &list))
	return list
}

func (a *admin) disk(serial string) status.Disk {
	a.t.Helper()
	all := a.disks().Disks
	i := slices.IndexFunc(all, func(d status.Disk) bool { return d.Serial == serial })
	if i < 0 {
		a.t.Fatalf("no disk of %+v has the serial number %s", all, serial)
	}
	return all[i]
}

func (a *admin) refused(want string, args ...string) {
	a.t.Helper()
	if _, err := a.try(args...); err == nil || !strings.Contains(err.Error(), want) {
		a.t.Fatalf("%q: got %v, want %q", args, err, want)
	}
}

func unchanged(t *testing.T, d *disk.Disk) {
	t.Helper()
	if writes := d.Written(d.Size()); len(writes) > 0 {
		t.Fatalf("a disk got %d writes without a confirmation", len(writes))
	}
}

// restart switches the machine off, and on with only these of its drives.
func (v *vm) restart(all []*machine.Drive, plugged ...*machine.Drive) {
	v.t.Helper()
	v.off()
	v.onWith(all, plugged...)
}

func (v *vm) onWith(all []*machine.Drive, plugged ...*machine.Drive) {
	v.t.Helper()
	for _, d := range all {
		d.Unplugged = !slices.Contains(plugged, d)
	}
	v.on()
}

func TestDisksInstall(t *testing.T) {
	t.Parallel()
	settings := managed(t)
	stick, ssd := usb("stick", flashed(t, settings)), nvme("ssd", used(t))
	drives := []*machine.Drive{stick, ssd}
	ssd.Disk.Record()
	v := newVM(t, machine.Config{Drives: drives, Memory: roomy})
	v.on()
	v.serves()
	v.use("-keep", "before")
	a := v.admin(settings)
	t.Log(a.run("machine", "disks"))
	target := a.disk("ssd")
	if target.Holds != "ext4" || target.Bytes != gigabyte || target.Model == "" || !a.disk("stick").System {
		t.Fatalf("%+v", a.disks())
	}
	a.refused(target.EraseCode, "machine", "install", "ssd")
	a.refused("another disk", "machine", "install", target.Name, "--erase", "0000-0000-0000")
	a.refused("runs from this disk", "machine", "install", "stick")
	unchanged(t, ssd.Disk)

	a.run("machine", "install", "ssd", "--erase", target.EraseCode)
	v.await(reportsDone)
	v.serves()
	if v.reported(reportsRetired) > 0 {
		t.Error("the firmware booted the stick again, against its new boot order")
	}
	v.use("-keep", "after")

	// The firmware has lost its settings and boots the stick, which hands over to the installed disk.
	v.off()
	check(t, os.Remove(filepath.Join(v.dir, "variables")))
	v.on()
	v.await(reportsRetired)
	v.serves()
	v.use("-find", "after")

	// Alone, the stick starts no node.
	v.restart(drives, stick)
	v.await("Remove the USB stick or SD card, or put")

	v.restart(drives, ssd)
	v.serves()
	v.use("-find", "before")
	if list := a.disks(); len(list.Disks) != 1 || !list.Disks[0].System || !list.Disks[0].Data || list.Move.State != status.MoveDone {
		t.Errorf("%+v, %+v", list.Disks, list.Move)
	}
}

// cairn.toml alone installs the system and sets up a data disk. Updates and their rollback then work.
func TestDisksFromSettings(t *testing.T) {
	t.Parallel()
	settings := managed(t) + "\n[disks]\ninstall = \"auto\"\ndata = \"store\"\n"
	stick, ssd, store, later := usb("stick", flashed(t, settings)), nvme("ssd", blank(gigabyte)), usb("store", blank(2*gigabyte)), nvme("later", blank(gigabyte))
	drives := []*machine.Drive{stick, ssd, store, later}
	later.Unplugged = true
	later.Disk.Record()
	v := newVM(t, machine.Config{Drives: drives, Memory: roomy})
	v.on()
	v.serves()
	v.use("-keep", "kept")
	a := v.admin(settings)
	if !a.disk("ssd").System || !a.disk("store").Data {
		t.Fatalf("%+v", a.disks())
	}

	v.restart(drives, ssd, store, later)
	v.serves()
	// This version finds no first program.
	broken := bundled(t, withCommandLine(t, built("next.img"), "panic=10 loglevel=6", "panic=1 rdinit=/non"))
	a.refused("rolled back", "cluster", "update", broken)
	if attempts := v.reported("Kernel panic - not syncing"); attempts < 3 {
		t.Errorf("the broken version had %d boot attempts, want 3", attempts)
	}
	v.serves()
	a.run("cluster", "update", built("next.update"))
	if got := a.run("machine", "status"); !strings.Contains(got, "version next") || strings.Contains(got, "trial") {
		t.Errorf("after the update: %s", got)
	}
	v.use("-find", "kept")
	unchanged(t, later.Disk)
}

func TestDisksDataDisk(t *testing.T) {
	t.Parallel()
	settings := managed(t)
	stick, store := usb("stick", flashed(t, settings)), &machine.Drive{
		Name: "store", Disk: blank(2 * gigabyte), Controller: "virtio-scsi-pci,id=hba",
		Device: "scsi-hd,bus=hba.0,serial=store,logical_block_size=4096,physical_block_size=4096",
	}
	spare := usb("spare", flashed(t, settings+"\n[disks]\ndata = \"store\"\n"))
	// Without an index, the firmware puts a new disk behind its shell.
	stick.Device += ",bootindex=0"
	spare.Device += ",bootindex=1"
	spare.Unplugged = true
	drives := []*machine.Drive{stick, store, spare}
	v := newVM(t, machine.Config{Drives: drives, Memory: roomy})
	v.on()
	v.serves()
	v.use("-keep", "before")
	a := v.admin(settings)
	a.refused("it can be a data disk", "machine", "install", "store")
	a.run("machine", "data-disk", "store")
	v.await(reportsDone)
	v.serves()
	if v.reported("limit on open files") > 0 {
		t.Error("the image has a low limit on open files")
	}
	check(t, v.Unplug(stick))
	v.await("the system disk was disconnected")
	a.refused("the system disk was disconnected", "machine", "disks")
	v.use("-keep", "after")

	v.restart(drives, stick)
	v.await(reportsWaiting)
	if _, err := a.try("machine", "status"); err == nil {
		t.Fatal("the node runs without its data disk")
	}
	check(t, v.Plug(store))
	v.serves()
	v.use("-find", "before")

	// A new stick replaces the old one, and continues with the data.
	v.restart(drives, spare, store)
	v.serves()
	v.use("-find", "after")

	a.run("machine", "reset", "--keep-settings", "--i-know-that-data-are-lost")
	v.await("factory reset: erasing the data disk")
	if v.reported("was disconnected") > 0 {
		t.Error("an orderly reboot is reported as a disconnected disk")
	}
	v.serves()
	if topics := run(t, "cairn", "topic", "list", "--bootstrap", v.Address+":9092"); strings.Contains(topics, "after") {
		t.Errorf("after a factory reset, the topics are %s", topics)
	}
}

// checkFileSystem has e2fsck look at a data partition that begins at an offset, on a disk that is off.
func checkFileSystem(t *testing.T, d *disk.Disk, at int64) {
	t.Helper()
	name := filepath.Join(scratch(t), "data.ext4")
	f, err := os.Create(name)
	check(t, err)
	defer func() { _, _ = f.Close(), os.Remove(name) }()
	chunk, zeros := make([]byte, 1<<20), make([]byte, 1<<20)
	for done := int64(0); at+done < d.Size(); done += int64(len(chunk)) {
		if _, err := d.ReadAt(chunk, at+done); err == nil && !slices.Equal(chunk, zeros) {
			_, err = f.WriteAt(chunk, done)
			check(t, err)
		}
	}
	check(t, f.Truncate(d.Size()-at))
	run(t, "e2fsck", "-f", "-n", name)
}
