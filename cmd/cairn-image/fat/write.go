package fat

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

const (
	endOfChain  = 0x0FFFFFFF
	firstEntry  = 0x0FFFFFF8 // the media type, as in the boot sector
	secondEntry = 0x0FFFFFFF // unmounted cleanly, no errors
)

// node is a file or directory to be written to the volume.
type node struct {
	name     string
	dir      bool
	data     []byte // nil for a directory, whose entries are built once all clusters are assigned
	children []*node
	first    uint32 // its first cluster; 0 for an empty file
	clusters int64
}

// Write writes a volume with the given files, sorted by name. It does not overwrite free clusters.
func (v Volume) Write(w io.WriterAt, files []File) error {
	g, err := v.geometry()
	if err != nil {
		return err
	}
	root, err := tree(files)
	if err != nil {
		return err
	}
	next := uint32(2)
	if err := v.allocate(root, g, &next); err != nil {
		return err
	}
	table := make([]byte, g.table*sectorSize)
	binary.LittleEndian.PutUint32(table, firstEntry)
	binary.LittleEndian.PutUint32(table[4:], secondEntry)
	if err := v.write(w, g, root, 0, table); err != nil {
		return err
	}
	for i := range int64(tables) {
		if _, err := w.WriteAt(table, (reserved+i*g.table)*sectorSize); err != nil {
			return fmt.Errorf("write file allocation table: %w", err)
		}
	}
	boot, info := v.bootSector(g), infoBytes(g, next)
	for _, at := range []int64{backupAt, 0} {
		if _, err := w.WriteAt(append(slices.Clone(boot), info...), at*sectorSize); err != nil {
			return fmt.Errorf("write boot sector: %w", err)
		}
	}
	return nil
}

// tree arranges the files into a directory tree.
func tree(files []File) (*node, error) {
	root := &node{dir: true}
	for _, f := range files {
		if len(f.Data) > fileMax {
			return nil, fmt.Errorf("%s has %d bytes, but FAT32 allows at most %d", f.Name, len(f.Data), fileMax)
		}
		at, parts := root, strings.Split(f.Name, "/")
		for i, part := range parts {
			if err := checkName(part); err != nil {
				return nil, fmt.Errorf("%s: %w", f.Name, err)
			}
			last := i == len(parts)-1
			have := slices.IndexFunc(at.children, func(n *node) bool { return strings.EqualFold(n.name, part) })
			if have < 0 {
				at.children = append(at.children, &node{name: part, dir: !last})
				have = len(at.children) - 1
			} else if last || !at.children[have].dir || at.children[have].name != part {
				return nil, fmt.Errorf("%s appears twice: FAT names are case-insensitive", f.Name)
			}
			at = at.children[have]
		}
		at.data = f.Data
	}
	return root, nil
}

// allocate assigns consecutive clusters to n and its descendants, starting at cluster *next.
func (v Volume) allocate(n *node, g geometry, next *uint32) error {
	size := int64(len(n.data))
	if n.dir {
		slices.SortFunc(n.children, func(a, b *node) int { return cmp.Compare(a.name, b.name) })
		size = int64(len(v.entries(n, 0)))
	}
	n.clusters = (size + g.clusterSize() - 1) / g.clusterSize()
	if n.clusters > 0 {
		n.first = *next
	}
	if int64(*next-2)+n.clusters > g.clusters {
		return fmt.Errorf("the files do not fit on a boot partition of %d bytes", v.Size)
	}
	*next += uint32(n.clusters)
	for _, child := range n.children {
		if err := v.allocate(child, g, next); err != nil {
			return err
		}
	}
	return nil
}

// write writes n and its descendants, and records their cluster chains in table.
func (v Volume) write(w io.WriterAt, g geometry, n *node, parent uint32, table []byte) error {
	for i := range n.clusters {
		follower := uint32(endOfChain)
		if i < n.clusters-1 {
			follower = n.first + uint32(i) + 1
		}
		binary.LittleEndian.PutUint32(table[4*(int64(n.first)+i):], follower)
	}
	data := n.data
	if n.dir {
		data = make([]byte, n.clusters*g.clusterSize()) // a zeroed entry marks the end of a directory
		copy(data, v.entries(n, parent))
	}
	if len(data) > 0 {
		if _, err := w.WriteAt(data, g.offset(n.first)); err != nil {
			return fmt.Errorf("write %s: %w", n.name, err)
		}
	}
	for _, child := range n.children {
		if err := v.write(w, g, child, n.first, table); err != nil {
			return err
		}
	}
	return nil
}

