package move

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/status"
)

const (
	bootAt, bootSize = grain, 128 << 10
	metaAt           = bootAt + bootSize
	dataAt           = 2 * grain
	// recordsAt is where the model of a file system counts the acknowledged records.
	recordsAt = 64 << 10
)

var errPower = errors.New("the power has failed")

// memory is a disk with a volatile cache. Its maps hold sectors; an absent one is zero.
type memory struct {
	Disk
	host          *host
	medium, cache map[int64]string
	writes        int
	unplugged     bool
	flip          int64 // a byte that reads back wrong, or 0
}

var zeroSector = string(make([]byte, gpt.SectorSize))

func (d *memory) sector(n int64) string {
	if s, ok := d.cache[n]; ok {
		return s
	}
	if s, ok := d.medium[n]; ok {
		return s
	}
	return zeroSector
}

// stored returns the sectors of a range that may not be zero. There are few.
func (d *memory) stored(at int64, size int) (all []int64) {
	for _, sectors := range []map[int64]string{d.medium, d.cache} {
		for n := range sectors {
			if n >= at/gpt.SectorSize && n*gpt.SectorSize < at+int64(size) {
				all = append(all, n)
			}
		}
	}
	return all
}

func (d *memory) ReadAt(p []byte, at int64) (int, error) {
	if at < 0 || at > d.Size-int64(len(p)) {
		return 0, io.EOF
	}
	clear(p)
	for _, n := range d.stored(at, len(p)) {
		start := n*gpt.SectorSize - at
		copy(p[max(start, 0):], d.sector(n)[max(-start, 0):])
	}
	if d.flip != 0 && at <= d.flip && d.flip < at+int64(len(p)) {
		p[d.flip-at] ^= 1
	}
	return len(p), nil
}

// WriteAt takes whole sectors.
func (d *memory) WriteAt(p []byte, at int64) (int, error) {
	if err := d.host.operate(); err != nil {
		return 0, err
	}
	if at%gpt.SectorSize != 0 || len(p)%gpt.SectorSize != 0 || at+int64(len(p)) > d.Size {
		return 0, fmt.Errorf("invalid write of %d bytes at %d", len(p), at)
	}
	d.writes++
	if len(p) > 0 && p[0] == 0 && isEmpty(p) {
		for _, n := range d.stored(at, len(p)) {
			d.cache[n] = zeroSector
		}
		return len(p), nil
	}
	n := at / gpt.SectorSize
	for sector := range slices.Chunk(p, gpt.SectorSize) {
		if d.sector(n) != string(sector) {
			d.cache[n] = string(sector)
		}
		n++
	}
	return len(p), nil
}

func (d *memory) Sync() error {
	if err := d.host.operate(); err != nil {
		return err
	}
	maps.Copy(d.medium, d.cache)
	clear(d.cache)
	return nil
}

func (d *memory) Close() error { return nil }

// put writes durably, at any position, and never fails.
func (d *memory) put(at int64, p []byte) {
	for len(p) > 0 {
		n, sector := at/gpt.SectorSize, []byte(d.sector(at/gpt.SectorSize))
		done := copy(sector[at%gpt.SectorSize:], p)
		d.medium[n] = string(sector)
		delete(d.cache, n)
		at, p = at+int64(done), p[done:]
	}
}

func (d *memory) get(at, size int64) []byte {
	b := make([]byte, size)
	_, _ = d.ReadAt(b, at)
	return b
}

// host is a machine whose power fails after a number of writes and syncs.
type host struct {
	t      testing.TB
	random *rand.Rand
	disks  []*memory
	left   int  // operations until the power fails; negative: never
	data   Disk // the mounted one
}

func newHost(t testing.TB, seed uint64) *host {
	return &host{t: t, random: rand.New(rand.NewPCG(seed, 0)), left: -1}
}

func (h *host) operate() error {
	if h.left == 0 {
		return errPower
	}
	h.left--
	return nil
}

// reboot gives the disks other device names. Unless they keep their power, each loses a random part
// of its cache.
func (h *host) reboot(powered bool) {
	h.left = -1
	for _, d := range h.disks {
		if powered {
			break
		}
		kept := float64(h.random.IntN(3)) / 2
		for _, n := range slices.Sorted(maps.Keys(d.cache)) {
			if h.random.Float64() < kept {
				d.medium[n] = d.cache[n]
			}
		}
		clear(d.cache)
	}
	for i, n := range h.random.Perm(len(h.disks)) {
		h.disks[i].Name = fmt.Sprintf("sd%c", 'a'+n)
	}
}

