package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"cairn/cmd/cairn-image/disk"
	"cairn/cmd/cairn-image/fat"
	"cairn/cmd/cairn-image/flash"
	"cairn/platform/appliance/gpt"
)

// desk is a computer with two disks, which are files.
type desk struct {
	disks     []flash.Disk
	dir       string
	requested int // how often the disks were listed
	swap      bool
}

func (d *desk) Disks() ([]flash.Disk, error) {
	d.requested++
	disks := append([]flash.Disk(nil), d.disks...)
	if d.swap && d.requested > 1 {
		disks[0].Model = "Another Card"
	}
	return disks, nil
}

func (d *desk) Open(of flash.Disk) (flash.Device, error) {
	return os.OpenFile(d.file(of.Path), os.O_RDWR|os.O_CREATE, 0o600)
}

func (d *desk) file(device string) string { return filepath.Join(d.dir, filepath.Base(device)) }

const (
	cardName    = "/dev/sdb 8.0 GB Usual Card"
	builtInName = "/dev/sda 500 GB Built In"
)

func newDesk(t *testing.T) *desk {
	return &desk{dir: t.TempDir(), disks: []flash.Disk{
		{Path: "/dev/sdb", Model: "Usual Card", Size: 8e9, SectorSize: 512, Removable: true},
		{Path: "/dev/sda", Model: "Built In", Size: 500e9, SectorSize: 512},
		{Path: "/dev/sdc", Model: "Stick", Size: 100e6, SectorSize: 512, Removable: true},
	}}
}

// madeImage is an image file with two files on its boot partition.
func madeImage(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cairn-amd64.img")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	err = disk.Write(f, disk.Layout{Version: "v9.8.7", Board: "amd64", Boot: []fat.File{
		{Name: "EFI/Linux/cairn-a.efi", Data: []byte("kernel")}, {Name: "Cairn.toml", Data: []byte("old settings")}}})
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func runFlash(host flash.Host, input string, args ...string) (string, error) {
	cmd := flashCommand(host)
	var out bytes.Buffer
	cmd.SetIn(strings.NewReader(input))
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	cmd.SetArgs(args)
	err := cmd.Execute()
	return out.String(), err
}

func TestFlashWritesOnlyAfterTheRightAnswer(t *testing.T) {
	if testing.Short() {
		t.Skip("writes many images")
	}
	image := madeImage(t)
	for _, c := range []struct {
		device, input string
		flags         []string
		written       bool
	}{
		{"/dev/sdb", "y\n", nil, true},
		{"/dev/sdb", "n\n", nil, false},
		{"/dev/sdb", "", nil, false},
		{"/dev/sdb", "", []string{"--yes"}, true},
		{"/dev/sda", "y\n", nil, false},
		{"/dev/sda", "", []string{"--yes"}, false},
		{"/dev/sda", builtInName + "\n", nil, true},
		{"/dev/sda", "", []string{"--erase", builtInName}, true},
		{"/dev/sda", "", []string{"--erase", cardName}, false},
		{"/dev/sdc", "y\n", nil, false}, // too small
		{"/dev/sdd", "y\n", nil, false}, // not there
	} {
		host := newDesk(t)
		out, err := runFlash(host, c.input, append([]string{image, c.device}, c.flags...)...)
		_, missing := os.Stat(host.file(c.device))
		if (err == nil) != c.written || (missing == nil) != c.written {
			t.Errorf("%s, answer %q, %q: written %v, error %v, want written %v\n%s", c.device, c.input, c.flags, missing == nil, err, c.written, out)
		}
	}
}

func TestFlashNoticesThatTheCardWasChanged(t *testing.T) {
	host := newDesk(t)
	host.swap = true
	if _, err := runFlash(host, "y\n", madeImage(t), "/dev/sdb"); err == nil || !strings.Contains(err.Error(), "Another Card") {
		t.Errorf("another card after the question: %v", err)
	}
}

