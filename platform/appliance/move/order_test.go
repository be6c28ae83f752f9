package move

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"testing"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
)

const install, data = status.PurposeInstall, status.PurposeData

func codeOf(m Machine, d *memory) string {
	found, _ := Named(m.Disks, d.Name)
	return found.Code(m.System.ID)
}

func TestChoose(t *testing.T) {
	h := newHost(t, 1)
	stick, windows := h.stick(false), h.windows("WIN")
	h.blank("NEW")
	for serial, change := range map[string]func(*memory){
		"small": func(d *memory) { d.Size = 300 * mebibyte }, "large": func(d *memory) { d.BlockSize = 4096 },
		"locked": func(d *memory) { d.ReadOnly = true }, "same": func(*memory) {}, "SAME": func(*memory) {},
		"A B?": func(*memory) {},
	} {
		d := h.blank(serial)
		d.Bus = "usb"
		change(d)
	}
	m := h.snapshot(stick)
	m.Used = 100 * mebibyte
	code := codeOf(m, windows)
	for _, c := range []struct {
		Request
		want string // part of the error, or of the target's description
	}{
		{Request{Purpose: install, Disk: " new "}, "serial number NEW"},
		{Request{Purpose: install, Disk: "Auto"}, "serial number NEW"},
		{Request{Purpose: data, Disk: "/dev/sdc"}, "serial number NEW"},
		{Request{Purpose: data, Disk: "large"}, "serial number large"},
		{Request{Purpose: install, Disk: "win", Erase: []string{"other", strings.ToUpper(code) + " "}}, "serial number WIN"},
		{Request{Purpose: install, Disk: "win", Erase: []string{""}}, "error: it holds partitions: Windows NTFS. To erase it, confirm with the erase code " + code},
		{Request{Purpose: install, Disk: "win", Erase: []string{"0000-0000-0000"}}, "error: The given code is for another disk"},
		{Request{Purpose: install, Disk: "large"}, "error: it can be a data disk"},
		{Request{Purpose: data, Disk: "small"}, "error: too small: at least 403 MB"},
		{Request{Purpose: data, Disk: "locked"}, "error: write-protected"},
		{Request{Purpose: data, Disk: "same"}, "error: have the same serial number"},
		{Request{Purpose: data, Disk: "stick"}, "error: the machine runs from this disk"},
		{Request{Purpose: data, Disk: ""}, "error: no such disk"},
		{Request{Purpose: data, Disk: "typo"}, "error: serial number NEW) holds nothing"},
		{Request{Purpose: data, Disk: "typo"}, "error: holds partitions: Windows NTFS (erase code " + code + ")"},
		{Request{Purpose: data, Disk: "a  b\u00fc"}, "serial number A B?"},
		{Request{Purpose: "format", Disk: "new"}, "error: the purpose"},
	} {
		o, err := Choose(m, c.Request, h.guid())
		got := o.Disk
		if err != nil {
			got = err.Error()
		}
		if want, fails := strings.CutPrefix(c.want, "error: "); fails != (err != nil) || !strings.Contains(got, want) {
			t.Errorf("%+v: got %q, %v; want %q", c.Request, o.Disk, err, c.want)
		}
	}
	h.blank("second")
	if _, err := Choose(h.snapshot(stick), Request{Purpose: install, Disk: "auto"}, h.guid()); err == nil {
		t.Error("auto chose one of two blank disks")
	}
}

