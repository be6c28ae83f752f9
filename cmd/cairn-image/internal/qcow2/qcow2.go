// Package qcow2 writes a disk image in QEMU's format qcow2, version 3, as Proxmox and libvirt use
// it. The format is specified in QEMU's docs/interop/qcow2.rst. A file consists of 64 KiB clusters:
//
//	0  header
//	1  refcount table, with one entry
//	2  refcount block
//	3… L1 table, then L2 tables and data in the order of the disk
//
// Clusters that hold only zeros are left out. The package starts no goroutine.
package qcow2

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

const (
	clusterBits  = 16
	clusterBytes = 1 << clusterBits
	entryBytes   = 8
	// tableSpan is the number of bytes of the disk that one L2 table maps.
	tableSpan = clusterBytes / entryBytes * clusterBytes
	// exclusive marks an entry whose cluster has a refcount of exactly 1.
	exclusive = 1 << 63

	refcountTableAt = 1 * clusterBytes
	refcountBlockAt = 2 * clusterBytes
	firstTableAt    = 3 * clusterBytes

	// contentBytesMax keeps the file within the 2 GiB that one block of 16-bit refcounts covers.
	contentBytesMax = 1 << 30
	// SizeMax is the largest size of a virtual disk, in bytes.
	SizeMax = 16 << 40
)

// header is the start of the file. All numbers in the format are big-endian.
type header struct {
	Magic            [4]byte
	Version          uint32
	_                [12]byte // backing file
	ClusterBits      uint32
	Size             uint64
	_                uint32 // encryption
	L1Entries        uint32
	L1At             uint64
	RefcountsAt      uint64
	RefcountClusters uint32
	_                [12 + 24]byte // snapshots and feature bits
	RefcountOrder    uint32
	HeaderBytes      uint32
}

// Write writes a virtual disk of size bytes, which begins with content and continues with zeros.
// w must be empty.
func Write(w io.WriterAt, content *io.SectionReader, size int64) error {
	if content.Size() > min(size, contentBytesMax) || size > SizeMax || size%512 != 0 {
		return fmt.Errorf("cannot put %d bytes into a qcow2 disk of %d bytes", content.Size(), size)
	}
	tables := (size + tableSpan - 1) / tableSpan
	first := make([]byte, (tables*entryBytes+clusterBytes-1)&^(clusterBytes-1))
	f := &file{w: w, end: firstTableAt + int64(len(first))}
	for at := int64(0); at < content.Size(); at += tableSpan {
		second, err := f.writeData(io.NewSectionReader(content, at, tableSpan))
		if err == nil {
			err = f.appendCluster(second, first[at/tableSpan*entryBytes:])
		}
		if err != nil {
			return err
		}
	}
	h := header{
		Magic: [4]byte{'Q', 'F', 'I', 0xfb}, Version: 3, ClusterBits: clusterBits, Size: uint64(size), L1Entries: uint32(tables), L1At: firstTableAt,
		RefcountsAt: refcountTableAt, RefcountClusters: 1, RefcountOrder: 4, HeaderBytes: uint32(binary.Size(header{})),
	}
	start := make([]byte, firstTableAt)
	if _, err := binary.Encode(start, binary.BigEndian, h); err != nil {
		return err
	}
	binary.BigEndian.PutUint64(start[refcountTableAt:], refcountBlockAt)
	for cluster := range f.end / clusterBytes {
		binary.BigEndian.PutUint16(start[refcountBlockAt+2*cluster:], 1)
	}
	_, err := w.WriteAt(slices.Concat(start, first), 0)
	return err
}

// file is a qcow2 file that grows by whole clusters.
type file struct {
	w   io.WriterAt
	end int64
}

// writeData appends the clusters of at most tableSpan bytes, and returns their L2 table.
func (f *file) writeData(part io.ReaderAt) ([]byte, error) {
	table, cluster := make([]byte, clusterBytes), make([]byte, clusterBytes)
	for i := int64(0); ; i++ {
		n, err := part.ReadAt(cluster, i*clusterBytes)
		if err != nil && err != io.EOF {
			return nil, err
		}
		if n == 0 {
			return table, nil
		}
		clear(cluster[n:])
		if err := f.appendCluster(cluster, table[i*entryBytes:]); err != nil {
			return nil, err
		}
	}
}

// appendCluster appends a cluster unless it holds only zeros, and points a table's entry at it.
func (f *file) appendCluster(cluster, entry []byte) error {
	if bytes.Count(cluster, []byte{0}) == len(cluster) {
		return nil
	}
	binary.BigEndian.PutUint64(entry, uint64(f.end)|exclusive)
	_, err := f.w.WriteAt(cluster, f.end)
	f.end += clusterBytes
	return err
}
