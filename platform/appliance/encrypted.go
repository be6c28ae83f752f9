package appliance

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/internal/luks"
	"cairn/platform/appliance/internal/move"
	"cairn/platform/appliance/internal/tpm"
	"cairn/platform/appliance/internal/vault"
	"cairn/platform/appliance/settings"
	"cairn/platform/plaintext"
)

// volumeKeyFile passes the volume key to the next process of this boot. It is only in memory.
const volumeKeyFile = "/run/cairn-volume-key"

var ownTPM = tpm.Chip(func() (io.ReadWriteCloser, error) {
	f, err := os.OpenFile("/dev/tpmrm0", os.O_RDWR, 0)
	if err == nil {
		f.Fd() // sets blocking mode; otherwise a read returns nothing until the command has finished
	}
	return f, err
})

// encryption is the state of the data partition's encryption. It is constant once the node starts.
type encryption struct {
	disk  move.Disk    // has the data partition
	vault *vault.Vault // nil unless that partition is encrypted
	// waited means that this process has started the network of a locked machine.
	waited bool
	// note is the setup's credentials, saved by a format that was interrupted.
	note []byte
}

func (e *encryption) on() bool { return e.vault != nil }

func partitionOf(d move.Disk) string { return diskOf(d).device(d.Number) }

// withPartition calls f with a device file that is open for writing, and then syncs it.
func withPartition(device string, f func(*os.File) error) error {
	file, err := os.OpenFile(device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f(file), file.Sync(), file.Close())
}

// decrypt returns the device that holds a disk's data file system, and its size. It blocks while the
// machine is locked.
func (m *machine) decrypt(d move.Disk) (device string, size int64, _ error) {
	m.crypt.disk = d
	device, size = partitionOf(d), d.Partition().Size()
	f, err := os.OpenFile(device, os.O_RDWR, 0) // a vault keeps it open
	if err != nil {
		return "", 0, err
	}
	state, _, err := vault.Probe(f)
	if state == vault.Unfinished {
		m.log.Warn("encryption: the format was interrupted, so the data partition is empty")
		m.crypt.note, err = vault.Abandon(f, ext4.Identity{UUID: d.ID, HashSeed: randomGUID()})
	}
	if err != nil || state != vault.Encrypted {
		return device, size, errors.Join(err, f.Close())
	}
	if m.crypt.vault, err = vault.Open(f); err == nil {
		err = m.unlock()
	}
	if err != nil {
		return "", 0, err
	}
	m.moves.vault = m.crypt.vault
	if mounted(dataDir) {
		device, err = dataMapping.device()
	} else {
		device, err = m.mapData(m.crypt.vault)
	}
	return device, size - luks.DataOffset, err
}

func (m *machine) mapData(v *vault.Vault) (string, error) {
	m.hardware.clone().want(strings.Fields(cipherModules[v.Cipher()])...)
	return dataMapping.open(v, partitionOf(m.crypt.disk), m.crypt.disk.Partition().Size())
}

// unlock obtains the volume key.
func (m *machine) unlock() error {
	v := m.crypt.vault
	if key, err := os.ReadFile(volumeKeyFile); err == nil && v.Unlock(key) == nil {
		return nil
	}
	m.log.Info("encryption: the data partition is locked", "cipher", v.Cipher())
	by := "the recovery key in cairn.toml"
	if s, found := m.cardSettings(); !found || v.Recover(s.Encryption.Key()) != nil {
		var err error
		if by, err = m.awaitUnlock(); err != nil {
			return err
		}
	}
	m.log.Info("encryption: unlocked by " + by)
	return m.keepVolumeKey(v)
}

// keepVolumeKey makes the key available to the next process, and no longer from the TPM.
func (m *machine) keepVolumeKey(v *vault.Vault) error {
	if v.Record().TPM != nil {
		if err := ownTPM.Bar(); err != nil {
			m.log.Warn("encryption: cannot extend PCR 15", "error", err)
		}
	}
	return os.WriteFile(volumeKeyFile, v.Key(), 0o600)
}

func unsealWithTPM(v *vault.Vault) error {
	key, err := ownTPM.Unseal(v.Record().TPM)
	if err == nil {
		err = v.Unlock(key)
	}
	if err != nil {
		return fmt.Errorf("the TPM does not release the key: %w", err)
	}
	return nil
}

// cardSettings returns the settings in a valid cairn.toml on the card, if that has a recovery key.
func (m *machine) cardSettings() (_ settings.Settings, found bool) {
	for _, b := range m.boot.all() {
		file, unreadable := plaintext.ReadFile(findFile(b.dir, settingsNames...))
		if unreadable != nil {
			continue
		}
		if s, err := m.program.Settings(file); err == nil && s.Encryption.Key() != "" { // openSettings reports errors
			return s, true
		}
	}
	return settings.Settings{}, false
}

// settleEncryption runs once the data partition is mounted, and before anything has a file open on it.
// It does not return after a format, or after a wait for the key.
func (m *machine) settleEncryption() error {
	if m.crypt.waited {
		if leases, err := os.ReadFile(lockedLeasesFile); err == nil {
			_ = writeFiles(map[string][]byte{filepath.Join(dataDir, leasesFile): leases}) // or DHCP is asked again
		}
		m.restartProcess()
	}
	if len(m.crypt.note) > 0 {
		if err := writeFiles(map[string][]byte{setupCredentials: m.crypt.note}); err != nil {
			return err
		}
	}
	if err := m.encryptIfWanted(); err != nil || !m.crypt.on() {
		return err
	}
	return m.eraseRemains()
}
