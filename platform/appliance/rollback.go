package appliance

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
)

// A version on trial must leave the data partition usable for the previous version, and must cope
// with what that version writes after a rollback. Program.OnTrial covers the node's data formats.
// This file covers the rest.

var errConfirmOnTrial = errors.New("settings cannot be confirmed while this version is on trial, because the previous version may reject them: " +
	"retry when `cairn machine status` no longer shows the trial, which takes about two minutes")

// confirmSettings makes the settings on trial permanent. Unconfirmed settings do not survive the
// reboot of a rollback.
func (m *machine) confirmSettings() error {
	if m.versions.waits.Load() != nil && m.settingsStore.left() > 0 {
		return errConfirmOnTrial
	}
	if err := m.settingsStore.confirm(); err != nil {
		return err
	}
	m.saveKernelOptions()
	if err := m.crypt.tendKeys(); err != nil {
		return fmt.Errorf("the settings are confirmed, but [encryption] is not applied yet: %w", err)
	}
	return nil
}

// dropStaleCopies removes each checksummed copy (engine/storage/smallfile) that is older than its
// file. The node always writes the copy last, so a release that knows no copies has changed such a
// file after a rollback. The node would mistake a change of a few bits, such as one digit of an
// address, for corruption and revert it.
func dropStaleCopies(dir string, log *slog.Logger) {
	const suffix = ".copy"
	for _, pattern := range []string{"*" + suffix, "ensemble/*" + suffix} {
		copies, _ := filepath.Glob(filepath.Join(dir, pattern)) // the pattern is valid
		for _, name := range copies {
			copied, copyErr := os.Stat(name)
			file, fileErr := os.Stat(strings.TrimSuffix(name, suffix))
			if copyErr != nil || fileErr != nil || !file.ModTime().After(copied.ModTime()) {
				continue
			}
			if err := os.Remove(name); err != nil {
				log.Warn("cannot remove an outdated checksummed copy", "error", err)
			}
		}
	}
}
