// Package fleetdir is the directory in which a fleet's owner keeps what the centre must not decide:
//
//	order.key    signs the orders
//	spare.key    replaces a lost or stolen order.key; it belongs on another medium
//	keys.pub     the public keys that sites should trust
//	SITE.toml    the site's variables, which only the owner writes
//	SITE.json    the site's recipient, and the orders that it was sent
//	_blobs.json  where uploaded files are at the centre
//
// Several commands may use it at once. The package starts no goroutine.
package fleetdir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"cairn/cmd/cairn/internal/stages"
	"cairn/engine/api/backoff"
	"cairn/engine/api/fleet"
	"cairn/platform/plaintext"
	"cairn/platform/vfs"
)

const (
	siteSuffix   = ".json"
	blobsFile    = "_blobs.json" // no site's name begins with '_'
	lockAttempts = 8
)

// Dir is the directory's path.
type Dir string

// Site is the content of SITE.json.
type Site struct {
	// Name guards against a copied file, and against a file system that ignores case.
	Name      string `json:"name"`
	Recipient string `json:"recipient"`
	// Keys has the public keys that the site is known to trust.
	Keys      []string `json:"keys"`
	ClusterID string   `json:"cluster_id,omitempty"`
	Serial    int64    `json:"serial"`
	// Sent has the last order of each kind.
	Sent map[string]*stages.Sent `json:"sent,omitempty"`
	// Changes counts the orders and cancellations of each kind, so that a rollout notices other commands.
	Changes map[string]int `json:"changes,omitempty"`
	// NewUser and NewPassword are set while the site changes its login.
	NewUser     string `json:"new_user,omitempty"`
	NewPassword string `json:"new_password,omitempty"`
}

// Span has the offsets of a blob's first and last chunk.
type Span struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// Sites returns the names of the sites in order.
func (d Dir) Sites() (names []string, _ error) {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), siteSuffix); ok && fleet.CheckName(name) == nil {
			names = append(names, name)
		}
	}
	return names, err
}

// Site reads a site's file.
func (d Dir) Site(name string) (s Site, _ error) {
	err := d.read(name+siteSuffix, &s)
	if err == nil && s.Name != name {
		err = fmt.Errorf("%s does not describe site %s; `cairn fleet add %[2]s --renew` writes it, with new settings for the site", d.path(name+siteSuffix), name)
	}
	return s, err
}

// Change modifies or creates a site's file.
func (d Dir) Change(ctx context.Context, name string, modify func(*Site)) error {
	s := Site{Name: name, Sent: map[string]*stages.Sent{}, Changes: map[string]int{}}
	return d.change(ctx, name+siteSuffix, &s, func() error {
		if s.Name != name {
			return fmt.Errorf("%s belongs to site %s", d.path(name+siteSuffix), s.Name)
		}
		modify(&s)
		return nil
	})
}

// Remove deletes a site's file, if it has one, and leaves its variables.
func (d Dir) Remove(name string) error {
	if s, _ := d.Site(name); s.Name != name || s.Recipient == "" { // the directory may have another use
		return nil
	}
	return os.Remove(d.path(name + siteSuffix))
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
	return d.change(ctx, blobsFile, &all, func() error { all[sum] = span; return nil })
}

// read leaves the value alone if the file does not exist.
func (d Dir) read(name string, into any) error {
	text, err := d.text(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && json.Unmarshal([]byte(text), into) != nil: // the error could quote a password
		return fmt.Errorf("%s is damaged: restore it from your copy of the directory", d.path(name))
	}
	return err
}

func (d Dir) text(name string) (string, error) {
	data, err := plaintext.ReadFile(d.path(name))
	text, _ := plaintext.Decode(data)
	return strings.TrimSpace(string(text)), err
}

func (d Dir) write(name, text string) error {
	return vfs.WriteFile(vfs.OS(), d.path(name), []byte(text+"\n"))
}

func (d Dir) change(ctx context.Context, name string, value any, modify func() error) error {
	lock, err := vfs.OS().Lock(d.path(".lock"))
	for i := 0; errors.Is(err, vfs.ErrLocked) && i < lockAttempts && backoff.Sleep(ctx, backoff.Delay(i)); i++ {
		lock, err = vfs.OS().Lock(d.path(".lock"))
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := d.read(name, value); err != nil {
		return err
	}
	if err := modify(); err != nil {
		return err
	}
	text, _ := json.MarshalIndent(value, "", "  ") // the types have no value that JSON lacks
	return d.write(name, string(text))
}