func TestFlashPutsTheSettingsOntoTheCard(t *testing.T) {
	host := newDesk(t)
	settings := filepath.Join(t.TempDir(), "mine")
	if err := os.WriteFile(settings, []byte("lan = true\nanonymous = true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := runFlash(host, "", madeImage(t), "/dev/sdb", "--yes", "--config", settings)
	if err != nil || !strings.Contains(out, "writing 100 %\nchecking 100 %\n") {
		t.Fatalf("%v\n%s", err, out)
	}
	shown := new(bytes.Buffer)
	cmd := inspectCommand()
	cmd.SetOut(shown)
	cmd.SetArgs([]string{host.file("/dev/sdb")})
	if err := os.Truncate(host.file("/dev/sdb"), disk.Size); err != nil { // the rest of the card is empty
		t.Fatal(err)
	}
	if err := cmd.Execute(); err != nil {
		t.Fatal(err)
	}
	// sha256sum of the settings and of "kernel"
	for _, want := range []string{"v9.8.7", "amd64", "cairn-data", "cairn.toml", "ad1e989a4e53b4c24191a02ed2b18d0546262d9ea02207537d6b72e148248ad6", "6923dd1bc0460082c5d55a831908c24a282860b7f1cd6c2b79cf1bc8857c639c"} {
		if !strings.Contains(shown.String(), want) {
			t.Errorf("inspect does not show %s:\n%s", want, shown)
		}
	}
	if strings.Contains(shown.String(), "Cairn.toml") {
		t.Errorf("the old settings are still there:\n%s", shown)
	}
}

// A machine whose boot partition is damaged gets a new system, and goes on with its data.
func TestFlashKeepsTheData(t *testing.T) {
	host := newDesk(t)
	image, size := madeImage(t), host.disks[0].Size
	if out, err := runFlash(host, "", image, "/dev/sdb", "--yes"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	card, err := os.OpenFile(host.file("/dev/sdb"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer card.Close()
	table, err := gpt.Read(card, size/gpt.SectorSize)
	if err != nil {
		t.Fatal(err)
	}
	table, _ = table.Grow(size/gpt.SectorSize, 8192) // as the machine does when it starts
	table.ID = gpt.MustGUID("00112233-4455-4677-8899-AABBCCDDEEFF")
	data := table.Partitions[2]
	first, last := []byte("the first record"), []byte("the last record")
	if err := errors.Join(card.Truncate(size), table.Write(card)); err != nil {
		t.Fatal(err)
	}
	for at, text := range map[int64][]byte{
		data.Offset(): first, data.Offset() + data.Size() - int64(len(last)): last,
		table.Partitions[0].Offset(): bytes.Repeat([]byte("damage"), 1000), gpt.SectorSize: []byte("damage"),
	} {
		if _, err := card.WriteAt(text, at); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := disk.Read(card, size); err == nil {
		t.Fatal("the card is not damaged")
	}

	if out, err := runFlash(host, "y\n", image, "/dev/sdb", "--keep-data"); err != nil || !strings.Contains(out, "data will be kept") {
		t.Fatalf("%v\n%s", err, out)
	}
	layout, now, err := disk.Read(card, size)
	if err != nil || layout.Version != "v9.8.7" || len(layout.Boot) != 2 {
		t.Errorf("the system is not there: %+v, %v", layout, err)
	}
	if !reflect.DeepEqual(now, table) {
		t.Errorf("the partition table is\n%+v\nwant\n%+v", now, table)
	}
	for at, want := range map[int64][]byte{data.Offset(): first, data.Offset() + data.Size() - int64(len(last)): last} {
		got := make([]byte, len(want))
		if _, err := card.ReadAt(got, at); err != nil || !bytes.Equal(got, want) {
			t.Errorf("the data at byte %d are %q, %v; want %q", at, got, err, want)
		}
	}

	card.WriteAt([]byte("LUKS\xba\xbe"), data.Offset())
	if _, err := runFlash(host, "y\n", image, "/dev/sdb", "--keep-data"); !errors.Is(err, errNothingWritten) {
		t.Errorf("an image without encryption over encrypted data: %v", err)
	}
}

func TestFlashFindsNoDataToKeep(t *testing.T) {
	host := newDesk(t)
	other := bytes.Repeat([]byte("another system"), 1<<20)
	write(t, host.file("/dev/sdb"), other)
	_, err := runFlash(host, "", madeImage(t), "/dev/sdb", "--yes", "--keep-data")
	if !errors.Is(err, disk.ErrNotCairn) || !errors.Is(err, errNothingWritten) {
		t.Error(err)
	}
	if !bytes.Equal(read(t, host.file("/dev/sdb")), other) {
		t.Error("the disk was written to")
	}
}

func TestFlashMakesTheDiskOfAVirtualMachine(t *testing.T) {
	host := newDesk(t)
	settings, file := filepath.Join(t.TempDir(), "mine"), filepath.Join(t.TempDir(), "machine.img")
	write(t, settings, []byte("lan = true\nanonymous = true\n"))
	image := madeImage(t)
	if out, err := runFlash(host, "", image, file, "--config", settings); err != nil || !strings.Contains(out, "raw disk") {
		t.Fatalf("%v\n%s", err, out)
	}
	_, layout, _, err := openImage(file)
	if err != nil || len(layout.Boot) != 2 || string(layout.Boot[1].Data) != "lan = true\nanonymous = true\n" {
		t.Errorf("the disk has %+v, %v", layout.Boot, err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 || info.Size() != disk.Size {
		t.Errorf("%d bytes, %v, %v", info.Size(), info.Mode(), err)
	}
	write(t, file, []byte("another machine"))
	for _, args := range [][]string{{image, file, "--yes"}, {image, file + ".img", "--keep-data"}} {
		if _, err := runFlash(host, "", args...); err == nil {
			t.Errorf("%q: no error", args)
		}
	}
	if string(read(t, file)) != "another machine" {
		t.Error("a file that was there is another one now")
	}
}

func TestFlashRefusesDamagedSettings(t *testing.T) {
	host := newDesk(t)
	settings := filepath.Join(t.TempDir(), "mine")
	write(t, settings, []byte("lann = true"))
	if _, err := runFlash(host, "", madeImage(t), "/dev/sdb", "--yes", "--config", settings); err == nil || !strings.Contains(err.Error(), "mine") {
		t.Errorf("settings with a mistake: %v", err)
	}
	if _, err := os.Stat(host.file("/dev/sdb")); err == nil {
		t.Error("the card was written to")
	}
}

func TestFlashListsCards(t *testing.T) {
	host := newDesk(t)
	out, err := runFlash(host, "", "any.img")
	if err != nil || !strings.Contains(out, cardName) || strings.Contains(out, "Built In") || !strings.Contains(out, "too small") {
		t.Errorf("%v\n%s", err, out)
	}
	host.disks = nil
	if out, err = runFlash(host, "", "any.img"); err != nil || !strings.Contains(out, "No SD card") {
		t.Errorf("%v\n%s", err, out)
	}
}
