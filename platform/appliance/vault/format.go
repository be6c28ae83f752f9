package vault

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/settings"
)

// The mark of an unfinished format replaces the first sector of ext4's superblock, and lies in the
// padding of the LUKS2 header. Neither format uses the bytes of the note.
const (
	markMagic = "cairn is formatting this partition\n"
	markAt    = 1024
	plainAt   = len(markMagic) + 16 // in the mark, behind the ID: 1 for Formatting.HadPlainData
	noteAt    = 2048
	blockSize = 4096

	ext4Magic, ext4MagicAt = "\x53\xef", 0x38
)

// State is what a data partition holds.
type State int

// The states.
const (
	Plain      State = iota // or anything else that this package has not written
	Unfinished              // Format was interrupted, so the partition has no data
	Encrypted
)

// Probe returns a partition's state and, unless that is Plain, its ID.
func Probe(r io.ReaderAt) (_ State, id [16]byte, _ error) {
	mark := make([]byte, luks.SectorSize)
	if _, err := r.ReadAt(mark, markAt); err == nil && bytes.HasPrefix(mark, []byte(markMagic)) {
		return Unfinished, [16]byte(mark[len(markMagic):]), nil
	}
	if string(mark[ext4MagicAt:][:2]) == ext4Magic { // a flashing tool may have skipped an old second header
		return Plain, id, nil
	}
	h, err := luks.Read(r)
	if errors.Is(err, luks.ErrNoHeader) {
		return Plain, id, nil
	}
	if err != nil {
		return Plain, id, err
	}
	return Encrypted, h.UUID, nil
}

// Formatting describes a new encrypted partition.
type Formatting struct {
	ID          [16]byte
	Cipher      string
	RecoveryKey settings.RecoveryKey
	// Note is a text of up to 2 KiB that Abandon returns. It is not encrypted.
	Note []byte
	// HadPlainData is kept while the partition is Unfinished.
	HadPlainData bool
	// Fill durably writes the partition's first content.
	Fill func(*Vault) error
}

// Format erases and encrypts a partition. A power cut leaves it unchanged, Unfinished, or complete.
func Format(d luks.Device, f Formatting) (*Vault, error) {
	if _, err := settings.ParseRecoveryKey(string(f.RecoveryKey)); err != nil {
		return nil, err
	}
	h, key := luks.New(f.ID, f.Cipher)
	v := &Vault{cipher: f.Cipher, header: h, store: store{device: d, at: luks.KeyslotsEnd}}
	v.key.Store(&key)
	v.record.Store(new(Record))
	note, mark := make([]byte, blockSize-noteAt), make([]byte, luks.SectorSize)
	copy(note, f.Note)
	copy(mark[copy(mark, markMagic):], f.ID[:])
	if f.HadPlainData {
		mark[plainAt] = 1
	}
	for _, step := range []func() error{
		func() error { return luks.WriteDurably(d, note, noteAt) },
		func() error { return luks.WriteDurably(d, mark, markAt) },
		func() error { return luks.WriteDurably(d, make([]byte, markAt), 0) }, // an earlier header
		func() error { return Destroy(d, 0) },
		func() error { return h.AddKeyslot(d, key, string(f.RecoveryKey)) },
		func() error { return h.AddKeyslot(d, key, string(f.RecoveryKey)) }, // the second keyslot
		func() error { return v.SetRecoveryKey(f.RecoveryKey) },
		func() error { return f.Fill(v) },
		func() error { return h.WriteCopy(d, 1) },
		func() error { return luks.WriteDurably(d, make([]byte, luks.SectorSize), markAt) }, // the commit
		func() error { return h.WriteCopy(d, 0) },
	} {
		if err := step(); err != nil {
			return nil, fmt.Errorf("encrypt the data partition: %w", err)
		}
	}
	return v, nil
}