func TestEraseCodeWorksOnce(t *testing.T) {
	h := newHost(t, 1)
	stick, other, windows := h.stick(false), h.stick(false), h.windows("WIN")
	m := h.snapshot(stick)
	r := Request{Purpose: data, Disk: "WIN", Erase: []string{codeOf(m, windows)}}
	o, err := Choose(m, r, h.guid())
	must(t, err)
	if _, err := Choose(h.snapshot(other), r, h.guid()); err == nil {
		t.Error("the code works with another system disk")
	}
	if _, err := o.Target(h.snapshot(other)); err == nil {
		t.Error("the order works with another system disk")
	}
	clone := h.blank("CLONE")
	clone.medium = maps.Clone(windows.medium)
	if _, err := Choose(h.snapshot(stick), Request{Purpose: data, Disk: "CLONE", Erase: r.Erase}, h.guid()); err == nil {
		t.Error("the code works for another disk with the same content")
	}
	windows.put(mebibyte+5000, []byte("mounted again"))
	m = h.snapshot(stick)
	if _, err := Choose(m, r, h.guid()); err == nil {
		t.Error("the code works after the disk was used")
	}
	if _, err := o.Target(m); !errors.Is(err, ErrMissing) {
		t.Errorf("the order works after the disk was used: %v", err)
	}
}

func TestSettingsAreFollowedOnce(t *testing.T) {
	h := newHost(t, 1)
	stick, ssd, disk := h.stick(false), h.blank("SSD"), h.blank("HDD")
	s := settings.Disks{Install: "auto", Data: "hdd"}
	next := func(system *memory, followed ...string) Request {
		r, _ := Wanted(h.snapshot(system), s, followed)
		return r
	}
	first := next(stick)
	if second := next(stick, Keys(h.snapshot(stick), s, data)...); first.Purpose != data || second.Purpose != install {
		t.Fatalf("got %+v and then %+v", first, second)
	}
	h.move(stick, data, disk)
	if r := next(stick); r.Purpose != install {
		t.Fatalf("with the data moved: %+v", r)
	}
	h.move(stick, install, ssd)
	h.blank("LATER")
	if r := next(ssd); r.Purpose != "" { // as after a factory reset, which forgets the keys
		t.Errorf("the installed system wants %+v", r)
	}
}

func TestDataDiskIsMissingClonedAdoptedOrErased(t *testing.T) {
	h := newHost(t, 1)
	stick, disk := h.stick(false), h.blank("HDD")
	h.move(stick, data, disk)
	disk.unplugged = true
	if _, err := Resolve(h, stick.Name); !errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), "serial number HDD") {
		t.Errorf("without the disk: %v", err)
	}
	clone := h.blank("CLONE")
	clone.medium, disk.unplugged = maps.Clone(disk.medium), false
	if _, err := Resolve(h, stick.Name); !errors.Is(err, ErrAmbiguous) {
		t.Errorf("with a clone: %v", err)
	}
	clone.unplugged, stick.unplugged = true, true

	stick = h.stick(false)
	m := h.snapshot(stick)
	if _, found, _ := Adoptable(m, Request{Purpose: data, Disk: "HDD", Erase: []string{codeOf(m, disk)}}); found {
		t.Error("a disk that the user wants erased is adopted")
	}
	for _, name := range []string{"auto", "hdd"} {
		if d, found, err := Adoptable(m, Request{Purpose: data, Disk: name}); !found || d.Name != disk.Name {
			t.Fatalf("%s: %v, %v", name, d, err)
		}
	}
	must(t, Point(h, m.System, disk.Disk))
	if m := h.snapshot(stick); m.Data.Name != disk.Name {
		t.Errorf("the data are on %v", m.Data)
	}

	disk.put(disk.Size/2, []byte("a record"))
	must(t, Erase(h, disk.Disk))
	must(t, disk.Inspect(disk))
	must(t, disk.Survey(disk))
	if !disk.Blank || disk.Role != Foreign {
		t.Errorf("an erased disk holds %s", disk.Holds)
	}
}

