package objects

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"syscall"
	"time"

	"cairn/platform/vfs"
)

// Marker is the file without which a Directory accepts no object. If a disk is not mounted, backups
// would otherwise fill the file system that has the mount point.
const Marker = "cairn-backups.txt"

// reservePercent of a file system stay free. The logs may be on the same disk, and a broker deletes
// records when about 3 % are left.
const reservePercent = 5

// Directory is a Store in a file system.
type Directory struct {
	fs      vfs.FS
	root    string
	timeout time.Duration
	busy    chan struct{} // holds a value during an operation, so a hung mount blocks one thread
}

// NewDirectory returns the store at an absolute path. The timeout applies to each operation.
func NewDirectory(fs vfs.FS, root string, timeout time.Duration) *Directory {
	return &Directory{fs: fs, root: path.Clean(root), timeout: timeout, busy: make(chan struct{}, 1)}
}

// Init creates the directory and its marker.
func (d *Directory) Init() error {
	if err := d.makeFolder(d.root); err != nil {
		return err
	}
	return d.write(Marker, []byte("cairn writes scheduled backups to this directory only while this file exists.\n"))
}

// Put implements Store.
func (d *Directory) Put(ctx context.Context, name string, data []byte) error {
	err := d.do(ctx, func() error {
		if err := d.checkMarker(); err != nil {
			return err
		}
		if err := d.checkSpace(uint64(len(data))); err != nil {
			return err
		}
		if err := d.makeFolder(path.Join(d.root, path.Dir(name))); err != nil {
			return err
		}
		return d.write(name, data)
	})
	if errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EACCES) {
		return fmt.Errorf("%w; the node's user must own the directory, and a systemd unit needs ReadWritePaths=%s", err, d.root)
	}
	return err
}

// Get implements Store.
func (d *Directory) Get(ctx context.Context, name string, bytesMax int64) ([]byte, error) {
	var data []byte
	err := d.do(ctx, func() error {
		f, size, err := d.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		data, err = ReadAll(io.NewSectionReader(f, 0, size), size, bytesMax)
		return err
	})
	if err != nil {
		return nil, err
	}
	return data, nil
}

// Open opens an object for random access, and returns its size.
func (d *Directory) Open(name string) (vfs.File, int64, error) {
	info, err := d.stat(name)
	if err != nil {
		return nil, 0, err
	}
	f, err := d.fs.Open(path.Join(d.root, name), vfs.ReadOnly)
	return f, info.Size, err
}

// Probe implements Store.
func (d *Directory) Probe(ctx context.Context, name string) error {
	return d.do(ctx, func() error {
		if err := d.checkMarker(); err != nil {
			return err
		}
		_, err := d.stat(name)
		return err
	})
}

// List implements Store.
func (d *Directory) List(ctx context.Context, folder string) ([]Entry, error) {
	var entries []Entry
	err := d.do(ctx, func() error {
		infos, err := d.fs.List(path.Join(d.root, folder))
		for _, info := range infos {
			entries = append(entries, Entry{Name: info.Name, Bytes: info.Size})
		}
		return err
	})
	if err != nil && (folder == "" || !errors.Is(err, vfs.ErrNotExist)) {
		return nil, err
	}
	return entries, nil
}

// Delete implements Store. Deletions become durable in order.
func (d *Directory) Delete(ctx context.Context, name string) error {
	return d.do(ctx, func() error {
		if err := d.fs.Remove(path.Join(d.root, name)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
		return d.fs.SyncDir(path.Join(d.root, path.Dir(name)))
	})
}

// do runs an operation, and abandons it after the timeout or at the end of the context.
func (d *Directory) do(ctx context.Context, operation func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, d.timeout, fmt.Errorf("%s does not respond within %v", d.root, d.timeout))
	defer cancel()
	done := make(chan error, 1)
	select {
	case d.busy <- struct{}{}:
		go func() {
			defer func() { <-d.busy }()
			done <- operation()
		}()
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (d *Directory) stat(name string) (vfs.Info, error) {
	info, err := d.fs.Stat(path.Join(d.root, name))
	if errors.Is(err, vfs.ErrNotExist) {
		err = ErrMissing
	}
	return info, err
}

func (d *Directory) checkMarker() error {
	_, err := d.stat(Marker)
	if errors.Is(err, ErrMissing) {
		return fmt.Errorf("%s has no file %s: mount the disk, or run `cairn backup init %[1]s`", d.root, Marker)
	}
	return err
}

func (d *Directory) checkSpace(bytes uint64) error {
	usage, err := d.fs.Usage(d.root)
	if err == nil && usage.Total > 0 && usage.Free < bytes+usage.Total/100*reservePercent {
		return fmt.Errorf("less than %d %% of the disk of %s would be free: prune the backups, or use a larger disk", reservePercent, d.root)
	}
	return err
}

// makeFolder durably creates a folder and its parents.
func (d *Directory) makeFolder(folder string) error {
	if _, err := d.fs.Stat(folder); !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	if err := d.makeFolder(path.Dir(folder)); err != nil {
		return err
	}
	if err := d.fs.MkdirAll(folder); err != nil {
		return err
	}
	return d.fs.SyncDir(path.Dir(folder))
}

func (d *Directory) write(name string, data []byte) error {
	return vfs.ReplaceFile(d.fs, path.Join(d.root, name), func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}
