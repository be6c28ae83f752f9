package appliance

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/slot"
	"cairn/platform/appliance/status"
	"cairn/platform/vfs"
)

// reset schedules a factory reset for the next boot. Settings that are kept go to the boot partition,
// from which that boot imports them again.
func (m *machine) reset(q status.Erasing) error {
	if m.versions.owner == nil {
		return errNoUpdates
	}
	// A node that does not run may have had a policy.
	node := status.Membership{Secured: !absent(filepath.Join(nodeDir, "security.json"))}
	if describe := m.membership.Load(); describe != nil && *describe != nil {
		node = (*describe)()
	}
	if node.Needed != nil && !q.Force {
		return fmt.Errorf("%w. A forced reset (--force) skips this check", node.Needed)
	}
	if q.KeepSettings {
		file, err := m.settingsAfterReset(node)
		if err == nil && m.crypt.on() {
			return m.crypt.resetEncrypted(file)
		}
		if err == nil && len(file) > 0 {
			err = m.boot.change(func() error { return vfs.WriteFile(vfs.OS(), filepath.Join(bootDir, settingsName), file) })
		}
		if err != nil {
			return err
		}
	}
	err := m.versions.note(func(meta *slot.Meta) { meta.Reset = true })
	if err == nil {
		m.ending.whenSafe(reboot)
	}
	return err
}

// settingsAfterReset returns settings with which the owner, and only the owner, can use the machine
// even if no other node has the users and the security policy.
func (m *machine) settingsAfterReset(node status.Membership) ([]byte, error) {
	if m.crypt.on() && m.settingsStore.left() > 0 {
		return nil, errSettingsOnTrial
	}
	file, err := m.settingsStore.file()
	if err != nil || m.program.AfterReset == nil {
		return file, err
	}
	s, err := m.program.Settings(file)
	if err != nil {
		return nil, err
	}
	if rewrite, err := rewritesSettings(s, node, m.versions.waits.Load() != nil); !rewrite {
		return file, err
	}
	text, err := m.program.AfterReset(file, settings.Reset{Secret: cmp.Or(node.Secret, s.Secret), Alone: node.Members == 1, Secure: node.Secured || s.Admin.Secure})
	if err == nil {
		_, err = m.program.Settings([]byte(text))
	}
	return []byte(text), err
}

// rewritesSettings reports whether a reset must change the kept settings to offer the setup again.
// It fails if the last machine of a secured cluster cannot, because it would serve without its policy.
func rewritesSettings(s settings.Settings, node status.Membership, onTrial bool) (bool, error) {
	losesPolicy := node.Secured && node.Members <= 1
	keepsAdmin := s.Admin.Name != "" && (s.Admin.Secure || !node.Secured)
	switch {
	case !losesPolicy && (keepsAdmin || s.Secret == "" || onTrial):
		return false, nil
	case s.Secret == "":
		return false, errors.New("these settings have no join secret, which the machine needs to keep its security policy: " +
			"add a secret, or reset the machine without its settings")
	case onTrial:
		return false, errors.New("this version is on trial, and the previous one may reject the kept settings: retry after the trial")
	}
	return true, nil
}

// resetRequested looks for an admin's request in the META partition, and for a file on the card.
func (m *machine) resetRequested() bool {
	meta, _ := m.versions.meta() // an unreadable partition requests nothing
	return meta.Reset || m.boot.holding(resetNames...) != nil
}

func (m *machine) eraseSystemDisk() error {
	number := m.disk.number(gpt.DataName) // the disks function skips disks without a data partition
	m.log.Warn("factory reset: erasing the data partition")
	device := m.disk.device(number)
	m.discard(device, 0, m.disk.table.Partitions[number-1].Size())
	return withPartition(device, func(f *os.File) error { return ext4.Write(f) })
}

func (m *machine) endReset() error {
	if err := m.boot.removeAll(reportName); err != nil {
		m.log.Warn("factory reset: cannot delete "+reportName, "error", err)
	}
	return errors.Join(m.boot.removeAll(resetNames...), m.versions.note(func(meta *slot.Meta) { meta.Reset = false }))
}

// resetNames are the accepted names of the file that requests a factory reset. Editors append .txt
// to names, and some operating systems hide that extension.
var resetNames = []string{"factory-reset", "factory-reset.txt"}

// discard tells a device to drop a range, because a new file system alone leaves the old secrets and
// records readable. Many USB devices cannot, so a failure does not stop the reset.
func (m *machine) discard(device string, offset, size int64) {
	err := discardRange(device, offset, size, func() { m.expectProgress(diskTimeout + stopMax) })
	if err != nil {
		m.log.Warn("factory reset: cannot discard the old data, so another computer can still read them",
			"device", device, "error", err)
	}
}

func discardRange(device string, offset, size int64, progress func()) error {
	f, err := os.OpenFile(device, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	for end := offset + size; offset < end && err == nil; offset += trimStep {
		extent := [2]int64{offset, min(trimStep, end-offset)}
		err = ioctl(f, unix.BLKDISCARD, unsafe.Pointer(&extent))
		progress()
	}
	return errors.Join(err, f.Close())
}
