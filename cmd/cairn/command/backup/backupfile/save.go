package backupfile

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"cairn/engine/broker"
	"cairn/engine/storage/backup/envelope"
	"cairn/platform/vfs"
)

// Progress receives the number of bytes processed so far, and the fraction of the work that is done.
type Progress func(bytes int64, done float64)

// Output is a backup file that is being written under a temporary name.
type Output struct {
	// Aside is the name to which Save moves the existing file instead of replacing it, or "". A refusal
	// would stop the backups of a site without an operator, such as after a change of passphrase.
	Aside string

	name string
	temp *os.File
	info fs.FileInfo // identifies the temporary file
}

// Create creates the temporary file for a full backup, readable only by its owner. The caller must
// call Discard, also after a successful Save. The keys have the new backup's passphrase, if it has
// one: an existing file with a passphrase is replaced only if they decrypt it.
func Create(name string, keys Keys) (*Output, error) {
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	if err := CheckReplaceable(name, Full); err != nil {
		return nil, err
	}
	_ = os.Remove(name + ".tmp") // left by a killed backup; if it cannot be removed, the next call fails
	temp, err := os.OpenFile(name+".tmp", os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := temp.Stat()
	if err != nil {
		return nil, errors.Join(err, temp.Close())
	}
	o := &Output{name: name, temp: temp, info: info}
	if keys.mayBeForeign(name) {
		o.Aside = name + ".kept-" + rand.Text()[:8]
	}
	return o, nil
}

// ownsTemp reports whether the temporary name still refers to this Output's file.
func (o *Output) ownsTemp() bool {
	info, err := os.Lstat(o.temp.Name())
	return err == nil && os.SameFile(info, o.info)
}

// Discard deletes the temporary file, unless Save has renamed it.
func (o *Output) Discard() {
	owned := o.ownsTemp()
	_ = o.temp.Close() // Save has flushed the file, or the file is not needed
	if owned {
		_ = os.Remove(o.temp.Name()) // the next backup removes a leftover file
	}
}

// Save copies a backup from a node into the file, and returns the file's size. It validates the backup
// on the way. The file gets its name only once it is complete and flushed. The caller must
// close the connection to the node afterwards.
func (o *Output) Save(from io.Reader, e envelope.Encryption, progress Progress) (s broker.BackupSummary, size int64, err error) {
	file := newWriteBehind(o.temp)
	s, err = encrypt(file, from, e, func(done float64) { progress(file.written, done) })
	if flushErr := file.finish(); err == nil {
		err = flushErr
	}
	switch {
	case err != nil:
		return s, 0, err
	case !o.ownsTemp():
		return s, 0, fmt.Errorf("another backup is writing to %s", o.name)
	}
	_ = o.temp.Close() // it is flushed, and Windows cannot rename an open file
	if o.Aside != "" {
		if err := os.Rename(o.name, o.Aside); err != nil {
			return s, 0, err
		}
	}
	if err := os.Rename(o.temp.Name(), o.name); err != nil {
		return s, 0, err
	}
	return s, file.written, syncDirOf(o.name)
}

func encrypt(to io.Writer, from io.Reader, e envelope.Encryption, progress func(done float64)) (s broker.BackupSummary, err error) {
	content, err := e.Writer(to)
	if err != nil {
		return s, err
	}
	ahead, stop := newReadAhead(from)
	defer stop()
	copied := &tee{from: ahead, to: content}
	s, err = broker.VerifyBackup(copied, progress)
	switch {
	case copied.writeErr != nil:
		return s, copied.writeErr
	case copied.readErr != nil:
		return s, fmt.Errorf("the connection to the node was lost: %w", copied.readErr)
	case err != nil:
		return s, err
	}
	return s, content.Close()
}

// CopyZnodes copies a backup of only the znodes from a node, and encrypts it on the way.
func CopyZnodes(to io.Writer, from io.Reader, e envelope.Encryption) (copied int64, err error) {
	if e.Encrypts() {
		if _, err := io.WriteString(to, znodesLabel); err != nil {
			return 0, err
		}
	}
	content, err := e.Writer(to)
	if err != nil {
		return 0, err
	}
	if copied, err = io.Copy(content, from); err != nil {
		return 0, err
	}
	return copied, content.Close()
}

// tee is like io.TeeReader, but keeps the errors. io.ReadFull would drop an error that arrives with
// the last requested byte.
type tee struct {
	from              io.Reader
	to                io.Writer
	readErr, writeErr error
}

// Read implements io.Reader.
func (t *tee) Read(p []byte) (int, error) {
	n, err := t.from.Read(p)
	if err != nil && err != io.EOF {
		t.readErr = err
	}
	if t.writeErr == nil {
		_, t.writeErr = t.to.Write(p[:n])
	}
	if t.writeErr != nil {
		return 0, t.writeErr
	}
	return n, err
}

func syncDirOf(name string) error {
	dir, err := filepath.Abs(filepath.Dir(name))
	if err != nil {
		return err
	}
	return vfs.OS().SyncDir(dir)
}
