package appliance

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/settings"
)

// This file has what encryption makes a machine refuse or withhold.

var (
	errKeepEncryption = errors.New("this machine is encrypted, so its settings must have recovery-key in [encryption]; " +
		"only a factory reset turns encryption off")
	errHasPlainData = errors.New("[encryption] cannot be added to a machine that has data: " +
		"convert it with `cairn machine encrypt`, or erase it with a factory reset")
	errPlanted = errors.New("this machine is encrypted, and accepts files on its card only with a cairn.toml that has its recovery key")
)

// admitSettings refuses settings that contradict the partition. Anyone who holds the card can write to
// it, so a file there must prove that it is the owner's.
func (c *encryption) admitSettings(s settings.Settings, onCard bool) error {
	switch key := s.Encryption.Key(); {
	case !c.on() && key != "":
		return errHasPlainData
	case c.on() && onCard && c.vault.Recover(key) != nil:
		return errPlanted
	case c.on() && key == "":
		return errKeepEncryption
	}
	return nil
}

// admitUpdate refuses a version that could not open the data. It returns a reader of the whole file,
// whose signature the caller must verify.
func (c *encryption) admitUpdate(file io.Reader) (io.Reader, error) {
	if !c.on() {
		return file, nil
	}
	var head bytes.Buffer
	manifest, err := bundle.Describe(io.TeeReader(file, &head))
	if err == nil && !manifest.Encryption {
		err = fmt.Errorf("this machine is encrypted, and version %.64q cannot open an encrypted data partition", manifest.Version)
	}
	return io.MultiReader(&head, file), err
}

// briefReport replaces the failure report of an unlocked machine, whose log names topics and users.
func briefReport(why string) []byte {
	what, _, _ := strings.Cut(why, ":")
	return []byte(what + "\n\nThis machine is encrypted, so the details are only on its screen and in `cairn machine log`.\n")
}
