// Package secureboot predicts whether the firmware will boot an EFI executable under Secure Boot.
//
// A machine checks each update before it makes the update bootable. If the firmware refuses a file,
// systemd-boot returns to the firmware, which usually waits at its menu until someone cycles the
// power. The check guards against the owner's mistakes. It is not a security boundary: the update's
// own signature has been verified before, and the firmware has the last word.
//
// The rules are those of the UEFI specification, "Secure Boot and Driver Signing", for SHA-256 and
// RSA. The package starts no goroutine, and must not change any firmware variable.
package secureboot

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
)

// File names of the firmware's variables in efivarfs.
const (
	enforcedVariable  = "SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
	allowedVariable   = "db-d719b2cb-3d3a-4596-a3bc-dad00e67656f"
	forbiddenVariable = "dbx-d719b2cb-3d3a-4596-a3bc-dad00e67656f"
)

// ErrRefused means that the firmware would not boot a file.
var ErrRefused = errors.New("this machine enforces Secure Boot, and its firmware would refuse the update")

// variable returns the value of a firmware variable, which follows four bytes of attributes.
func variable(variables fs.FS, name string) ([]byte, error) {
	b, err := fs.ReadFile(variables, name)
	return b[min(len(b), 4):], err
}

// Enforced reports whether the firmware enforces Secure Boot. Its argument is the efivarfs mount.
func Enforced(variables fs.FS) bool {
	b, err := variable(variables, enforcedVariable)
	return err == nil && len(b) > 0 && b[0] == 1
}

// CheckFile returns ErrRefused if the firmware would refuse to boot the named file. It accepts any
// file while Secure Boot is not enforced.
func CheckFile(variables fs.FS, name string) error {
	if !Enforced(variables) {
		return nil
	}
	allowed, err := readDatabase(variables, allowedVariable)
	if err != nil {
		return err
	}
	forbidden, err := readDatabase(variables, forbiddenVariable)
	if err != nil {
		return err
	}
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // opened read-only
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	e, err := readExecutable(f, size)
	if err == nil {
		err = check(e, allowed, forbidden)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return nil
}

func check(e executable, allowed, forbidden database) error {
	if slices.Contains(forbidden.hashes, e.hash) {
		return errors.New("the firmware's revocation list (dbx) has the update's hash")
	}
	trusted := slices.Contains(allowed.hashes, e.hash)
	why := errors.New("the update is not signed for Secure Boot; sign the image with `cairn-image sign` before `cairn-image bundle`")
	for _, blob := range e.signatures {
		chain, err := signers(blob, e.hash)
		if err != nil {
			why = err
			continue
		}
		if slices.ContainsFunc(chain, forbidden.covers) {
			return fmt.Errorf("the firmware's revocation list (dbx) has the certificate %s", describe(chain[0]))
		}
		trusted = trusted || slices.ContainsFunc(chain, allowed.covers)
		why = fmt.Errorf("the update is signed by %s, which is not enrolled in the firmware (db); sign it with an enrolled key", describe(chain[0]))
	}
	if trusted {
		return nil
	}
	return why
}

func describe(c *x509.Certificate) string { return fmt.Sprintf("%q", c.Subject.String()) }
