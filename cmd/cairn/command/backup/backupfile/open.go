package backupfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime/debug"

	"filippo.io/age"

	"cairn/engine/broker"
)

// The start of every file that age has encrypted, and of one that it has encrypted with a passphrase.
const (
	ageMagic        = "age-encryption.org/"
	passphraseMagic = ageMagic + "v1\n-> scrypt "
)

// Kind says how a file is stored.
type Kind int

// The kinds of files.
const (
	Other       Kind = iota // not a full backup
	Unencrypted             // a full backup without encryption
	Passphrase              // encrypted with a passphrase
	PublicKey               // encrypted for one or more public keys
)

// ErrWrongKey means that none of the Keys decrypts the file.
var ErrWrongKey = errors.New("the passphrase or the private key is wrong, or the start of the file is damaged")

// Input is an open file that may be a full backup.
type Input struct {
	Kind Kind
	file *os.File
	size int64
}

// Open opens a file and detects its kind. The caller must close the result.
func Open(name string) (*Input, error) {
	info, err := os.Stat(name) // before the open, which would block on a named pipe
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", name)
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	head := make([]byte, len(passphraseMagic))
	if _, err := file.ReadAt(head, 0); err != nil && err != io.EOF {
		return nil, errors.Join(err, file.Close())
	}
	in := &Input{file: file, size: info.Size()}
	switch {
	case string(head) == passphraseMagic:
		in.Kind = Passphrase
	case bytes.HasPrefix(head, []byte(ageMagic)):
		in.Kind = PublicKey
	case broker.IsBackup(head):
		in.Kind = Unencrypted
	}
	return in, nil
}

// Close closes the file.
func (in *Input) Close() { _ = in.file.Close() } // the file was only read

// Content returns the decrypted backup from its start. Reading it calls progress.
func (in *Input) Content(keys Keys, progress Progress) (io.Reader, error) {
	r := bufio.NewReaderSize(&position{in: in, progress: progress}, 256<<10)
	if in.Kind != Passphrase && in.Kind != PublicKey {
		return r, nil
	}
	debug.FreeOSMemory() // make room for scrypt, by releasing the buffers of an earlier pass
	content, err := age.Decrypt(r, keys.identities...)
	debug.FreeOSMemory() // release scrypt's memory
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, ErrWrongKey
	}
	if err != nil {
		return nil, decryptionError(err)
	}
	return decrypted{content}, nil
}

// position reads an Input from its start, and reports the progress.
type position struct {
	in       *Input
	at       int64
	progress Progress
}

// Read implements io.Reader.
func (p *position) Read(b []byte) (int, error) {
	n, err := p.in.file.ReadAt(b, p.at)
	p.at += int64(n)
	p.progress(p.at, float64(p.at)/float64(max(p.in.size, 1)))
	return n, err
}

// decrypted reports age's errors as damage.
type decrypted struct{ io.Reader }

// Read implements io.Reader.
func (d decrypted) Read(b []byte) (int, error) {
	n, err := d.Reader.Read(b)
	if err != nil && err != io.EOF {
		err = decryptionError(err)
	}
	return n, err
}

func decryptionError(err error) error {
	if errors.As(err, new(*fs.PathError)) {
		return err
	}
	return fmt.Errorf("%w or truncated: decryption failed: %.200q", broker.ErrDamagedBackup, err.Error()) // age may quote the file
}