func TestSurvey(t *testing.T) {
	mbr := make([]byte, gpt.SectorSize)
	mbr[446+4], mbr[446+9], mbr[510], mbr[511] = 0x83, 8, 0x55, 0xaa
	for want, content := range map[string]map[int64]string{
		"nothing":          {},
		"LUKS":             {0: "LUKS\xba\xbe"},
		"Btrfs":            {65600: "_BHRfS_M"},
		"partitions: ext4": {0: string(mbr), mebibyte + 1080: extMagic},
		"unknown data":     {1 << 29: "only in the middle"},
		"unknown data ":    {1<<30 - 8192: "a RAID label at the end"},
	} {
		d := newHost(t, 1).blank("x")
		for at, text := range content {
			d.put(at, []byte(text))
		}
		must(t, errors.Join(d.Inspect(d), d.Survey(d)))
		if d.Holds != strings.TrimSpace(want) || d.Blank != (want == "nothing") {
			t.Errorf("got %q, blank %v; want %q", d.Holds, d.Blank, want)
		}
	}
	h := newHost(t, 1)
	d := h.partitioned("x", false, span("\x1b[2J\u202eä\n", mebibyte, mebibyte))
	must(t, errors.Join(d.Inspect(d), d.Survey(d)))
	if d.Holds != "partitions: [2J??" {
		t.Errorf("got %q", d.Holds)
	}
}

// Windows and Linux installers often number partitions in another order than that on the disk.
func TestSurveyOfUnorderedPartitions(t *testing.T) {
	h := newHost(t, 1)
	d := h.partitioned("x", false, span("Windows", mebibyte, mebibyte), span(gpt.DataName, 2*mebibyte, mebibyte))
	d.put(mebibyte, []byte("\xeb\x52\x90NTFS    "))
	le := binary.LittleEndian
	for _, at := range []int64{gpt.SectorSize, d.Size - gpt.SectorSize} {
		header := d.get(at, 92)
		entriesAt := int64(le.Uint64(header[72:])) * gpt.SectorSize
		d.put(entriesAt, append(d.get(entriesAt+128, 128), d.get(entriesAt, 128)...))
		le.PutUint32(header[88:], crc32.ChecksumIEEE(d.get(entriesAt, 128*128)))
		le.PutUint32(header[16:], 0)
		le.PutUint32(header[16:], crc32.ChecksumIEEE(header))
		d.put(at, header)
	}
	must(t, errors.Join(d.Inspect(d), d.Survey(d)))
	if d.Holds != "partitions: cairn-data, Windows NTFS" || d.Role != Foreign {
		t.Errorf("got %q, role %d", d.Holds, d.Role)
	}
}

// fat returns the start of a FAT32 volume of 64 KiB whose clusters are sectors, the first at 1536.
func fat(used ...int) []byte {
	b, le := make([]byte, 1536), binary.LittleEndian
	le.PutUint16(b[11:], 512)
	b[13], b[14], b[16], b[36] = 1, 1, 2, 1
	for _, cluster := range used {
		le.PutUint32(b[512+4*cluster:], 0x0fffffff)
	}
	return b
}

func TestUsedByFAT(t *testing.T) {
	got, err := usedByFAT(bytes.NewReader(fat(2, 3, 7, 8, 126, 127)), 64<<10)
	if want := []extent{{0, 2560}, {4096, 1024}, {65024, 512}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

// FuzzDisk reads arbitrary bytes as the start of a disk and of a boot partition.
func FuzzDisk(f *testing.F) {
	h := newHost(f, 1)
	f.Add(h.stick(true).get(0, 18<<10))
	f.Add(fat(2, 9))
	f.Add([]byte(claimMagic + "0123456789abcdef"))
	f.Fuzz(func(t *testing.T, start []byte) {
		const size = 64 << 10
		content := make([]byte, size)
		copy(content, start)
		r, d := bytes.NewReader(content), Disk{Size: size, BlockSize: gpt.SectorSize}
		if d.Inspect(r) == nil && d.Survey(r) == nil && d.Holds != Printable(d.Holds) && d.Forward == nil {
			t.Errorf("the description is %q", d.Holds)
		}
		used, _ := usedByFAT(r, size)
		end := int64(0)
		for _, e := range used {
			if e.at < end || e.size <= 0 || e.at+e.size > size {
				t.Fatalf("the extents are %v", used)
			}
			end = e.at + e.size
		}
	})
}
