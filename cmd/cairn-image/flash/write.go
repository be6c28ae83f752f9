package flash

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

const (
	chunkSize  = 4 << 20
	sectorSize = 512
	tableSize  = 33 * sectorSize // a partition table's copy at the end of a disk
)

// What goes wrong with cards, in the user's words. Each platform's file maps its own errors to them.
var (
	ErrGone     = errors.New("the disk is not responding: it was unplugged, or it is broken")
	ErrReadOnly = errors.New("the disk is write-protected: slide the lock switch on the card or its adapter")
	ErrDenied   = errors.New("no permission to write to disks: run this as administrator (sudo)")
	ErrBusy     = errors.New("another program is using the disk: close that program, or unmount the disk")
	ErrDiffers  = errors.New("verification failed: the disk is worn out or counterfeit; use another one")
)

// Image is what Write writes. Its size is a multiple of a sector.
type Image interface {
	io.ReaderAt
	Size() int64
}

// Progress is told how far a step is: "writing" or "checking".
type Progress func(step string, done, total int64)

// Write writes the image to a disk of size bytes, reads it back and compares:
//
//  1. zeros over the old partition table and its copy, so that nothing mounts the old partitions,
//     and a disk that was unplugged too early looks empty
//  2. all but the first chunk
//  3. the first chunk, with the new partition table
//  4. the comparison
func Write(dev Device, size int64, image Image, progress Progress) error {
	total := image.Size()
	if total > size || total%sectorSize != 0 {
		return fmt.Errorf("an image of %d bytes cannot be written to a disk of %d bytes", total, size)
	}
	if _, err := dev.WriteAt(make([]byte, min(chunkSize, total)), 0); err != nil {
		return explain("erase the partition table", err)
	}
	if size-tableSize >= total {
		if _, err := dev.WriteAt(make([]byte, tableSize), (size-tableSize)/sectorSize*sectorSize); err != nil {
			return explain("erase the backup partition table", err)
		}
	}
	w := writer{dev, image, total, progress}
	if err := w.write(chunkSize, total); err != nil {
		return err
	}
	if err := w.put(0, min(chunkSize, total)); err != nil {
		return err
	}
	return w.check(0, total)
}

// Renew writes only the bytes of the image from one place up to another, reads them back and compares.
// The rest of the disk stays as it is.
func Renew(dev Device, image Image, from, to int64, progress Progress) error {
	w := writer{dev, image, to - from, progress}
	if err := w.write(from, to); err != nil {
		return err
	}
	return w.check(from, to)
}

// writer writes parts of an image to a disk.
type writer struct {
	dev      Device
	image    Image
	total    int64 // bytes, for progress
	progress Progress
}

func (w writer) write(from, to int64) error {
	for at := from; at < to; at += chunkSize {
		w.progress("writing", at-from, w.total)
		if err := w.put(at, min(at+chunkSize, to)); err != nil {
			return err
		}
	}
	return nil
}

// put writes what fits into memory at once.
func (w writer) put(from, to int64) error {
	part := make([]byte, to-from)
	if _, err := w.image.ReadAt(part, from); err != nil {
		return fmt.Errorf("read the image at byte %d: %w", from, err)
	}
	if _, err := w.dev.WriteAt(part, from); err != nil {
		return explain(fmt.Sprintf("write at byte %d", from), err)
	}
	return nil
}

// check has all that was written reach the disk, and compares it.
func (w writer) check(from, to int64) error {
	if err := w.dev.Sync(); err != nil {
		return explain("flush the disk", err)
	}
	w.progress("writing", w.total, w.total)
	got, want := make([]byte, chunkSize), make([]byte, chunkSize)
	for at := from; at < to; at += chunkSize {
		w.progress("checking", at-from, w.total)
		n := min(chunkSize, to-at)
		if _, err := w.image.ReadAt(want[:n], at); err != nil {
			return fmt.Errorf("read the image at byte %d: %w", at, err)
		}
		if _, err := w.dev.ReadAt(got[:n], at); err != nil {
			return explain(fmt.Sprintf("read back at byte %d", at), err)
		}
		if !bytes.Equal(got[:n], want[:n]) {
			return fmt.Errorf("%w (between bytes %d and %d)", ErrDiffers, at, at+n)
		}
	}
	w.progress("checking", w.total, w.total)
	return nil
}

// explain puts the user's words before the system's.
func explain(what string, err error) error {
	for known, codes := range systemErrors {
		for _, code := range codes {
			if errors.Is(err, code) {
				return fmt.Errorf("%w (%s: %w)", known, what, err)
			}
		}
	}
	return fmt.Errorf("%s: %w", what, err)
}