func (h *host) guid() (id gpt.GUID) {
	binary.BigEndian.PutUint64(id[:], h.random.Uint64()|1)
	return id
}

func (h *host) blank(serial string) *memory {
	d := &memory{host: h, medium: map[int64]string{}, cache: map[int64]string{}}
	d.Disk = Disk{Name: fmt.Sprintf("sd%c", 'a'+len(h.disks)), Model: "Disk", Serial: serial, Bus: "sata", Size: 1 << 30, BlockSize: gpt.SectorSize}
	h.disks = append(h.disks, d)
	return d
}

func (h *host) partitioned(serial string, hybrid bool, parts ...gpt.Partition) *memory {
	d := h.blank(serial)
	for i := range parts {
		parts[i].Type, parts[i].ID = gpt.TypeLinux, h.guid()
	}
	must(h.t, gpt.Table{ID: h.guid(), Sectors: d.Size / gpt.SectorSize, Hybrid: hybrid, Partitions: parts}.Write(inOrder{d}))
	return d
}

func span(name string, at, size int64) gpt.Partition {
	return gpt.Partition{Name: name, First: at / gpt.SectorSize, Last: (at+size)/gpt.SectorSize - 1}
}

func (h *host) windows(serial string) *memory {
	d := h.partitioned(serial, false, span("Windows", mebibyte, 500*mebibyte))
	d.put(mebibyte, []byte("\xeb\x52\x90NTFS    "))
	return d
}

// stick is a flashed disk.
func (h *host) stick(hybrid bool) *memory {
	d := h.partitioned("stick", hybrid, span(gpt.BootName, bootAt, bootSize), span(gpt.MetaName, metaAt, 4096), span(gpt.DataName, dataAt, 500*mebibyte))
	d.Bus = "usb"
	d.put(bootAt+1000, bytes.Repeat([]byte("kernel"), 2000))
	d.put(metaAt, []byte("slot b is good"))
	id := h.guid()
	d.put(dataAt+superblockAt+0x38, []byte(extMagic))
	d.put(dataAt+superblockAt+0x68, id[:])
	return d
}

func (h *host) Disks() (all []Disk) {
	for _, d := range h.disks {
		if !d.unplugged {
			must(h.t, d.Inspect(d))
			all = append(all, d.Disk)
		}
	}
	return all
}

func (h *host) named(name string) *memory {
	return h.disks[slices.IndexFunc(h.disks, func(d *memory) bool { return d.Name == name })]
}

func (h *host) Open(name string) (Device, error) { return h.named(name), nil }

func (h *host) CopyData(target Disk) error {
	records := h.named(h.data.Name).get(h.data.Partition().Offset()+recordsAt, gpt.SectorSize)
	_, err := inOrder{h.named(target.Name)}.WriteAt(records, target.Partition().Offset()+recordsAt)
	return err
}

func (h *host) ReleaseData() error { return nil }

func (h *host) records(d Disk) uint64 {
	return binary.BigEndian.Uint64(h.named(d.Name).get(d.Partition().Offset()+recordsAt, 8))
}

// snapshot boots from a disk that must be able to start the node.
func (h *host) snapshot(system *memory) Machine {
	left := h.left
	defer func() { h.left = left }()
	h.left = -1
	l, err := Resolve(h, system.Name)
	if err != nil || l.Action != Mount {
		h.t.Fatalf("%s does not start: %+v, %v", system.Serial, l, err)
	}
	h.data = l.Disk
	m := Machine{System: l.From, Data: l.Disk, Disks: h.Disks()}
	for i, d := range m.Disks {
		if !m.InUse(d) { // those are of no interest, and surveys take most of the tests' time
			must(h.t, m.Disks[i].Survey(h.named(d.Name)))
		}
	}
	return m
}

// move runs a move without a failure.
func (h *host) move(system *memory, purpose string, target *memory) {
	m := h.snapshot(system)
	o, err := Choose(m, Request{Purpose: purpose, Disk: target.Serial}, h.guid())
	must(h.t, err)
	staged, err := Stage(h, o, m, target.Disk)
	must(h.t, err)
	must(h.t, Complete(h, o, m, staged))
	l, err := Resolve(h, system.Name)
	must(h.t, err)
	if l.Disk.Name != target.Name || (l.Action == Retire) != (purpose == status.PurposeInstall) {
		h.t.Fatalf("after the move: %+v", l)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
