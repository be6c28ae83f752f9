package appliance

import (
	"io"
	"os"
	"time"

	"cairn/platform/appliance/secureboot"
	"cairn/platform/appliance/status"
)

// operations returns what an admin can do with the machine.
func (m *machine) operations() *status.Operations {
	admin := m.settingsStore.settings.Admin
	return &status.Operations{
		Status: m.describe, Log: machineLog, Licences: writeLicences, Update: m.installUpdate, Time: m.setTime, Reset: m.reset, Disks: m.listDisks, Move: m.requestMove,
		Settings: m.settingsStore.file, TrySettings: m.trySettings, Confirm: m.confirmSettings, Network: m.addressing, TryNetwork: m.tryAddressing,
		Restart: func() { m.ending.whenSafe(reboot) }, Off: func() { m.ending.whenSafe(powerOff) },
		AddPeer: m.addPeer, Peers: m.peers.all, Admin: m.settingsStore.admin, SharedSettings: m.sharedSettings,
		Encryption: m.crypt.operations(), SetClock: m.setClockTo, OnTime: func(confirm func() error) { m.clock.confirm.Store(&confirm) },
		OnReset:   func(describe func() status.Membership) { m.membership.Store(&describe) },
		AdminHash: admin.PasswordHash, Secure: admin.Setup && admin.Secure,
	}
}

func (m *machine) installUpdate(file io.Reader) error {
	if m.moves.order() != nil {
		return errMoving
	}
	file, err := m.crypt.admitUpdate(file)
	if err != nil {
		return err
	}
	before := m.health()
	before.Network |= m.node.probeCentre(m.ending.ctx)
	return m.versions.install(file, before)
}

func (m *machine) trySettings(file []byte) error {
	err := m.settingsStore.try(file)
	if err == nil {
		m.ending.whenSafe(restartNode)
	}
	return err
}

func (m *machine) describe() status.Status {
	v := m.versions
	s := status.Status{
		Version: v.release.Version, Board: v.release.Board, Slot: v.booted.String(), Kept: true, Failure: v.failed.Load(),
		Undone: int(m.settingsStore.left() / time.Second), Up: int(uptime() / time.Second), Time: time.Now().UTC(),
		SecureBoot: secureboot.Enforced(os.DirFS(efiVariables)), NeedsRecoveryKey: m.crypt.needsRecoveryKey(),
	}
	if source := m.clock.source.Load(); source != nil {
		s.TimeSource = string(*source)
	}
	if why := v.waits.Load(); why != nil {
		s.Kept, s.Trial = false, *why
	}
	if n := m.network.Load(); n != nil {
		s.Network = n.String() + n.Routing()
	}
	return s
}
