package slot

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// Partition executes update plans on the boot partition. The partition must be mounted at Root,
// without the mount options "sync" and "dirsync".
type Partition struct {
	Root string
	Meta MetaFile
	// Change makes Root writable while it runs f, for a partition that is normally mounted
	// read-only. If it is nil, Root must always be writable.
	Change func(f func() error) error
}

func (p Partition) change(f func() error) error {
	if p.Change == nil {
		return f()
	}
	return p.Change(f)
}

// Files lists the boot partition's files that determine the state of the slots. The result is the
// value for Machine.Files.
func (p Partition) Files() ([]File, error) {
	var files []File
	for _, dir := range []string{"", entryDir, trialEntryDir} {
		entries, err := os.ReadDir(filepath.Join(p.Root, dir))
		if dir != "" && errors.Is(err, os.ErrNotExist) {
			continue // a Raspberry Pi has neither, and older images have no trial entries
		}
		if err != nil {
			return nil, fmt.Errorf("list the boot partition: %w", err)
		}
		for _, e := range entries {
			f := File{Name: dir + e.Name()}
			info, err := e.Info()
			if err != nil {
				return nil, fmt.Errorf("list the boot partition: %w", err)
			}
			if !e.IsDir() {
				f.Size = info.Size()
			}
			if f.Name == "config.txt" || f.Name == "tryboot.txt" {
				text, err := os.ReadFile(filepath.Join(p.Root, f.Name))
				if err != nil {
					return nil, fmt.Errorf("read the boot partition: %w", err)
				}
				f.Text = string(text)
			}
			files = append(files, f)
		}
	}
	return files, nil
}

// Run executes steps in order, and stops at the first error. After an error, Machine.Recover
// completes the interrupted operation at the next boot.
func (p Partition) Run(steps []Step) error {
	if len(steps) == 0 {
		return nil
	}
	return p.change(func() error {
		for _, s := range steps {
			if err := p.run(s); err != nil {
				return fmt.Errorf("change the boot partition: %w", err)
			}
		}
		return nil
	})
}

func (p Partition) run(s Step) error {
	switch s := s.(type) {
	case Record:
		return Store(p.Meta, s.Meta)
	case Remove:
		if err := os.RemoveAll(filepath.Join(p.Root, s.Name)); err != nil {
			return err
		}
		return p.syncAll()
	case Rename:
		if err := os.Rename(filepath.Join(p.Root, s.From), filepath.Join(p.Root, s.To)); err != nil {
			return err
		}
		f, err := os.Open(filepath.Join(p.Root, s.To))
		if err != nil {
			return err
		}
		// the order matters: see "Assumptions about FAT" in the package comment
		return errors.Join(f.Sync(), f.Close(), p.syncAll())
	case Patch:
		f, err := os.OpenFile(filepath.Join(p.Root, s.Name), os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt([]byte{s.Byte}, s.At)
		return errors.Join(err, f.Sync(), f.Close())
	}
	return fmt.Errorf("unknown step %T", s)
}

// syncAll makes directory changes durable with syncfs(2). On Linux's FAT, an fsync of the directory
// is not enough.
func (p Partition) syncAll() error {
	f, err := os.Open(p.Root)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(f.Fd())), f.Close())
}

// The number of bytes written before the first fsync of a file, and between later fsyncs. The first
// fsync comes early, so that the file's directory entry points to its first FAT cluster. A power
// failure then leaks no space, because removing the partial file frees its clusters.
const (
	syncFirst = 64 << 10
	syncEach  = 4 << 20
)

// Write writes and syncs one file of a new version. The file's name must be the path that
// Loader.StagingPath returns, or a path below it.
func (p Partition) Write(name string, r io.Reader) error {
	return p.change(func() error { return p.write(name, r) })
}

func (p Partition) write(name string, r io.Reader) (err error) {
	full := filepath.Join(p.Root, name)
	if err := os.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		return fmt.Errorf("write an update: %w", err)
	}
	f, err := os.Create(full)
	if err != nil {
		return fmt.Errorf("write an update: %w", err)
	}
	defer func() {
		if err = errors.Join(err, f.Close()); err != nil {
			err = fmt.Errorf("write an update: %w", err)
		}
	}()
	for part := int64(syncFirst); ; part = syncEach {
		n, err := io.CopyN(f, r, part)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
		if n < part {
			return p.syncAll()
		}
	}
}

// Check reads a file back and verifies its size and checksum. It bypasses the page cache if the
// file system allows that.
func (p Partition) Check(name string, size int64, sum [sha256.Size]byte) error {
	full := filepath.Join(p.Root, name)
	f, err := os.OpenFile(full, os.O_RDONLY|syscall.O_DIRECT, 0)
	if errors.Is(err, syscall.EINVAL) {
		f, err = os.Open(full)
	}
	if err != nil {
		return fmt.Errorf("check an update: %w", err)
	}
	defer func() { _ = f.Close() }() // opened read-only
	// Use mmap for the buffer, because O_DIRECT needs aligned memory.
	buffer, err := syscall.Mmap(-1, 0, 1<<20, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return fmt.Errorf("check an update: %w", err)
	}
	defer func() { _ = syscall.Munmap(buffer) }()
	hash, total := sha256.New(), int64(0)
	for total <= size {
		n, err := f.Read(buffer)
		hash.Write(buffer[:n])
		total += int64(n)
		if errors.Is(err, io.EOF) || err == nil && n < len(buffer) {
			break
		}
		if err != nil {
			return fmt.Errorf("check an update: %w", err)
		}
	}
	if total != size || [sha256.Size]byte(hash.Sum(nil)) != sum {
		return fmt.Errorf("check an update: %s reads back differently from what was written: the disk may be failing", name)
	}
	return nil
}
