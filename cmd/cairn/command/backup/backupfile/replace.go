package backupfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"filippo.io/age"

	"cairn/engine/broker"
	"cairn/engine/storage/backup/envelope"
)

// markStanza is a stanza of age's header that marks a backup for public keys, whose writer cannot
// decrypt it. Readers ignore it. age allows no further stanza beside a passphrase.
const markStanza = "cairn-backup"

// marked is a recipient that adds markStanza to its own stanzas.
type marked struct{ age.Recipient }

// WrapWithLabels implements age.RecipientWithLabels.
func (m marked) WrapWithLabels(fileKey []byte) (stanzas []*age.Stanza, labels []string, err error) {
	if labelled, ok := m.Recipient.(age.RecipientWithLabels); ok {
		stanzas, labels, err = labelled.WrapWithLabels(fileKey)
	} else {
		stanzas, err = m.Wrap(fileKey)
	}
	return append(stanzas, &age.Stanza{Type: markStanza}), labels, err
}

// markFinder is an identity that only looks for markStanza.
type markFinder struct{ found bool }

// Unwrap implements age.Identity.
func (f *markFinder) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	f.found = slices.ContainsFunc(stanzas, func(s *age.Stanza) bool { return s.Type == markStanza })
	return nil, age.ErrIncorrectIdentity
}

// CheckReplaceable fails unless a backup may take a file's name: the file is missing, is empty, or
// is a backup with the same scope. Any encrypted file without a label passes for a full backup.
func CheckReplaceable(name string, scope Scope) error {
	switch info, err := os.Stat(name); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is a directory, a pipe or a device: give the name of a file, or - for standard output", name)
	case info.Size() == 0:
		return nil
	}
	old, err := Open(name)
	if err != nil {
		return fmt.Errorf("check what the backup would replace: %w", err)
	}
	defer old.Close()
	if old.Scope != scope {
		return fmt.Errorf("%s is %s, so %s does not replace it: choose another name, or delete the file", name, old.Scope, scope)
	}
	return nil
}

// mayBeForeign reports whether a file is encrypted, and not provably a full backup.
func (k *Keys) mayBeForeign(name string) bool {
	old, err := Open(name)
	if err != nil {
		return false // CheckReplaceable has passed, so it is missing or empty
	}
	defer old.Close()
	return old.Kind != envelope.Unencrypted && !k.provesFull(old)
}

// provesFull reports whether an encrypted file has the mark, or the keys show it to be a full
// backup.
func (k *Keys) provesFull(in *Input) bool {
	if in.Kind == envelope.PublicKey {
		var mark markFinder
		_, _ = age.Decrypt(io.NewSectionReader(in.file, 0, in.size), &mark) // always fails
		return mark.found
	}
	content, err := in.Content(*k, func(int64, float64) {})
	if err != nil {
		return false
	}
	head := make([]byte, envelope.HeadBytes)
	_, err = io.ReadFull(content, head)
	return err == nil && broker.IsBackup(head)
}
