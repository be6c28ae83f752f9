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
	"cairn/platform/appliance/internal/luks"
	"cairn/platform/appliance/internal/move"
	"cairn/platform/appliance/internal/setup"
	"cairn/platform/appliance/internal/vault"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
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

func orderEncryption(files map[string][]byte) error {
	text, err := json.Marshal(files)
	if err != nil {
		return err
	}
	return vfs.WriteFile(vfs.OS(), orderFile, text)
}

// convert implements status.Encryption.Convert.
func (m *machine) convert(c status.Conversion) (commit func() error, _ error) {
	if m.settingsStore.left() > 0 {
		return nil, errors.New("the settings are on trial: confirm them first")
	}
	file, err := m.settingsStore.file()
	_, badKey := settings.ParseRecoveryKey(c.RecoveryKey)
	if err = cmp.Or(err, badKey, m.mayEncrypt()); err != nil {
		return nil, err
	}
	if c.TPM {
		if _, err := ownTPM.Seal([]byte("test"), nil); err != nil {
			return nil, err
		}
	}
	own, err := m.program.WithoutMembership(file)
	if err != nil {
		return nil, err
	}
	file = []byte(claim.JoinSettings(c.Secret, c.Join) + own + settings.Encryption{RecoveryKey: c.RecoveryKey, TPM: c.TPM}.Table())
	if _, err := m.program.Settings(file); err != nil {
		return nil, err
	}
	m.ending.whenSafe(restartNode)
	return func() error {
		if err := m.mayEncrypt(); err != nil {
			return err
		}
		return orderEncryption(map[string][]byte{keptSettings: file, predecessorFile: fmt.Append(nil, c.Node), overwriteFile: nil})
	}, nil
}

func (m *machine) mayEncrypt() error {
	if m.moves.order() != nil {
		return errMoving
	}
	return m.mayMove() // the other version may not support encryption either
}

func predecessor() int32 {
	text, _ := os.ReadFile(predecessorFile) // it rarely exists
	node, _ := strconv.ParseInt(string(text), 10, 32)
	return int32(node)
}

// resetEncrypted erases the data by changing the volume key, and keeps the settings off the card.
func (m *machine) resetEncrypted() error {
	if m.moves.order() != nil {
		return errMoving
	}
	file, err := os.ReadFile(keptSettings)
	if err == nil {
		err = orderEncryption(map[string][]byte{keptSettings: file})
	}
	if err == nil {
		m.ending.whenSafe(restartNode)
	}
	return err
}

// encryptIfWanted does not return after a format.
func (m *machine) encryptIfWanted() error {
	var s settings.Settings
	files := map[string][]byte{}
	order, err := os.ReadFile(orderFile)
	switch {
	case err == nil:
		if err = errors.Join(os.Remove(orderFile), json.Unmarshal(order, &files)); err == nil {
			s, err = m.program.Settings(files[keptSettings])
		}
	case m.crypt.on() || !absent(nodeDir):
		return nil
	default:
		var found bool
		if s, found = m.cardSettings(); !found {
			return nil
		}
		if !absent(keptSettings) || !absent(filepath.Join(dataDir, siteFileDir)) {
			files[overwriteFile] = nil
		}
		err = m.mayMove()
	}
	if err == nil {
		err = m.encrypt(s, files)
	}
	if err == nil {
		m.restartProcess()
	}
	return err
}

// absent reports whether a file certainly does not exist.
func absent(name string) bool {
	_, err := os.Lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}

func (m *machine) encrypt(s settings.Settings, files map[string][]byte) error {
	files[discardFile] = nil
	for _, name := range []string{movesFile, filepath.Join(dataDir, leasesFile)} {
		if content, err := os.ReadFile(name); err == nil {
			files[name] = content
		}
	}
	_ = m.moves.load() // for the machine's ID; finishMoves reports an error
	if err := errors.Join(unmount(dataDir), dataMapping.close()); err != nil {
		return fmt.Errorf("release the data partition to encrypt it: %w", err)
	}
	// The partition keeps its ID, by which other disks point to it. The first boot has just changed that.
	d, err := move.Named(m.moves.Disks(), m.crypt.disk.Name)
	if err != nil {
		return err
	}
	cpuinfo, _ := os.ReadFile("/proc/cpuinfo") // either cipher works everywhere
	cipher := chooseCipher(string(cpuinfo))
	m.log.Warn("encryption: formatting the data partition", "cipher", cipher)
	return withPartition(partitionOf(m.crypt.disk), func(f *os.File) error {
		v, err := vault.Format(f, vault.Formatting{
			ID: d.ID, Cipher: cipher, RecoveryKey: s.Encryption.Key(), Note: files[setupCredentials],
			Fill: func(v *vault.Vault) error {
				if _, wanted := files[overwriteFile]; wanted { // eraseRemains overwrites the rest
					if err := m.overwrite(f, luks.DataOffset, remainsAt); err != nil {
						return err
					}
				}
				return m.fill(v, s, files)
			},
		})
		if err != nil {
			return err
		}
		m.log.Info("encryption: the data partition is formatted")
		return m.keepVolumeKey(v)
	})
}

// fill creates and mounts the file system, and stores what the next boot needs to unlock it.
func (m *machine) fill(v *vault.Vault, s settings.Settings, files map[string][]byte) error {
	device, err := m.mapData(v)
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
	return v.SetNetwork(m.lockedNetwork(s))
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
