package gpt

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"
)

const mib = 1 << 20 / SectorSize // in sectors

func sample(sectors int64) Table {
	return Table{
		ID:      MustGUID("6361726E-0000-4000-8000-000000000001"),
		Sectors: sectors,
		Partitions: []Partition{
			{Type: TypeEFI, ID: MustGUID("6361726E-0000-4000-8000-000000000002"), Name: "boot", First: 4 * mib, Last: 8*mib - 1},
			{},
			{Type: TypeLinux, ID: MustGUID("6361726E-0000-4000-8000-000000000003"), Name: "data-ü", First: 8 * mib, Last: 12*mib - 1, Attributes: 4},
		},
	}
}

// disk is a small disk in memory that loses power after some sectors were written.
type disk struct {
	data []byte
	left int // sectors until the power cut; negative: none
}

var errPower = errors.New("power cut")

func (d *disk) WriteAt(p []byte, at int64) (int, error) {
	for n := 0; n < len(p); n += SectorSize {
		if d.left == 0 {
			return n, errPower
		}
		d.left--
		copy(d.data[at+int64(n):], p[n:n+SectorSize])
	}
	return len(p), nil
}

func (d *disk) ReadAt(p []byte, at int64) (int, error) { return bytes.NewReader(d.data).ReadAt(p, at) }

func TestReadGivesWhatWasWritten(t *testing.T) {
	for _, hybrid := range []bool{false, true} {
		want := sample(13 * mib)
		want.Hybrid = hybrid
		d := &disk{data: make([]byte, want.Sectors*SectorSize), left: -1}
		if err := want.Write(d); err != nil {
			t.Fatal(err)
		}
		got, err := Read(d, want.Sectors)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("read %+v, %v; wrote %+v", got, err, want)
		}
		judge(t, d.data, 2)
	}
}

// judge lets sgdisk look at the table, where it is installed.
func judge(t *testing.T, data []byte, partitions int) {
	t.Helper()
	sgdisk, err := exec.LookPath("sgdisk")
	if err != nil {
		t.Log("sgdisk is not installed: only our own reader judged")
		return
	}
	file := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(sgdisk, "-v", file).CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("No problems found")) {
		t.Errorf("sgdisk -v: %v\n%s", err, out)
	}
	out, _ = exec.Command(sgdisk, "-p", file).CombinedOutput()
	if n := bytes.Count(out, []byte(" MiB ")); n < partitions {
		t.Errorf("sgdisk lists %d partitions, want %d:\n%s", n, partitions, out)
	}
}

// A power cut at any sector while the table grows leaves the old table or the new one.
func TestAPowerCutLeavesATable(t *testing.T) {
	before := sample(13 * mib)
	after, grown := before.Grow(40*mib, 4*mib)
	if !grown || after.Partitions[2].Last != 36*mib-1 || before.Partitions[2].Last != 12*mib-1 {
		t.Fatalf("grew %+v to %+v", before, after)
	}
	sawOld, sawNew := 0, 0
	for cut := 0; ; cut++ {
		d := &disk{data: make([]byte, after.Sectors*SectorSize), left: -1}
		if err := before.Write(d); err != nil {
			t.Fatal(err)
		}
		d.left = cut
		writeErr := after.Write(d)
		got, err := Read(d, after.Sectors)
		again, write := got.Grow(after.Sectors, 4*mib)
		if !reflect.DeepEqual(again, after) || !write && !reflect.DeepEqual(got, after) {
			t.Fatalf("cut after %d sectors: the next start makes %+v of it, writes it %v", cut, again, write)
		}
		got.Damaged = false
		switch {
		case err != nil:
			t.Fatalf("cut after %d sectors: %v", cut, err)
		case reflect.DeepEqual(got, before):
			sawOld++
		case reflect.DeepEqual(got, after):
			sawNew++
		default:
			t.Fatalf("cut after %d sectors: read %+v", cut, got)
		}
		if writeErr == nil {
			judge(t, d.data, 2)
			break
		}
	}
	if sawOld < 33 || sawNew < 33 {
		t.Errorf("%d cuts left the old table and %d the new one: the cuts do not cover the writes", sawOld, sawNew)
	}
}

func TestGrowLeavesAFullDisk(t *testing.T) {
	table := sample(13 * mib)
	full, grown := table.Grow(table.Sectors, 1)
	if !grown {
		t.Error("the free space of a disk of the same size is not used")
	}
	for _, sectors := range []int64{table.Sectors, table.Sectors - 1} {
		if _, grown := full.Grow(sectors, 1); grown {
			t.Errorf("a full disk of %d sectors grew", sectors)
		}
	}
}

func TestCheckRefuses(t *testing.T) {
	for name, spoil := range map[string]func(*Table){
		"overlap":       func(t *Table) { t.Partitions[2].First-- },
		"over the end":  func(t *Table) { t.Partitions[2].Last = t.Sectors },
		"in the table":  func(t *Table) { t.Partitions[0].First = 33 },
		"backwards":     func(t *Table) { t.Partitions[0].Last = t.Partitions[0].First - 1 },
		"a long name":   func(t *Table) { t.Partitions[0].Name = "a name of more than thirty-six characters" },
		"too many ones": func(t *Table) { t.Partitions = make([]Partition, 129) },
	} {
		table := sample(13 * mib)
		if err := table.Check(); err != nil {
			t.Fatal(err)
		}
		spoil(&table)
		if table.Check() == nil || table.Write(nil) == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func FuzzRead(f *testing.F) {
	d := &disk{data: make([]byte, 13*mib*SectorSize), left: -1}
	if err := sample(13 * mib).Write(d); err != nil {
		f.Fatal(err)
	}
	f.Add(d.data[:34*SectorSize])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		table, err := Read(bytes.NewReader(data), int64(len(data)/SectorSize))
		if err == nil && table.Check() != nil {
			t.Errorf("read a table that does not pass its own check: %+v", table)
		}
		if err == io.EOF {
			t.Error("an error says nothing but EOF")
		}
	})
}

func TestGUIDsAreWrittenAsPeopleKnowThem(t *testing.T) {
	if got := TypeEFI.String(); got != "C12A7328-F81F-11D2-BA4B-00A0C93EC93B" || TypeEFI[0] != 0x28 {
		t.Errorf("%s, first byte on disk %#x", got, TypeEFI[0])
	}
}
