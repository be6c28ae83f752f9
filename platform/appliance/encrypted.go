package appliance

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/move"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/tpm"
	"cairn/platform/appliance/vault"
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

// encryptionDeps is what encryption needs of the machine. The functions are the machine's methods.
type encryptionDeps struct {
	program  *Program
	log      *slog.Logger
	hardware *hardware
	system   *disk
	boot     *bootPartition
	versions *versions
	moves    *mover
	ending   *ending
	lights   lights

	settings       func() *settingsStore // nil until the data partition is mounted
	hostName       func() string
	mayMove        func() error
	expectProgress func(time.Duration)
	reportOnce     func(why string)
	startNetwork   func(cards settings.Network, leases, id string, changed, linkUp chan<- struct{})
}

func (m *machine) encryptionDeps() encryptionDeps {
	return encryptionDeps{
		program: &m.program, log: m.log, hardware: m.hardware, system: &m.disk, boot: m.boot, versions: m.versions,
		moves: &m.moves, ending: m.ending, lights: m.lights, settings: func() *settingsStore { return m.settingsStore },
		hostName: m.hostName, mayMove: m.mayMove, expectProgress: m.expectProgress, reportOnce: m.reportOnce,
		startNetwork: m.startNetwork,
	}
}

// encryption formats and unlocks the data partition. Once the node starts, only its keys change.
type encryption struct {
	encryptionDeps
	keys  unlockKeys
	disk  move.Disk    // has the data partition
	vault *vault.Vault // nil unless that partition is encrypted
	// state and hadPlainData are what the boot has found there.
	state        vault.State
	hadPlainData bool
	// device holds the data file system, which can grow to size.
	device string
	size   int64
	// waited means that this process has started the network of a locked machine.
	waited bool
	// note is the setup's credentials, saved by a format that was interrupted.
	note []byte
}

func (c *encryption) on() bool { return c.vault != nil }

func partitionOf(d move.Disk) string { return diskOf(d).device(d.Number) }

// withPartition calls f with a device file that is open for writing, and then syncs it.
func withPartition(device string, f func(*os.File) error) error {
	file, err := os.OpenFile(device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f(file), file.Sync(), file.Close())
}

// probe reads what the data partition of a disk holds.
func (c *encryption) probe(d move.Disk) error {
	c.disk, c.device, c.size = d, partitionOf(d), d.Partition().Size()
	f, err := os.OpenFile(c.device, os.O_RDWR, 0) // a vault keeps it open
	if err != nil {
		return err
	}
	if c.state, _, err = vault.Probe(f); c.state == vault.Unfinished {
		c.hadPlainData, err = vault.HadPlainData(f)
	}
	if err != nil || c.state != vault.Encrypted {
		return errors.Join(err, f.Close())
	}
	c.vault, err = vault.Open(f)
	return err
}

func (c *encryption) abandonFormat() error {
	c.log.Warn("encryption: the format was interrupted, so the data partition is empty")
	return withPartition(c.device, func(f *os.File) (err error) {
		c.note, err = vault.Abandon(f, ext4.Identity{UUID: c.disk.ID, HashSeed: randomGUID()})
		return err
	})
}

func (c *encryption) mapUnlocked() (err error) {
	c.moves.vault, c.size = c.vault, c.size-luks.DataOffset
	if mounted(dataDir) {
		c.device, err = dataMapping.device()
	} else {
		c.device, err = c.mapData(c.vault)
	}
	return err
}

func (c *encryption) mapData(v *vault.Vault) (string, error) {
	c.hardware.clone().want(strings.Fields(cipherModules[v.Cipher()])...)
	return dataMapping.open(v, partitionOf(c.disk), c.disk.Partition().Size())
}

// unlock obtains the volume key.
func (c *encryption) unlock() error {
	v := c.vault
	if key, err := os.ReadFile(volumeKeyFile); err == nil && v.Unlock(key) == nil {
		return nil
	}
	c.log.Info("encryption: the data partition is locked", "cipher", v.Cipher())
	by := "the recovery key in cairn.toml"
	if s, found := c.cardSettings(); !found || v.Recover(s.Encryption.Key()) != nil {
		var err error
		if by, err = c.awaitUnlock(); err != nil {
			return err
		}
	}
	c.log.Info("encryption: unlocked by " + by)
	return c.keepVolumeKey(v)
}

// keepVolumeKey makes the key available to the next process, and no longer from the TPM.
func (c *encryption) keepVolumeKey(v *vault.Vault) error {
	if v.Record().TPM != nil {
		if err := ownTPM.Bar(); err != nil {
			c.log.Warn("encryption: cannot extend PCR 15", "error", err)
		}
	}
	return os.WriteFile(volumeKeyFile, v.Key(), 0o600)
}

// switchTo follows a new card's adoption of a data disk. The recovery key has left the card by then, so
// it must open that disk now. The card's own keys would outlive a change of the recovery key.
func (c *encryption) switchTo(d move.Disk) error {
	if !c.on() {
		return nil
	}
	c.keys.mu.Lock()
	defer c.keys.mu.Unlock()
	opened := withPartition(partitionOf(d), func(f *os.File) error {
		v, err := vault.Open(f)
		if err == nil {
			err = v.Recover(c.settings().settings.Encryption.Key())
		}
		if err != nil {
			return err
		}
		return c.keepVolumeKey(v)
	})
	return errors.Join(opened, withPartition(partitionOf(c.disk), func(f *os.File) error { return vault.Destroy(f, 0) }))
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
func (c *encryption) cardSettings() (_ settings.Settings, found bool) {
	for _, b := range c.boot.all() {
		file, unreadable := plaintext.ReadFile(findFile(b.dir, settingsNames...))
		if unreadable != nil {
			continue
		}
		if s, err := c.program.Settings(file); err == nil && s.Encryption.Key() != "" { // openSettings reports errors
			return s, true
		}
	}
	return settings.Settings{}, false
}

// storeEarlyFiles saves what the process has learnt before the data partition was mounted.
func (c *encryption) storeEarlyFiles() error {
	if leases, err := os.ReadFile(lockedLeasesFile); err == nil && c.waited {
		_ = writeFiles(map[string][]byte{filepath.Join(dataDir, leasesFile): leases}) // or DHCP is asked again
	}
	if len(c.note) == 0 {
		return nil
	}
	return writeFiles(map[string][]byte{setupCredentials: c.note})
}
