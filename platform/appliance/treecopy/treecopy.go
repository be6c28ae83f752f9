// Package treecopy copies a directory tree in passes. The first pass can run while the files are
// being written. The last pass runs after the writer has stopped, and copies only what may have
// changed. The package starts no goroutine. It does not sync: the caller syncs the file system, and
// drops its cache before Verify.
package treecopy

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

const (
	// quietTime is how long a file must have been unchanged for its ctime to prove that it has not
	// changed since. A write sets the ctime when it begins, and can then stall.
	quietTime = time.Minute
	blockSize = 4096
	chunkSize = 256 << 10
	seekData  = 3 // SEEK_DATA of lseek(2)
	seekHole  = 4 // SEEK_HOLE
)

// File is what a pass remembers of a regular file.
type File struct {
	Inode    uint64 `json:"i"`
	Size     int64  `json:"s"`
	Changed  int64  `json:"c"` // the ctime in nanoseconds; 0 if it was too recent
	Sum      uint32 `json:"x"`
	Verified bool   `json:"v"`
}

// Copy is a copy in progress.
type Copy struct {
	From, To string
	// Files is the result of earlier passes, by relative path.
	Files map[string]File
	Now   func() time.Time
	// Progress receives the number of bytes of each read.
	Progress func(bytes int64)

	buffer []byte
}

// Pass makes To equal to From, as far as From does not change meanwhile. It copies directories,
// regular files and symbolic links, with their permissions. Files keep their holes and their
// modification times.
func (c *Copy) Pass(ctx context.Context) error {
	earlier := c.Files
	c.Files = make(map[string]File, len(earlier))
	return c.directory(ctx, "", earlier)
}

func (c *Copy) directory(ctx context.Context, dir string, earlier map[string]File) error {
	entries, err := os.ReadDir(filepath.Join(c.From, dir))
	if err != nil && (dir == "" || !errors.Is(err, fs.ErrNotExist)) { // a running node deletes directories
		return err
	}
	if err := c.prune(dir, entries); err != nil {
		return err
	}
	for _, e := range entries {
		if err := errors.Join(ctx.Err(), c.entry(ctx, filepath.Join(dir, e.Name()), e, earlier)); err != nil {
			return err
		}
	}
	return nil
}

// prune removes the symbolic links of a directory of To, and whatever From no longer has.
func (c *Copy) prune(dir string, entries []fs.DirEntry) error {
	kinds := make(map[string]fs.FileMode, len(entries))
	for _, e := range entries {
		kinds[e.Name()] = e.Type()
	}
	copies, err := os.ReadDir(filepath.Join(c.To, dir))
	for _, e := range copies {
		if kind, ok := kinds[e.Name()]; !ok || kind != e.Type() || kind == fs.ModeSymlink {
			err = errors.Join(err, os.RemoveAll(filepath.Join(c.To, dir, e.Name())))
		}
	}
	return err
}

func (c *Copy) entry(ctx context.Context, name string, e fs.DirEntry, earlier map[string]File) error {
	from, to := filepath.Join(c.From, name), filepath.Join(c.To, name)
	info, err := e.Info()
	if errors.Is(err, fs.ErrNotExist) {
		return os.RemoveAll(to)
	}
	switch {
	case err != nil:
		return err
	case e.IsDir():
		if err := errors.Join(os.MkdirAll(to, 0o700), os.Chmod(to, info.Mode().Perm())); err != nil {
			return err
		}
		return c.directory(ctx, name, earlier)
	case e.Type() == fs.ModeSymlink:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	case !e.Type().IsRegular():
		return nil // a socket is of no use without its listener
	}
	now := stamp(info)
	if was := earlier[name]; was.Changed != 0 && was.Changed == now.Changed && was.Inode == now.Inode && was.Size == now.Size {
		c.Files[name] = was
		return nil
	}
	return c.file(ctx, name)
}

func stamp(info fs.FileInfo) File {
	s := info.Sys().(*syscall.Stat_t)
	return File{Inode: s.Ino, Size: info.Size(), Changed: s.Ctim.Nano()}
}

func (c *Copy) file(ctx context.Context, name string) error {
	to := filepath.Join(c.To, name)
	source, err := os.Open(filepath.Join(c.From, name))
	if errors.Is(err, fs.ErrNotExist) {
		return os.RemoveAll(to)
	}
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // it is only read
	began := c.Now()
	info, err := source.Stat()
	if err != nil {
		return err
	}
	f := stamp(info)
	if began.Sub(time.Unix(0, f.Changed)) < quietTime {
		f.Changed = 0
	}
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	f.Sum, err = c.read(ctx, source, f.Size, target)
	if err := errors.Join(err, target.Truncate(f.Size), target.Chmod(info.Mode().Perm()), target.Close()); err != nil {
		return err
	}
	c.Files[name] = f
	return os.Chtimes(to, time.Time{}, info.ModTime())
}

// read returns the checksum of the first size bytes of a file, and writes them to a copy unless that
// is nil. The checksum covers each block that is not zero with its position, so it does not depend
// on where the file has holes. Zeros are written too: the commit journal relies on overwriting them
// without allocating blocks, which saves a file system commit for each flush.
func (c *Copy) read(ctx context.Context, f *os.File, size int64, to io.WriterAt) (sum uint32, err error) {
	if c.buffer == nil {
		c.buffer = make([]byte, chunkSize)
	}
	table := crc32.MakeTable(crc32.Castagnoli)
	for at := int64(0); at < size; {
		next, err := f.Seek(at, seekData)
		hole := size
		if err == nil {
			hole, err = f.Seek(next, seekHole)
		}
		if errors.Is(err, syscall.ENXIO) || err == nil && next >= size { // only a hole follows
			break
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return 0, err
		}
		at = next &^ (blockSize - 1)
		b := c.buffer[:min(chunkSize, size-at, (max(hole, next+1)-at+blockSize-1)&^(blockSize-1))]
		n, err := f.ReadAt(b, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		clear(b[n:]) // the file was truncated meanwhile
		for i := 0; i < len(b); i += blockSize {
			if block := b[i:min(i+blockSize, len(b))]; bytes.Count(block, []byte{0}) != len(block) {
				sum = crc32.Update(sum, table, binary.BigEndian.AppendUint64(nil, uint64(at)+uint64(i)))
				sum = crc32.Update(sum, table, block)
			}
		}
		if to != nil {
			if _, err := to.WriteAt(b, at); err != nil {
				return 0, err
			}
		}
		c.Progress(int64(len(b)))
		at += int64(len(b))
	}
	return sum, nil
}

// Verify reads back the files that were copied since it last ran. Of the others it checks the size.
func (c *Copy) Verify(ctx context.Context) error {
	for name, want := range c.Files {
		if err := c.verify(ctx, name, want); err != nil {
			return fmt.Errorf("verify the copy: %w", err)
		}
		want.Verified = true
		c.Files[name] = want
	}
	return nil
}

func (c *Copy) verify(ctx context.Context, name string, want File) error {
	f, err := os.Open(filepath.Join(c.To, name))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it is only read
	info, err := f.Stat()
	sum := want.Sum
	if err == nil && !want.Verified {
		sum, err = c.read(ctx, f, want.Size, nil)
	}
	if err == nil && (sum != want.Sum || info.Size() != want.Size) {
		err = fmt.Errorf("%s reads back differently from what was written: the disk may be failing", name)
	}
	return err
}
