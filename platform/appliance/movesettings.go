package appliance

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"cairn/platform/appliance/boot"
	"cairn/platform/appliance/move"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
)

// settleTime is for how long no disk may have appeared before the settings choose among the disks.
const settleTime = 5 * time.Second

// wantedMove returns the next move that the table [disks] asks for.
func (m *machine) wantedMove(disks settings.Disks) (r move.Request, wanted bool) {
	if disks.Install == "" && disks.Data == "" {
		return r, false
	}
	s, err := m.snapshot()
	if err != nil {
		m.log.Error("cannot follow the settings in [disks]", "error", err)
		return r, false
	}
	m.moves.mu.Lock()
	defer m.moves.mu.Unlock()
	return move.Wanted(s, disks, m.moves.state.Followed)
}

// wouldLock reports whether a move must wait for peers that can unlock the machine after its reboot.
func (c *encryption) wouldLock(r move.Request) bool {
	return r.Purpose == status.PurposeInstall && c.needsRecoveryKey()
}

// settle waits until the set of disks has stopped changing.
func (m *machine) settle() {
	var before []string
	for since, began := time.Now(), time.Now(); time.Since(since) < settleTime && time.Since(began) < lateDisk && m.ending.ctx.Err() == nil; m.ending.wait(drivePoll) {
		var now []string
		for _, d := range m.moves.Disks() {
			now = append(now, d.Name)
		}
		if !slices.Equal(before, now) {
			before, since = now, time.Now()
		}
	}
}

// followSettingsFirst follows the table [disks] before the node's first start. It waits for a data
// disk that is missing, because the disk may hold the data of this machine's earlier system.
func (m *machine) followSettingsFirst() error {
	r, wanted := m.wantedMove(m.settingsStore.settings.Disks)
	if !wanted || m.settingsStore.left() > 0 || m.crypt.wouldLock(r) {
		return nil
	}
	var refusal error
	err := m.awaitDisk(func() error {
		m.settle()
		if err := m.adopt(r); err != nil || m.moves.committed != boot.NoMove {
			return err
		}
		if refusal = m.accept(r); r.Purpose == status.PurposeData && errors.Is(refusal, move.ErrMissing) {
			return refusal
		}
		return nil
	})
	if err == nil && refusal != nil {
		m.log.Warn("cannot follow the settings in [disks] yet", "error", refusal) // watchMoves tries again
	}
	return err
}

// adopt continues with the data on the disk that a request names, if it has any.
func (m *machine) adopt(r move.Request) error {
	s, err := m.snapshot()
	if err != nil {
		return err
	}
	d, found, err := move.Adoptable(s, r)
	if !found || s.Data.Name != s.System.Name {
		return err
	}
	if err := errors.Join(m.mayMove(), m.ending.ctx.Err()); err != nil {
		return err
	}
	if m.crypt.on() && !d.Encrypted {
		return fmt.Errorf("the settings ask for encryption, but %s has plain data: confirm its erase code %s, "+
			"or flash the machine without [encryption]", d, d.Code(s.System.ID))
	}
	m.log.Info("continuing with the data and the settings on the data disk", "disk", d.String())
	if err := m.moves.ReleaseData(); err != nil {
		return err
	}
	if err := move.Point(&m.moves, s.System, d); err != nil {
		return err
	}
	if err := m.crypt.switchTo(d); err != nil {
		m.log.Warn("encryption: cannot change over to the data disk's keys", "error", err)
	}
	m.moves.committed = boot.DataMoved
	return nil
}

// watchMoves resumes an interrupted order, or else follows the table [disks] once the settings are
// confirmed and the running version is permanent.
func (m *machine) watchMoves(disks settings.Disks) {
	if m.moves.order() != nil {
		m.startCopy()
		return
	}
	r, wanted := m.wantedMove(disks)
	if !wanted {
		return
	}
	for !m.settingsStore.isKept(disks) || m.mayMove() != nil || m.crypt.wouldLock(r) {
		if m.ending.wait(busyInterval); m.ending.ctx.Err() != nil {
			return
		}
	}
	var err error
	for began := time.Now(); ; {
		m.settle()
		if m.ending.ctx.Err() != nil {
			return
		}
		if err = m.accept(r); !errors.Is(err, move.ErrMissing) || time.Since(began) > lateDisk {
			break
		}
	}
	if err == nil {
		m.startCopy()
		return
	}
	m.log.Error("cannot follow the settings in [disks]", "error", err)
	m.reportOnce("cannot follow the settings in [disks]: " + err.Error())
	m.moves.mu.Lock()
	defer m.moves.mu.Unlock()
	m.moves.state.Last = &status.MoveStatus{Purpose: r.Purpose, Disk: r.Disk, State: status.MoveFailed, Error: "cairn.toml: " + err.Error()}
}

// isKept reports whether the confirmed settings have this table. The end of the trial does not
// prove that, because unconfirmed settings expire.
func (w *settingsStore) isKept(disks settings.Disks) bool {
	text, err := os.ReadFile(w.kept)
	if err != nil {
		return false
	}
	kept, err := w.read(text)
	return err == nil && kept.Disks.Install == disks.Install && kept.Disks.Data == disks.Data && slices.Equal(kept.Disks.Erase, disks.Erase)
}
