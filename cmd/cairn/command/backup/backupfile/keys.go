// Package backupfile stores a backup in a file, and reads it again. It encrypts the file with
// package envelope, and verifies a full backup with broker.VerifyBackup.
//
// Save runs one goroutine that reads ahead, and one that writes the file. The package must not
// talk to a node or to the terminal.
package backupfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"filippo.io/age"

	"cairn/engine/storage/backup/envelope"
	"cairn/engine/storage/backup/series"
	"cairn/platform/plaintext"
)

// WithRecipients returns an Encryption for age public keys, given directly or in files.
func WithRecipients(keys, files []string) (envelope.Encryption, error) {
	var e envelope.Encryption
	add := func(source, text string) error {
		// The errors do not quote the text, which may be a private key.
		if strings.Contains(text, "AGE-SECRET-KEY-") {
			return fmt.Errorf("%s holds a private key: give the public key, which starts with age1", source)
		}
		list, err := age.ParseRecipients(strings.NewReader(text))
		if err != nil {
			return fmt.Errorf("%s is not a valid age public key, or a list with one such key per line; a public key starts with age1", source)
		}
		e.Recipients = append(e.Recipients, list...)
		return nil
	}
	for _, key := range keys {
		if err := add("the recipient", strings.TrimSpace(key)); err != nil {
			return e, err
		}
	}
	for _, name := range files {
		lines, err := readLines(name)
		if err == nil {
			err = add(name, strings.Join(lines, "\n"))
		}
		if err != nil {
			return e, err
		}
	}
	if e.Encrypts() {
		e.Recipients[0] = marked{e.Recipients[0]}
	}
	return e, nil
}

// Keys holds the secrets that may decrypt a backup. The zero value can read only an unencrypted one.
type Keys struct {
	envelope.Keys
	// Signing has the signing keys in the identity files.
	Signing []string
}

// AddPassphrase adds a passphrase.
func (k *Keys) AddPassphrase(passphrase string) error {
	return k.Keys.AddPassphrase(passphrase, envelope.ScryptBytesMax)
}

// AddFile adds the private keys in an age identity file.
func (k *Keys) AddFile(name string) error {
	lines, err := readLines(name)
	if err != nil {
		return err
	}
	text := strings.Join(lines, "\n")
	if err := k.AddIdentities(text); err != nil {
		return fmt.Errorf("%s %w", name, err)
	}
	_, signing := series.CutSigningKeys(text)
	k.Signing = append(k.Signing, signing...)
	return nil
}

// ReadPassphrase returns the first line of a file, without surrounding white space.
func ReadPassphrase(name string) (string, error) {
	lines, err := readLines(name)
	if err != nil {
		return "", err
	}
	if !utf8.ValidString(lines[0]) { // such a passphrase could not be typed at the prompt
		return "", fmt.Errorf("%s is not UTF-8 or UTF-16 text: save the file as UTF-8", name)
	}
	return lines[0], nil
}

// readLines returns the lines of a text file, each without surrounding white space. There is always at
// least one line.
func readLines(name string) ([]string, error) {
	b, err := plaintext.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text := plaintext.Decode(b)
	if err := plaintext.CheckNUL(text); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return lines, nil
}

// GenerateKey writes a new private key to a file that must not exist, in the format of age-keygen, and
// returns the public key. Unless signingName is empty, it writes a new signing key to that file, and to
// a comment in the first one. A restore with that comment refuses unsigned runs, so a caller that
// knows only of the public key must not get one.
func GenerateKey(name, signingName string) (public string, err error) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return "", err
	}
	public = identity.Recipient().String()
	text := "# public key: " + public + "\n" + identity.String() + "\n"
	if signingName == "" {
		return public, createSecret(name, text)
	}
	signing := series.NewSigningKey() + "\n"
	if err := createSecret(name, "# signing key (keep this line): "+signing+text); err != nil {
		return "", err
	}
	if err := createSecret(signingName, signing); err != nil {
		return "", errors.Join(err, os.Remove(name))
	}
	return public, nil
}

// createSecret writes a new file that only its owner can read.
func createSecret(name, text string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, text)
	if err = errors.Join(err, f.Sync(), f.Close(), syncDirOf(name)); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}
