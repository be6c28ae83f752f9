// Package fleetdir is the directory in which a fleet's owner keeps what the centre must not decide:
//
//	order.key    signs the orders
//	spare.key    replaces a lost or stolen order.key; it belongs on another medium
//	keys.pub     the public keys that sites should trust
//	order.sig    the spare's endorsement of order.key
//	SITE.toml    the site's variables, which only the owner writes
//	SITE.json    the site's recipient, and the orders that it was sent
//	SITE.removed replaces SITE.json, so that the centre cannot bring the site back
//	_renewed     exists from a renewal of the keys until the next Sync
//	_blobs.json  where uploaded files are at the centre
//
// The centre has a signed and encrypted copy of each site's file (sync.go).
//
// Several commands may use it at once. The package starts no goroutine.
package fleetdir

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"cairn/engine/api/fleet"
	"cairn/engine/base/backoff"
	"cairn/platform/plaintext"
	"cairn/platform/vfs"
)

const (
	siteSuffix    = ".json"
	removedSuffix = ".removed"
	blobsFile     = "_blobs.json" // no site's name begins with '_'
	lockAttempts  = 8
)

// Dir is the directory's path.
type Dir string

// Span has the offsets of a blob's first and last chunk.
type Span struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// Sites returns the names of the sites in order.
func (d Dir) Sites() ([]string, error) { return d.list(siteSuffix) }

func (d Dir) list(suffix string) (names []string, _ error) {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), suffix); ok && fleet.CheckName(name) == nil {
			names = append(names, name)
		}
	}
	return names, err
}

// Site reads the file of a site that accepts orders.
func (d Dir) Site(name string) (Site, error) {
	s, err := d.load(name)
	if err == nil && !s.Enrolled() {
		err = fmt.Errorf("neither %s nor the centre has the enrolment of site %s; check the name, or run `cairn fleet sync` in the directory that has added the site", string(d), name)
	}
	return s, err
}

// load also returns a removed or an unknown site.
func (d Dir) load(name string) (Site, error) {
	s, removed := Site{Name: name}, Site{Name: name}
	if err := cmp.Or(d.read(name+siteSuffix, &s), d.read(name+removedSuffix, &removed)); err != nil {
		return s, err
	}
	if s.Name != name {
		return s, fmt.Errorf("%s belongs to site %s", d.path(name+siteSuffix), s.Name)
	}
	return s.Merge(removed), nil
}

// Change modifies or creates a site's file, and returns its content.
func (d Dir) Change(ctx context.Context, name string, modify func(*Site)) (Site, error) {
	return d.update(ctx, name, func(s *Site) {
		s.Revision++
		modify(s)
	})
}

func (d Dir) update(ctx context.Context, name string, modify func(*Site)) (s Site, _ error) {
	lock, err := d.lock(ctx)
	if err != nil {
		return s, err
	}
	defer lock.Close()
	if s, err = d.load(name); err != nil {
		return s, err
	}
	modify(&s)
	file, other := name+siteSuffix, name+removedSuffix
	if !s.Enrolled() {
		file, other = other, file
	}
	if err := d.write(file, encode(s)); err != nil {
		return s, err
	}
	return s, d.remove(other)
}

// Variables returns the path of a site's variables, or "" if it has none.
func (d Dir) Variables(name string) string {
	if _, err := os.Lstat(d.path(name + ".toml")); errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return d.path(name + ".toml")
}

// Blob returns where a file was last uploaded.
func (d Dir) Blob(sum string) (_ Span, known bool) {
	var all map[string]Span
	_ = d.read(blobsFile, &all) // the file is then uploaded again
	span, known := all[sum]
	return span, known
}

// SetBlob records an upload.
func (d Dir) SetBlob(ctx context.Context, sum string, span Span) error {
	all := map[string]Span{}
	lock, err := d.lock(ctx)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := d.read(blobsFile, &all); err != nil {
		return err
	}
	all[sum] = span
	return d.write(blobsFile, encode(all))
}

// read leaves the value alone if the file does not exist.
func (d Dir) read(name string, into any) error {
	text, err := d.text(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && json.Unmarshal([]byte(text), into) != nil: // the error could quote a password
		return fmt.Errorf("%s is damaged: restore it from your copy of the directory, or move it away and run `cairn fleet sync`", d.path(name))
	}
	return err
}

func (d Dir) text(name string) (string, error) {
	data, err := plaintext.ReadFile(d.path(name))
	text := plaintext.Decode(data)
	return strings.TrimSpace(string(text)), err
}

func (d Dir) write(name, text string) error {
	return vfs.WriteFile(vfs.OS(), d.path(name), []byte(text+"\n"))
}

func (d Dir) remove(name string) error {
	if err := os.Remove(d.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (d Dir) lock(ctx context.Context) (io.Closer, error) {
	lock, err := vfs.OS().Lock(d.path(".lock"))
	for i := 0; errors.Is(err, vfs.ErrLocked) && i < lockAttempts && backoff.Sleep(ctx, backoff.Delay(i)); i++ {
		lock, err = vfs.OS().Lock(d.path(".lock"))
	}
	return lock, err
}

func encode(value any) string {
	text, _ := json.MarshalIndent(value, "", "  ") // the types have no value that JSON lacks
	return string(text)
}
