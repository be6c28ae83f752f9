package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"cairn/platform/appliance/gpt"
	"cairn/test/image/disk"
)

// unpack copies the node's data from the disk of a machine that is off, and returns where they are below
// dir. The file system must be whole, as it is or once its journal was replayed.
func unpack(ctx context.Context, d *disk.Disk, dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	partition := dir + ".ext4"
	if err := copyPartition(d, partition); err != nil {
		return "", err
	}
	defer func() { _ = os.Remove(partition) }()
	// The first run does what the kernel does when it mounts: it replays the journal. The second may find
	// nothing that is wrong.
	for _, args := range [][]string{{"-E", "journal_only", "-p"}, {"-f", "-n"}} {
		out, err := exec.CommandContext(ctx, "e2fsck", append(args, partition)...).CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("the file system is damaged: e2fsck %s: %w: %s", args[0], err, out)
		}
	}
	out, err := exec.CommandContext(ctx, "debugfs", "-R", "rdump /node "+dir, partition).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("debugfs: %w: %s", err, out)
	}
	return filepath.Join(dir, "node"), nil
}

func dataPartition(d *disk.Disk) (gpt.Partition, error) {
	table, err := gpt.Read(d, d.Size()/gpt.SectorSize)
	if err != nil {
		return gpt.Partition{}, err
	}
	number := slices.IndexFunc(table.Partitions, func(p gpt.Partition) bool { return p.Name == gpt.DataName })
	if number < 0 {
		return gpt.Partition{}, errors.New("the disk has no partition for data")
	}
	return table.Partitions[number], nil
}

// copyPartition writes the data partition to a file, which has holes where there are zeros.
func copyPartition(d *disk.Disk, name string) error {
	p, err := dataPartition(d)
	if err != nil {
		return err
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // Truncate reports what Close could
	buf, zeros := make([]byte, 64<<10), make([]byte, 64<<10)
	for at := int64(0); at < p.Size(); at += int64(len(buf)) {
		n, err := d.ReadAt(buf[:min(int64(len(buf)), p.Size()-at)], p.Offset()+at)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if !slices.Equal(buf[:n], zeros[:n]) {
			if _, err := f.WriteAt(buf[:n], at); err != nil {
				return err
			}
		}
	}
	return f.Truncate(p.Size())
}