// HadPlainData returns Formatting.HadPlainData of an Unfinished partition. If so, the caller must
// overwrite all but the first block before it calls Abandon.
func HadPlainData(r io.ReaderAt) (bool, error) {
	var flag [1]byte
	_, err := r.ReadAt(flag[:], markAt+int64(plainAt))
	return flag[0] == 1, err
}

// Abandon gives an Unfinished partition an empty plain file system, and returns the note.
func Abandon(d luks.Device, id ext4.Identity) (note []byte, _ error) {
	first := &heldBlock{Device: d}
	note = make([]byte, blockSize-noteAt)
	if _, err := d.ReadAt(note, noteAt); err != nil {
		return nil, err
	}
	if err := errors.Join(ext4.Write(first), ext4.SetIdentity(first, id)); err != nil {
		return nil, err
	}
	const markEnd = markAt + luks.SectorSize
	if err := luks.WriteDurably(d, first.block[markEnd:noteAt], markEnd); err != nil {
		return nil, err
	}
	if err := luks.WriteDurably(d, first.block[:markAt], 0); err != nil {
		return nil, err
	}
	return bytes.TrimRight(note, "\x00"), luks.WriteDurably(d, first.block[markAt:markEnd], markAt)
}

// heldBlock keeps a device's first block in memory, so that the mark stays until the rest is durable.
type heldBlock struct {
	luks.Device
	block [blockSize]byte
}

// ReadAt reads only the first block.
func (h *heldBlock) ReadAt(p []byte, at int64) (int, error) {
	return bytes.NewReader(h.block[:]).ReadAt(p, at)
}

// WriteAt implements io.WriterAt.
func (h *heldBlock) WriteAt(p []byte, at int64) (int, error) {
	held := copy(h.block[min(at, blockSize):], p)
	n, err := h.Device.WriteAt(p[held:], at+int64(held))
	return held + n, err
}

// CopyTo gives another partition this vault's keys, under its own ID. It is not atomic.
func (v *Vault) CopyTo(d luks.Device, id [16]byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.copied = crc32.NewIEEE()
	if _, err := io.Copy(io.MultiWriter(io.NewOffsetWriter(d, keysAt), v.copied), keysOf(v.store.device)); err != nil {
		return fmt.Errorf("copy the keys: %w", err)
	}
	h := *v.header
	h.UUID = id
	return h.Write(d)
}

// CheckCopy returns an error unless a partition has the keys that CopyTo has last written.
func (v *Vault) CheckCopy(r io.ReaderAt) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	sum := crc32.NewIEEE()
	_, err := io.Copy(sum, keysOf(r))
	if err == nil && sum.Sum32() != v.copied.Sum32() {
		err = errors.New("the keys read back differently from what was written: the disk may be failing")
	}
	return err
}

// keysAt is the position of the keyslots, which the record follows.
const keysAt = 2 * luks.CopySize

func keysOf(r io.ReaderAt) io.Reader {
	return io.NewSectionReader(r, keysAt, luks.KeyslotsEnd+KeyringSize-keysAt)
}

// Destroy overwrites all keys of the partition that begins at a position. It spares the first block.
func Destroy(d luks.Device, partition int64) error {
	return Overwrite(d, partition+blockSize, partition+luks.DataOffset, func(int64) error { return nil })
}

// Overwrite durably blanks a range. It skips what is blank, because flash reads faster than it writes.
// It stops if progress, which gets the position, returns an error.
func Overwrite(d luks.Device, from, to int64, progress func(at int64) error) error {
	buffer := make([]byte, 256<<10)
	for at := from; at < to; at += int64(len(buffer)) {
		if err := progress(at); err != nil {
			return err
		}
		b := buffer[:min(int64(len(buffer)), to-at)]
		if _, err := d.ReadAt(b, at); err == nil && (b[0] == 0 || b[0] == 0xff) && bytes.Equal(b[1:], b[:len(b)-1]) {
			continue
		}
		clear(b)
		if _, err := d.WriteAt(b, at); err != nil {
			return fmt.Errorf("overwrite byte %d: %w", at, err)
		}
	}
	return d.Sync()
}
