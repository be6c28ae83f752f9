// Package contexts stores the named contexts of the command line: for each cluster, its addresses
// and how to authenticate. It starts no goroutine.
//
// The directory of a Store looks like this:
//
//	contexts.json     all contexts, and the name of the current one; has no secrets
//	passwords/NAME    the password that was saved for a context, if any
//
// Only the owner can access these files. Files are replaced atomically.
package contexts

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"cairn/platform/lazy"
	"cairn/platform/plaintext"
)

// None is the name that selects no context.
const None = "none"

// The flags that a context can set.
var (
	// AddressFlags select the cluster.
	AddressFlags = []string{"bootstrap", "http", "servers"}
	// IdentityFlags say who the user is. They are overridden together, so that one user's password
	// is never sent for another user.
	IdentityFlags = []string{"user", "password-file", "cert", "cert-password-file"}
	// TrustFlags say how to verify the servers. They are overridden together.
	TrustFlags = []string{"ca", "ca-password-file"}
	// Flags lists all of these flags.
	Flags = slices.Concat(AddressFlags, IdentityFlags, TrustFlags)
)

// Context maps the names of flags to their values.
type Context map[string]string

// File is the content of contexts.json.
type File struct {
	Current  string             `json:"current,omitempty"`
	Contexts map[string]Context `json:"contexts"`
}

var validName = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// CheckName returns an error if a context cannot have the name. A valid name is a safe file name.
func CheckName(name string) error {
	if !validName().MatchString(name) || name == None {
		return fmt.Errorf("invalid context name %q: use up to 64 letters, digits, dots, hyphens and underscores, "+
			"starting with a letter or a digit; the name %s is reserved", name, None)
	}
	return nil
}

// Store is the directory that holds a user's contexts.
type Store string

// Path returns the path of contexts.json.
func (s Store) Path() string { return filepath.Join(string(s), "contexts.json") }

// PasswordPath returns the path of a context's saved password.
func (s Store) PasswordPath(name string) string { return filepath.Join(string(s), "passwords", name) }

// Load reads the contexts. A missing file has none. Load rejects a file that other users can change,
// because they could direct a saved password to their own server.
func (s Store) Load() (File, error) {
	f := File{Contexts: map[string]Context{}}
	text, err := plaintext.ReadFile(s.Path())
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return f, nil
	}
	if err == nil {
		err = checkPrivate(s.Path(), 0o022, "changed")
	}
	if err != nil {
		return f, err
	}
	text = plaintext.Decode(text)
	if len(bytes.TrimSpace(text)) == 0 {
		return f, nil
	}
	if err := json.Unmarshal(text, &f); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			err = fmt.Errorf("line %d: %w", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), err)
		}
		return f, fmt.Errorf("%s: %w", s.Path(), err)
	}
	if f.Contexts == nil {
		f.Contexts = map[string]Context{}
	}
	for name, c := range f.Contexts {
		if err := CheckName(name); err != nil {
			return f, fmt.Errorf("%s: %w", s.Path(), err)
		}
		for flag := range c {
			if !slices.Contains(Flags, flag) {
				return f, fmt.Errorf("%s: context %s has the unknown setting %q, want one of %v", s.Path(), name, flag, Flags)
			}
		}
	}
	return f, nil
}

// Update loads the contexts, calls change, and saves the result. It holds a lock meanwhile, so that
// concurrent commands do not lose each other's changes.
func (s Store) Update(change func(*File) error) error {
	if err := os.MkdirAll(string(s), 0o700); err != nil {
		return err
	}
	lock, err := s.lock()
	if err != nil {
		return fmt.Errorf("lock %s: %w", s, err)
	}
	defer func() { _ = lock.Close() }() // releases the lock
	f, err := s.Load()
	if err != nil {
		return err
	}
	if err := change(&f); err != nil {
		return err
	}
	text, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	if err := replace(s.Path(), append(text, '\n')); err != nil {
		return err
	}
	for _, name := range s.savedPasswords() {
		if !f.uses(s.PasswordPath(name)) {
			err = errors.Join(err, os.Remove(s.PasswordPath(name)))
		}
	}
	return err
}

func (s Store) savedPasswords() (names []string) {
	entries, _ := os.ReadDir(s.PasswordPath("")) // the directory exists only once a password was saved
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func (f File) uses(passwordPath string) bool {
	for _, c := range f.Contexts {
		if c["password-file"] == passwordPath {
			return true
		}
	}
	return false
}

// SavePassword stores a context's password, and returns the path of its file. Call it within
// Update, which deletes the saved passwords that no context refers to.
func (s Store) SavePassword(name, password string) (string, error) {
	path := s.PasswordPath(name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	return path, replace(path, []byte(password+"\n"))
}

// CheckPassword returns an error if other users can read a context's saved password.
func (s Store) CheckPassword(name string) error {
	if err := checkPrivate(s.PasswordPath(name), 0o077, "accessed"); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// replace writes a file with mode 0600 atomically.
func replace(path string, content []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new")
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
