package fleetdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"cairn/engine/api/fleet/order"
)

const (
	keyFile         = "order.key"
	spareFile       = "spare.key"
	publicFile      = "keys.pub"
	endorsementFile = "order.sig"
	renewedFile     = "_renewed"
	// onlySpare is the content of renewedFile in a directory that has begun with nothing but the spare.
	onlySpare = "only the spare"
)

// HasKeys reports whether Init has completed.
func (d Dir) HasKeys() bool {
	_, err := os.Stat(d.path(publicFile))
	return err == nil
}

// Init creates the directory, the order key and its spare. It replaces no key.
func (d Dir) Init() error {
	for _, name := range []string{publicFile, keyFile, spareFile} {
		if _, err := os.Lstat(d.path(name)); err == nil {
			return fmt.Errorf("%s already exists; --renew replaces the order key by its spare", d.path(name))
		}
	}
	secret, public, err := order.NewKey()
	if err = errors.Join(err, os.MkdirAll(string(d), 0o700)); err != nil {
		return err
	}
	return d.writeKeys(secret, public)
}

// Renew makes the spare the order key, and creates another spare. Sites accept the new order key at
// once, because they already trust it. force skips the check of that. The directory needs no other file.
func (d Dir) Renew(force bool) error {
	if err := d.beginWithSpare(); err != nil {
		return err
	}
	keys, err := d.Keys()
	if err != nil {
		return err
	}
	spare, secret, err := d.signer(spareFile)
	if err != nil {
		return fmt.Errorf("put the spare key back first: %w", err)
	}
	if !spare.In(keys) { // an interrupted call has already moved it
		spare, secret, err = d.signer(keyFile)
	}
	if err != nil || !spare.In(keys[len(keys)-1:]) {
		return fmt.Errorf("%s is not the last key in %s", d.path(spareFile), d.path(publicFile))
	}
	renewed, _ := d.text(renewedFile) // usually there is none
	sites, err := d.Sites()
	sites = slices.DeleteFunc(sites, func(name string) bool {
		s, _ := d.Site(name) // an unreadable one counts as not confirmed
		return spare.In(s.Keys)
	})
	switch {
	case err != nil:
		return err
	case renewed == onlySpare && len(keys) > 1 && !force:
		return errors.New("the keys are already renewed, and no site trusts the new spare yet: run `cairn fleet rotate --all`")
	case len(sites) > 0 && !force:
		return fmt.Errorf("site %s has not confirmed the spare key, and might accept no further order: run `cairn fleet rotate --all` first, or add --force", sites[0])
	}
	if err := d.write(renewedFile, renewed); err != nil {
		return err
	}
	return d.writeKeys(secret, keys[len(keys)-1])
}

// beginWithSpare completes a directory that has only the spare.
func (d Dir) beginWithSpare() error {
	if d.HasKeys() {
		return nil
	}
	spare, _, err := d.signer(spareFile)
	if err != nil {
		return fmt.Errorf("put the spare key into the directory first: %w", err)
	}
	if err := d.write(renewedFile, onlySpare); err != nil {
		return err
	}
	return d.write(publicFile, spare.Public())
}

// endorsement returns the spare's for the order key, or "". It stores that while the spare is there.
func (d Dir) endorsement(public string) (string, error) {
	stored, _ := d.text(endorsementFile) // earlier releases have not written it
	if spare, _, err := d.signer(spareFile); err == nil && spare.Public() != public && spare.Endorse(public) != stored {
		return spare.Endorse(public), d.write(endorsementFile, spare.Endorse(public))
	}
	return stored, nil
}

func (d Dir) writeKeys(secret, public string) error {
	spare, sparePublic, err := order.NewKey()
	for _, f := range [][2]string{{keyFile, secret}, {spareFile, spare}, {publicFile, public + "\n" + sparePublic}} {
		if err == nil {
			err = d.write(f[0], f[1])
		}
	}
	if err == nil {
		_, err = d.endorsement(public)
	}
	return err
}

// Keys returns the public keys. There is at least one, and the spare is the last.
func (d Dir) Keys() ([]string, error) {
	text, err := d.text(publicFile)
	keys := strings.Fields(text)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Stat(d.path(spareFile)); err == nil {
			return nil, fmt.Errorf("the directory %s has only the spare key: run `cairn fleet init --renew`", string(d))
		}
		return nil, fmt.Errorf("the directory %s has no order keys: run `cairn fleet init`, or name its directory with --dir", string(d))
	case err == nil && (len(keys) == 0 || slices.ContainsFunc(keys, func(key string) bool { return order.CheckKey(key) != nil })):
		return nil, fmt.Errorf("%s does not have the public keys of `cairn fleet init`", d.path(publicFile))
	}
	return keys, err
}

// Signer returns the order key.
func (d Dir) Signer() (*order.Signer, error) {
	keys, err := d.Keys()
	if err != nil {
		return nil, err
	}
	s, _, err := d.signer(keyFile)
	if err == nil && !s.In(keys) {
		err = fmt.Errorf("%s is not among the keys in %s", d.path(keyFile), d.path(publicFile))
	}
	return s, err
}

func (d Dir) signer(name string) (_ *order.Signer, secret string, err error) {
	if secret, err = d.text(name); err != nil {
		return nil, "", err
	}
	s, err := order.NewSigner(secret)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", d.path(name), err)
	}
	return s, secret, nil
}
