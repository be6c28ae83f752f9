package fat

import (
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"time"
)

const sizeMax = 4 << 30 // largest volume that Read accepts, because it loads all files into memory

// reader traverses a volume. It reads each cluster at most once, so a corrupt volume cannot cause a
// loop or use more memory than its size.
type reader struct {
	r     io.ReaderAt
	g     geometry
	table []byte
	seen  []bool
	files []File
}

// Read reads a volume with all of its files.
func Read(r io.ReaderAt) (Volume, []File, error) {
	boot, le := make([]byte, sectorSize), binary.LittleEndian
	if _, err := r.ReadAt(boot, 0); err != nil {
		return Volume{}, nil, fmt.Errorf("read boot sector: %w", err)
	}
	g := geometry{
		sectors: int64(le.Uint32(boot[32:])), reserved: int64(le.Uint16(boot[14:])), tables: int64(boot[16]),
		table: int64(le.Uint32(boot[36:])), perCluster: int64(boot[13]),
	}
	if boot[510] != 0x55 || boot[511] != 0xAA || le.Uint16(boot[11:]) != sectorSize || le.Uint16(boot[22:]) != 0 ||
		g.perCluster == 0 || g.tables == 0 || g.sectors*sectorSize > sizeMax {
		return Volume{}, nil, fmt.Errorf("%w: no FAT32 boot sector", ErrDamaged)
	}
	g.clusters = (g.sectors - g.reserved - g.tables*g.table) / g.perCluster
	if g.clusters <= 0 || (g.clusters+2)*4 > g.table*sectorSize {
		return Volume{}, nil, fmt.Errorf("%w: %d clusters and tables of %d sectors", ErrDamaged, g.clusters, g.table)
	}
	v := Volume{
		Label: strings.TrimRight(string(boot[71:82]), " "), Serial: le.Uint32(boot[67:]),
		Start: int64(le.Uint32(boot[28:])), Size: g.sectors * sectorSize,
	}
	rd := &reader{r: r, g: g, table: make([]byte, (g.clusters+2)*4), seen: make([]bool, g.clusters+2)}
	if _, err := r.ReadAt(rd.table, g.reserved*sectorSize); err != nil {
		return v, nil, fmt.Errorf("read file allocation table: %w", err)
	}
	root, err := rd.chain(le.Uint32(boot[44:]), -1)
	if err != nil {
		return v, nil, fmt.Errorf("root directory: %w", err)
	}
	if len(root) >= entrySize && root[11] == attrVolume {
		v.Time = parseTime(le.Uint16(root[24:]), le.Uint16(root[22:]))
	}
	return v, rd.files, rd.directory(root, "")
}

// directory recursively reads the files of the directory whose entries are in b.
func (rd *reader) directory(b []byte, path string) error {
	le := binary.LittleEndian
	var long longName
	for ; len(b) >= entrySize && b[0] != 0; b = b[entrySize:] {
		e := b[:entrySize]
		switch {
		case e[0] == 0xE5: // deleted
			long = longName{}
			continue
		case e[11]&0x3F == attrLongName:
			long.add(e)
			continue
		case e[11]&attrVolume != 0 || e[0] == '.':
			long = longName{}
			continue
		}
		name := path + long.take(e)
		first, size := uint32(le.Uint16(e[20:]))<<16|uint32(le.Uint16(e[26:])), int64(le.Uint32(e[28:]))
		if e[11]&attrDirectory != 0 {
			size = -1
		}
		data, err := rd.chain(first, size)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if size >= 0 {
			rd.files = append(rd.files, File{Name: name, Data: data})
		} else if err := rd.directory(data, name+"/"); err != nil {
			return err
		}
	}
	return nil
}

// chain reads size bytes from the cluster chain that begins at first. A negative size reads the
// whole chain.
func (rd *reader) chain(first uint32, size int64) ([]byte, error) {
	var data []byte
	for at := first; size < 0 || int64(len(data)) < size; {
		if at < 2 || int64(at) >= rd.g.clusters+2 || rd.seen[at] {
			return nil, fmt.Errorf("%w: cluster %d is used twice or does not exist", ErrDamaged, at)
		}
		rd.seen[at] = true
		cluster := make([]byte, rd.g.clusterSize())
		if _, err := rd.r.ReadAt(cluster, rd.g.offset(at)); err != nil {
			return nil, fmt.Errorf("read cluster %d: %w", at, err)
		}
		data = append(data, cluster...)
		at = binary.LittleEndian.Uint32(rd.table[4*at:]) & 0x0FFFFFFF
		if at >= firstEntry {
			break
		}
	}
	if int64(len(data)) < size {
		return nil, fmt.Errorf("%w: got %d of %d bytes", ErrDamaged, len(data), size)
	}
	if size >= 0 {
		data = data[:size]
	}
	return data, nil
}

// parseTime decodes FAT's date and time fields.
func parseTime(date, clock uint16) time.Time {
	d, c := int(date), int(clock)
	return time.Date(1980+d>>9, time.Month(d>>5&15), d&31, c>>11, c>>5&63, c&31*2, 0, time.UTC)
}
