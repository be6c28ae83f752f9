package appliance

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"cairn/platform/appliance/move"
)

const (
	// lateDisk is how long the machine looks for a disk before it reports that the disk is missing.
	lateDisk = 30 * time.Second
	// drivePoll is the pause between two scans of all disks.
	drivePoll = 500 * time.Millisecond
)

// locateData finds the data partition, which may be on a data disk, and grows it to fill its disk.
func (m *machine) locateData() error {
	var l move.Location
	err := m.awaitDisk(func() (err error) {
		l, err = move.Resolve(&m.moves, m.disk.name)
		return err
	})
	if err == nil && l.Action == move.Retire {
		m.installedOn = cmp.Or(l.From.Forward.Disk, "another disk")
		return nil
	}
	if err := ownFirmware.handedOver(); err != nil {
		m.log.Warn("cannot remove a UEFI variable", "error", err)
	}
	if err != nil {
		return err
	}
	found, d := l.Disk, diskOf(l.Disk)
	m.moves.dataDisk = found.Name
	if d.name != m.disk.name {
		m.log.Info("the data are on a data disk", "disk", found.String())
		if err := d.repartition(d.filled(found.Number)); err != nil {
			m.log.Warn("cannot grow the data partition", "error", err)
		}
	}
	warnOf(m.log, "partition", d.unusedSpace(found.Number))
	found.Table = d.table
	return m.crypt.probe(found)
}

// awaitDisk retries find for as long as the user must connect or disconnect a disk. The node must not
// start without its data, so the wait ends only in a reboot, or in the rollback of a version on
// trial, which may lack the disk's driver.
func (m *machine) awaitDisk(find func() error) error {
	reported := false
	for began := time.Now(); ; m.ending.wait(drivePoll) {
		m.expectProgress(stopMax)
		err := find()
		waited := time.Since(began)
		switch {
		case !errors.Is(err, move.ErrMissing) && !errors.Is(err, move.ErrAmbiguous):
			m.lights.show(starting)
			return err
		case m.ending.ctx.Err() != nil, m.versions.trial != nil && waited > diskTimeout:
			return err
		case waited > brokenPause: // a reboot resets the disk's controller
			m.ending.now(reboot)
		case waited > lateDisk && !reported:
			reported = true
			m.log.Error("the node does not start without its data disk, and waits for it", "error", err)
			m.lights.show(broken)
			m.reportOnce(err.Error())
		}
	}
}

// reportOnce writes a failure report, unless an earlier boot has just written the same.
func (m *machine) reportOnce(why string) {
	if !repeatsReport(filepath.Join(bootDir, reportName), why, time.Now()) {
		m.writeReport(m.boot, why)
	}
}

// awaitTarget waits a little for the disk to which the system disk points. The error is
// move.ErrMissing if a data disk does not appear.
func (m *machine) awaitTarget() (l move.Location, err error) {
	for began := time.Now(); ; m.ending.wait(drivePoll) {
		l, err = move.Resolve(&m.moves, m.disk.name)
		missing := errors.Is(err, move.ErrMissing) || err == nil && l.Disk.Name == ""
		if !missing || time.Since(began) > lateDisk || m.ending.ctx.Err() != nil {
			return l, err
		}
	}
}

// retire runs on a disk from which cairn was installed. It asks the firmware to boot the installed
// disk. Where that is impossible, it tells the user, and waits until this disk is removed.
func (m *machine) retire() {
	target := m.installedOn
	m.log.Warn("this disk no longer starts a node: cairn was installed on " + target)
	l, err := m.awaitTarget()
	if err == nil && l.Disk.Name == "" {
		err = errors.New("that disk is not connected")
	} else if err == nil {
		err = ownFirmware.prefer(l.Disk.Table.Partitions[0])
	}
	if err == nil {
		m.log.Info("rebooting into the installed system")
	} else {
		advice := fmt.Sprintf("cairn was installed on %s. Remove the USB stick or SD card, or put that disk first in the firmware's boot order", target)
		m.log.Warn("cannot boot the installed system from here", "error", err)
		m.log.Error(advice)
		m.lights.show(broken)
		m.expectProgress(brokenPause + stopMax)
		m.reportOnce(advice)
		for began := time.Now(); time.Since(began) < brokenPause && m.ending.ctx.Err() == nil; m.ending.wait(drivePoll) {
			if d, err := findOwnDisk(); err != nil || d.name != m.disk.name {
				break
			}
		}
	}
}

// eraseDataDisk is the part of a factory reset that concerns the data disk. An installed disk is
// never erased from the disk that it was installed from.
func (m *machine) eraseDataDisk() error {
	l, err := m.awaitTarget()
	if m.ending.ctx.Err() != nil {
		return errors.New("the factory reset was interrupted")
	}
	if err != nil {
		m.log.Warn("factory reset: the data disk is not erased", "error", err)
		return nil
	}
	if l.Action != move.Mount || l.Disk.Name == m.disk.name {
		return nil
	}
	m.log.Warn("factory reset: erasing the data disk", "disk", l.Disk.String())
	if err := move.Erase(&m.moves, l.Disk); err != nil {
		return err
	}
	m.discard("/dev/"+l.Disk.Name, l.Disk.Partition().Offset(), l.Disk.Partition().Size())
	return nil
}
