package appliance

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"cairn/platform/appliance/gpt"
)

const sectorsPerMiB = 1 << 20 / gpt.SectorSize

// releasedCard returns a card of 8 GiB with the image of an earlier release.
func releasedCard() disk {
	part := func(id byte, name string, from, to int64) gpt.Partition {
		return gpt.Partition{Type: gpt.TypeEFI, ID: gpt.ImageID(id), Name: name, First: from * sectorsPerMiB, Last: to*sectorsPerMiB - 1}
	}
	return disk{name: "sda", sectors: 8192 * sectorsPerMiB, table: gpt.Table{
		ID: gpt.ImageID(0), Sectors: 329 * sectorsPerMiB,
		Partitions: []gpt.Partition{part(1, gpt.BootName, 4, 260), part(2, gpt.MetaName, 260, 261), part(3, gpt.DataName, 264, 328)},
	}}
}

func TestDataPartitionFillsTheDisk(t *testing.T) {
	foreign := gpt.Partition{Type: gpt.TypeBasicData, ID: randomGUID(), First: 1001 * sectorsPerMiB, Last: 2000*sectorsPerMiB - 1}
	for name, c := range map[string]struct {
		before func(d *disk)
		endMiB int64
	}{
		"as flashed":          {func(*disk) {}, 8188},
		"repaired by Windows": {func(d *disk) { d.table.Sectors = d.sectors }, 8188},
		"with a new disk ID":  {func(d *disk) { d.table.Sectors, d.table.ID = d.sectors, randomGUID() }, 8188},
		"grown by the owner":  {func(d *disk) { d.table, _ = d.table.Grow(d.sectors, sectorsPerMiB) }, 8191},
		"no larger":           {func(d *disk) { d.sectors = d.table.Sectors }, 328},
		"with a further partition": {func(d *disk) {
			d.table.Sectors, d.table.Partitions = d.sectors, append(d.table.Partitions, foreign)
		}, 1000},
	} {
		d := releasedCard()
		c.before(&d)
		d.table = d.filled(3)
		got := d.table
		if end := (got.Partitions[2].Last + 1) / sectorsPerMiB; end != c.endMiB || got.Check() != nil {
			t.Errorf("%s: the data end at %d MiB, want %d: %v", name, end, c.endMiB, got.Check())
		}
		if got.ID.OfImage() || slices.ContainsFunc(got.Partitions, func(p gpt.Partition) bool { return p.ID.OfImage() }) {
			t.Errorf("%s: a GUID of the image remains: %v", name, got)
		}
		if again := d.filled(3); again.ID != got.ID || !slices.Equal(again.Partitions, got.Partitions) {
			t.Errorf("%s: the next boot changes the table again", name)
		}
		unused := d.unusedSpace(3)
		if len(unused) != len(got.Partitions)-3 {
			t.Fatalf("%s: %v", name, unused)
		}
		if len(unused) > 0 && (got.Partitions[3] != foreign || !strings.Contains(unused[0].Text, "6.5 GB")) {
			t.Errorf("%s: %v, %v", name, got.Partitions[3], unused)
		}
	}
}

func TestRaspberryPiShowsItsBootPartition(t *testing.T) {
	table := releasedCard().table
	table.Hybrid = true
	if got := visible(table).Partitions; len(got) != 3 || got[0].Type != gpt.TypeBasicData {
		t.Errorf("%v", got)
	}
}

// failingCard loses power during a write, of which only some sectors then arrive.
type failingCard struct {
	sectors    map[int64][gpt.SectorSize]byte
	writesLeft int
	random     *rand.Rand
}

func (c *failingCard) ReadAt(b []byte, at int64) (int, error) {
	for i := 0; i < len(b); i += gpt.SectorSize {
		sector := c.sectors[at+int64(i)]
		copy(b[i:], sector[:])
	}
	return len(b), nil
}

func (c *failingCard) WriteAt(b []byte, at int64) (int, error) {
	c.writesLeft--
	for i := 0; i < len(b); i += gpt.SectorSize {
		if c.writesLeft >= 0 || c.random.IntN(2) == 0 {
			c.sectors[at+int64(i)] = [gpt.SectorSize]byte(b[i:])
		}
	}
	if c.writesLeft < 0 {
		return 0, errors.New("no power")
	}
	return len(b), nil
}

func TestRepartitioningSurvivesPowerCuts(t *testing.T) {
	for seed := range uint64(200) {
		d, random := releasedCard(), rand.New(rand.NewPCG(seed, 0))
		if seed%2 == 0 {
			d.table.Sectors = d.sectors
		}
		card := &failingCard{map[int64][gpt.SectorSize]byte{}, 3, random}
		d.table.Write(card)
		for done := false; !done; {
			card.writesLeft = random.IntN(8)
			done = replaceTable(card, d.table, visible(d.filled(d.number(gpt.DataName)))) == nil
			var err error
			if d.table, err = gpt.Read(card, d.sectors); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		setup, data := d.table.Partitions[2], d.table.Partitions[3]
		if setup.Type != gpt.TypeBasicData || card.sectors[setup.Offset()][511] != 0xAA || data.Offset() != 264<<20 {
			t.Fatalf("seed %d: %v", seed, d.table)
		}
		for at := range maps.Keys(card.sectors) {
			if at >= 4<<20 && at < 328<<20 && (at < setup.Offset() || at >= data.Offset()) {
				t.Fatalf("seed %d: byte %d of another partition was written", seed, at)
			}
		}
	}
}
