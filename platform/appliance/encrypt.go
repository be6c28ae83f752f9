package appliance

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/move"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/setup"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/vault"
	"cairn/platform/vfs"
)

// A data partition is encrypted by formatting it, in one of two cases:
//
//   - The machine has no data, and the cairn.toml on its card has a recovery key.
//   - The previous process has left an order: after a claim, a conversion, or a reset that keeps the
//     settings. The order is only in memory, so its secrets reach no plain disk, and no boot repeats it.

const (
	// orderFile has the first files of the new file system, by path. /run would be too small for a setup.
	orderFile        = "/tmp/cairn-encrypt.json"
	keptSettings     = dataDir + "/" + settingsName
	setupCredentials = dataDir + "/setup/" + setup.CredentialsName
	// predecessorFile has the ID of the node that a conversion has erased, until that node is removed.
	predecessorFile = dataDir + "/predecessor"
)

var errSettingsOnTrial = errors.New("the settings are on trial: confirm them first")

func orderEncryption(files map[string][]byte) error {
	text, err := json.Marshal(files)
	if err != nil {
		return err
	}
	return vfs.WriteFile(vfs.OS(), orderFile, text)
}

// convert implements status.Encryption.Convert.
func (c *encryption) convert(q status.Conversion) (commit func() error, _ error) {
	if c.settings().left() > 0 {
		return nil, errSettingsOnTrial
	}
	file, err := c.settings().file()
	_, badKey := settings.ParseRecoveryKey(q.RecoveryKey)
	if err = cmp.Or(err, badKey, c.mayEncrypt()); err != nil {
		return nil, err
	}
	if q.TPM {
		if err := probeTPM(); err != nil {
			return nil, err
		}
	}
	own, err := c.program.WithoutMembership(file)
	if err != nil {
		return nil, err
	}
	file = []byte(claim.JoinSettings(q.Secret, q.Join) + own + settings.Encryption{RecoveryKey: q.RecoveryKey, TPM: q.TPM}.Table())
	if _, err := c.program.Settings(file); err != nil {
		return nil, err
	}
	c.ending.whenSafe(restartNode)
	return func() error {
		if err := c.mayEncrypt(); err != nil {
			return err
		}
		return orderEncryption(map[string][]byte{keptSettings: file, predecessorFile: fmt.Append(nil, q.Node), overwriteFile: nil})
	}, nil
}

func (c *encryption) mayEncrypt() error {
	if c.moves.order() != nil {
		return errMoving
	}
	return c.mayMove() // the other version may not support encryption either
}

func predecessor() int32 {
	text, _ := os.ReadFile(predecessorFile) // it rarely exists
	node, _ := strconv.ParseInt(string(text), 10, 32)
	return int32(node)
}

// resetEncrypted erases the data by changing the volume key, and keeps the settings off the card.
func (c *encryption) resetEncrypted(file []byte) error {
	if c.moves.order() != nil {
		return errMoving
	}
	err := orderEncryption(map[string][]byte{keptSettings: file})
	if err == nil {
		c.ending.whenSafe(restartNode)
	}
	return err
}

// encryptAsWanted follows the order, or else the cairn.toml on the card.
func (c *encryption) encryptAsWanted() (err error) {
	var s settings.Settings
	files := map[string][]byte{}
	if absent(orderFile) {
		s, _ = c.cardSettings() // vault.Format refuses settings without a key
		if !absent(keptSettings) || !absent(filepath.Join(dataDir, siteFileDir)) {
			files[overwriteFile] = nil
		}
		err = c.mayMove()
	} else {
		order, unreadable := os.ReadFile(orderFile)
		if err = errors.Join(unreadable, os.Remove(orderFile), json.Unmarshal(order, &files)); err == nil {
			s, err = c.program.Settings(files[keptSettings])
		}
	}
	if err != nil {
		return err
	}
	return c.encrypt(s, files)
}

// absent reports whether a file certainly does not exist.
func absent(name string) bool {
	_, err := os.Lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}

func (c *encryption) encrypt(s settings.Settings, files map[string][]byte) error {
	files[discardFile] = nil
	_, plain := files[overwriteFile]
	for _, name := range []string{movesFile, filepath.Join(dataDir, leasesFile)} {
		if content, err := os.ReadFile(name); err == nil {
			files[name] = content
		}
	}
	_ = c.moves.load() // for the machine's ID; loadMoves reports an error
	if err := errors.Join(unmount(dataDir), dataMapping.close()); err != nil {
		return fmt.Errorf("release the data partition to encrypt it: %w", err)
	}
	// The partition keeps its ID, by which other disks point to it. The first boot has just changed that.
	d, err := move.Named(c.moves.Disks(), c.disk.Name)
	if err != nil {
		return err
	}
	cpuinfo, _ := os.ReadFile("/proc/cpuinfo") // either cipher works everywhere
	cipher := chooseCipher(string(cpuinfo))
	c.log.Warn("encryption: formatting the data partition", "cipher", cipher)
	return withPartition(partitionOf(c.disk), func(f *os.File) error {
		v, err := vault.Format(f, vault.Formatting{
			ID: d.ID, Cipher: cipher, RecoveryKey: s.Encryption.Key(), Note: files[setupCredentials], HadPlainData: plain,
			Fill: func(v *vault.Vault) error {
				if plain { // eraseRemains overwrites the rest
					if err := c.overwrite(f, luks.DataOffset, remainsAt); err != nil {
						return err
					}
				}
				return c.fill(v, s, files)
			},
		})
		if err != nil {
			return err
		}
		c.log.Info("encryption: the data partition is formatted")
		return c.keepVolumeKey(v)
	})
}

// fill creates and mounts the file system, and stores what the next boot needs to unlock it.
func (c *encryption) fill(v *vault.Vault, s settings.Settings, files map[string][]byte) error {
	device, err := c.mapData(v)
	if err == nil {
		err = makeFileSystem(device)
	}
	if err == nil {
		err = mountData(device)
	}
	if err == nil {
		err = writeFiles(files)
	}
	if err != nil {
		return err
	}
	if s.Encryption.TPM {
		_ = v.SetTPM(ownTPM.Seal) // tendKeys retries, and reports a failure
	}
	return v.SetNetwork(c.lockedNetwork(s))
}

func makeFileSystem(device string) error {
	return withPartition(device, func(f *os.File) error {
		return errors.Join(ext4.Write(f), ext4.SetIdentity(f, ext4.Identity{UUID: randomGUID(), HashSeed: randomGUID()}))
	})
}

// writeFiles durably writes files in dataDir or one level below it.
func writeFiles(files map[string][]byte) error {
	for name, content := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), vfs.WriteFile(vfs.OS(), name, content)); err != nil {
			return err
		}
	}
	return vfs.OS().SyncDir(dataDir)
}

func probeTPM() error {
	_, err := ownTPM.Seal([]byte("test"), nil)
	return err
}
