package backupfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"cairn/engine/broker"
	"cairn/engine/ensemble/znode"
	"cairn/engine/storage/backup/envelope"
)

// znodesLabel precedes the age file of a backup of only the znodes. It lets CheckReplaceable tell
// that backup from a full one without its key.
const znodesLabel = "cairn-znodes/v1\n"

// Scope says what a file holds.
type Scope string

// The scopes, as messages name them.
const (
	Foreign Scope = "not a backup of cairn"
	Full    Scope = "a full backup"
	Znodes  Scope = "a backup of only the znodes"
)

// Input is an open file that may be a backup.
type Input struct {
	Scope Scope
	Kind  envelope.Kind
	file  *os.File
	start int64 // the position after the label
	size  int64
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
	head := make([]byte, len(znodesLabel)+envelope.HeadBytes)
	if _, err := file.ReadAt(head, 0); err != nil && err != io.EOF {
		return nil, errors.Join(err, file.Close())
	}
	in := &Input{Scope: Full, file: file, size: info.Size()}
	if rest, labelled := bytes.CutPrefix(head, []byte(znodesLabel)); labelled {
		head, in.Scope, in.start = rest, Znodes, int64(len(znodesLabel))
	}
	in.Kind = envelope.KindOf(head)
	switch {
	case in.Kind != envelope.Unencrypted:
	case bytes.HasPrefix(head, []byte(znode.BackupMagic)):
		in.Scope = Znodes
	case !broker.IsBackup(head):
		in.Scope = Foreign
	}
	return in, nil
}

// Close closes the file.
func (in *Input) Close() { _ = in.file.Close() } // the file was only read

// Content returns the decrypted backup from its start. Reading it calls progress.
func (in *Input) Content(keys Keys, progress Progress) (io.Reader, error) {
	r := bufio.NewReaderSize(&position{in: in, at: in.start, progress: progress}, 256<<10)
	if in.Kind == envelope.Unencrypted {
		return r, nil
	}
	content := bufio.NewReader(keys.Reader(r))
	if _, err := content.Peek(1); err != nil && err != io.EOF { // a wrong key fails before any upload
		return nil, err
	}
	return content, nil
}

// Plaintext gives random access to the decrypted backup.
func (in *Input) Plaintext(keys Keys) (*io.SectionReader, error) {
	file := io.NewSectionReader(in.file, in.start, in.size-in.start)
	if in.Kind == envelope.Unencrypted {
		return file, nil
	}
	return keys.ReaderAt(file)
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