// entries returns a directory's entries. The root begins with the volume label. Other directories
// begin with "." and "..", where cluster 0 refers to the root.
func (v Volume) entries(n *node, parent uint32) []byte {
	var b []byte
	if n.name == "" {
		b = v.entry(pad(v.Label[:min(8, len(v.Label))], v.Label[min(8, len(v.Label)):]), attrVolume, 0, 0)
	} else {
		if parent == 2 {
			parent = 0
		}
		b = append(v.entry(pad(".", ""), attrDirectory, n.first, 0), v.entry(pad("..", ""), attrDirectory, parent, 0)...)
	}
	taken := map[[11]byte]bool{}
	for _, child := range n.children {
		short, whole := shortName(child.name, taken)
		taken[short] = true
		if !whole {
			b = append(b, longEntries(child.name, short)...)
		}
		attr := byte(attrArchive)
		if child.dir {
			attr = attrDirectory
		}
		b = append(b, v.entry(short, attr, child.first, len(child.data))...)
	}
	return b
}

func (v Volume) entry(short [11]byte, attr byte, first uint32, size int) []byte {
	e, le := make([]byte, entrySize), binary.LittleEndian
	date, clock := stamp(v.Time)
	copy(e, short[:])
	e[11] = attr
	le.PutUint16(e[14:], clock) // creation time
	le.PutUint16(e[16:], date)
	le.PutUint16(e[18:], date) // access date
	le.PutUint16(e[20:], uint16(first>>16))
	le.PutUint16(e[22:], clock) // modification time
	le.PutUint16(e[24:], date)
	le.PutUint16(e[26:], uint16(first))
	le.PutUint32(e[28:], uint32(size))
	return e
}

// stamp encodes t as FAT's date and time fields.
func stamp(t time.Time) (date, clock uint16) {
	t = t.UTC()
	if t.Year() < 1980 {
		t = time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	return uint16((t.Year()-1980)<<9 | int(t.Month())<<5 | t.Day()), uint16(t.Hour()<<11 | t.Minute()<<5 | t.Second()/2)
}

func (v Volume) bootSector(g geometry) []byte {
	b, le := make([]byte, sectorSize), binary.LittleEndian
	copy(b, "\xEB\x58\x90MSWIN4.1") // the OEM name that all systems accept
	le.PutUint16(b[11:], sectorSize)
	b[13] = byte(g.perCluster)
	le.PutUint16(b[14:], reserved)
	b[16] = tables
	b[21] = 0xF8              // a fixed disk
	le.PutUint16(b[24:], 63)  // sectors per track, unused
	le.PutUint16(b[26:], 255) // heads
	le.PutUint32(b[28:], uint32(v.Start))
	le.PutUint32(b[32:], uint32(g.sectors))
	le.PutUint32(b[36:], uint32(g.table))
	le.PutUint32(b[44:], 2) // the root directory's cluster
	le.PutUint16(b[48:], infoSector)
	le.PutUint16(b[50:], backupAt)
	b[64] = 0x80
	b[66] = 0x29 // signature: the next three fields are present
	le.PutUint32(b[67:], v.Serial)
	copy(b[71:], fmt.Sprintf("%-11s", v.Label))
	copy(b[82:], "FAT32   ")
	b[510], b[511] = 0x55, 0xAA
	return b
}

// infoBytes returns the FSInfo sector, which holds the number of free clusters and the first free
// cluster (next).
func infoBytes(g geometry, next uint32) []byte {
	b, le := make([]byte, sectorSize), binary.LittleEndian
	le.PutUint32(b, 0x41615252)
	le.PutUint32(b[484:], 0x61417272)
	le.PutUint32(b[488:], uint32(g.clusters-int64(next-2)))
	le.PutUint32(b[492:], next)
	le.PutUint32(b[508:], 0xAA550000)
	return b
}
