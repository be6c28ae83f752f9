package seglog

import (
	"bytes"
	"errors"

	"cairn/platform/vfs"
)

// PeerOffsets is a file that says what other brokers have or lack. Its content is opaque to this
// package. It only serves a report, so a corrupt file counts as none, and a full disk keeps none.
// It is safe for concurrent use.
type PeerOffsets struct {
	dir    *Dir
	name   string
	wanted []byte // Dir.mu protects it
	stored []byte // Dir.checkpointing protects it
}

// Read returns the file's content, or nil. It blocks on disk I/O.
func (p *PeerOffsets) Read() []byte {
	d := p.dir
	d.checkpointing.Lock()
	defer d.checkpointing.Unlock()
	b, err := readFile(d.fs, d.cfg.Path+"/"+p.name, checkpointSizeMax)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	var content []byte
	p.stored = []byte("corrupt") // the next checkpoint replaces the file
	if state := checkTrailer(b); state == trailerIntact || state == trailerCorrected {
		content = b[:len(b)-trailerSize]
		p.stored = content
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p.wanted = content
	return content
}

// Write replaces the content asynchronously, at the latest when the directory is closed. An empty
// content removes the file. Write takes ownership of the slice.
func (p *PeerOffsets) Write(content []byte) {
	d := p.dir
	d.mu.Lock()
	changed := !bytes.Equal(p.wanted, content)
	p.wanted = content
	d.mu.Unlock()
	if changed {
		d.CheckpointNew(func(error) {}) // the next checkpoint retries
	}
}

// flush writes the content if it has changed. It returns only errors that fail the directory.
func (p *PeerOffsets) flush() (err error) {
	d := p.dir
	d.checkpointing.Lock()
	defer d.checkpointing.Unlock()
	d.mu.Lock()
	content := p.wanted
	d.mu.Unlock()
	name := d.cfg.Path + "/" + p.name
	switch {
	case bytes.Equal(content, p.stored) || d.Failed() != nil:
		return nil
	case len(content) == 0:
		err = d.fs.Remove(name)
	default:
		err = writeFile(d.fs, name, withTrailer(bytes.Clone(content)))
	}
	if err == nil || errors.Is(err, vfs.ErrNotExist) {
		p.stored = content
		err = syncDir(d.fs, d.cfg.Path)
	}
	var final *syncError
	if errors.As(err, &final) {
		return d.check("write "+p.name, err)
	}
	return nil
}
