package appliance

import (
	"errors"
	"fmt"

	"cairn/platform/appliance/boot"
	"cairn/platform/appliance/slot"
)

// booting is the real boot.Machine.
type booting struct {
	*machine
	clockGuessed bool
}

// Facts implements boot.Machine.
func (b booting) Facts(done boot.Steps) (f boot.Facts, err error) {
	c := &b.crypt
	f = boot.Facts{
		Mounted: mounted(dataDir), Ordered: !absent(orderFile), Retired: b.installedOn != "",
		Partition: c.state, HadPlainData: c.hadPlainData, Waited: c.waited,
		HasNode: !absent(nodeDir), Remains: !absent(discardFile), Reconfigured: b.reconfigured,
	}
	if done.Has(boot.RecoverUpdate) && !done.Has(boot.LocateData) {
		f.OtherSlot, f.Reset = b.versions.leaving, b.resetRequested()
	}
	if done.Has(boot.MountData) && !done.Has(boot.LoadSettings) {
		_, f.CardKey = c.cardSettings()
	}
	if done.Has(boot.LoadSettings) && !done.Has(boot.Connect) {
		f.Move, err = b.moveProgress()
	}
	return f, err
}

// Do implements boot.Machine.
func (b booting) Do(step boot.Step) error {
	c := &b.crypt
	err := [boot.RunNode]func() error{
		boot.RecoverUpdate: b.recoverUpdate, boot.ArrangeDisk: b.arrangeSystemDisk,
		boot.EraseDataDisk: b.eraseDataDisk, boot.EraseSystemDisk: b.eraseSystemDisk, boot.EndReset: b.endReset,
		boot.LocateData: b.locateData, boot.Retire: func() error { b.retire(); return nil },
		boot.OverwritePlain: c.overwritePlain, boot.AbandonFormat: c.abandonFormat,
		boot.Unlock: c.unlock, boot.MapData: c.mapUnlocked, boot.MountData: b.mountData,
		boot.Encrypt: c.encryptAsWanted, boot.EraseRemains: c.eraseRemains, boot.LoadSettings: b.loadSettings,
		boot.ConcludeMove: b.concludeMove, boot.FollowDisks: b.followSettingsFirst, boot.CompleteMove: b.completeMove,
		boot.Connect: b.startServices, boot.AwaitOwner: b.awaitOwner,
	}[step]()
	switch {
	case err == nil || step < boot.EraseDataDisk || step > boot.MountData:
		return err
	case step <= boot.EndReset:
		return fmt.Errorf("factory reset: %w", err)
	case step == boot.OverwritePlain || step == boot.AbandonFormat:
		return fmt.Errorf("continue the encryption of the data partition: %w", err)
	case c.on() && c.vault.Locked():
		return fmt.Errorf("%w. Nothing on the data partition was changed, and the recovery key opens it", err)
	}
	return fmt.Errorf("%w. Nothing on the data partition was changed; a factory reset erases it", err)
}

func (b booting) recoverUpdate() error {
	if b.versions = b.openVersions(); b.versions.lost {
		return errors.New("this version is on trial, but cannot find the boot partition or the A/B slot that it booted from")
	}
	if b.boot != nil && !b.versions.leaving {
		loader, booted := bootLoader("/sys", "/proc")
		b.versions.noteFallback(slot.Partition{Root: bootDir}, loader, booted)
	}
	b.crypt.encryptionDeps = b.encryptionDeps()
	return nil
}

func (b booting) mountData() error {
	if err := b.openData(b.crypt.device); err != nil {
		return err
	}
	b.setClock(b.clockGuessed) // check the clock again, now that the time saved on the data partition is readable
	return b.crypt.storeEarlyFiles()
}

func (b booting) loadSettings() error {
	b.data.warnOfErrors(b.log)
	dropStaleCopies(nodeDir, b.log)
	b.settingsStore = b.openSettings()
	b.takeSiteFile()
	b.loadMoves()
	return nil
}

func (b booting) startServices() error {
	b.recordCrashes()
	b.recordBoot()
	b.saveKernelOptions()
	b.growData(b.crypt.size)
	b.tune()
	b.connect()
	b.crypt.startKeys()
	if err := b.manage(); err != nil {
		return err
	}
	go b.watchMoves(b.settingsStore.settings.Disks)
	go b.supervise()
	b.expectProgress(0) // clear the watchdog deadline: the node may take arbitrarily long to open its data
	go b.watchData()
	go b.trimPeriodically()
	return nil
}
