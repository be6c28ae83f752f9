package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"cairn/platform/appliance/status"
	"cairn/test/budget"
	"cairn/test/image/disk"
	"cairn/test/image/machine"
)

// clockErrorMax separates a right clock from the wrong ones of this test, which are off by years.
const clockErrorMax = 10 * time.Minute

// recovery runs a PC without a hardware watchdog or a time server from a USB disk. Its clock starts
// five years ahead, and its disk fails in two ways.
func (s *suite) recovery(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, 6*time.Minute)
	defer cancel()
	settings, text, err := s.settings(ctx, dir, 1)
	if err != nil {
		return err
	}
	image, err := s.flashed("amd64", dir, open+text)
	if err != nil {
		return err
	}
	m, err := machine.New(machine.Config{Board: "usb-pc", Memory: 256, Processors: 1, Disk: disk.New(image, diskSize), Dir: dir, LAN: s.lan})
	if err != nil {
		return err
	}
	defer cut([]*machine.Machine{m})
	m.HardwareClock = time.Now().AddDate(5, 0, 0)
	if err := together(ctx, []*machine.Machine{m}); err != nil {
		return err
	}
	if _, err := m.Serial.Await(ctx, `watchdog armed" driver="Software Watchdog"`); err != nil {
		return err
	}
	fmt.Println("ok     a machine without a hardware watchdog arms the kernel's")
	a, err := s.admin(ctx, dir, settings, text, m)
	if err != nil {
		return err
	}
	if err := s.correctedClock(ctx, m, a); err != nil {
		return err
	}
	if err := s.use(ctx, m, "-keep", "kept"); err != nil {
		return err
	}
	if err := s.failedWrites(ctx, m); err != nil {
		return err
	}
	if err := s.unpluggedDisk(ctx, m); err != nil {
		return err
	}
	return s.clockSetByHand(ctx, m, a)
}

// correctedClock switches the machine off, corrects its hardware clock, and switches it on.
func (s *suite) correctedClock(ctx context.Context, m *machine.Machine, a *admin) error {
	if err := s.clockShows(ctx, a, m.HardwareClock, ""); err != nil {
		return err
	}
	if err := m.Monitor.Do("system_powerdown", nil); err != nil {
		return err
	}
	if err := m.Ended(ctx); err != nil {
		return err
	}
	m.HardwareClock = time.Time{}
	if err := together(ctx, []*machine.Machine{m}); err != nil {
		return err
	}
	if err := s.clockShows(ctx, a, time.Now(), ""); err != nil {
		return fmt.Errorf("after the hardware clock was corrected: %w", err)
	}
	fmt.Println("ok     it follows a hardware clock that was ahead and is corrected")
	return nil
}

func (s *suite) clockSetByHand(ctx context.Context, m *machine.Machine, a *admin) error {
	want := time.Now().AddDate(1, 0, 0)
	if _, err := s.command(ctx, "cairn", a.flags("machine", "set-time", want.Format(time.RFC3339))...); err != nil {
		return err
	}
	if err := s.clockShows(ctx, a, want, "admin"); err != nil {
		return err
	}
	fmt.Println("ok     an admin sets its clock")
	return s.use(ctx, m)
}

func (s *suite) clockShows(ctx context.Context, a *admin, want time.Time, source string) error {
	out, err := s.command(ctx, "cairn", a.flags("machine", "status", "--json")...)
	if err != nil {
		return err
	}
	var got status.Status
	if err := json.Unmarshal(out, &got); err != nil {
		return err
	}
	if got.Time.Sub(want).Abs() > clockErrorMax || got.TimeSource != source {
		return fmt.Errorf("the clock shows %v from %q, want %v from %q", got.Time, got.TimeSource, want, source)
	}
	return nil
}

// failedWrites has the disk fail writes for a moment, so that ext4 aborts its journal.
func (s *suite) failedWrites(ctx context.Context, m *machine.Machine) error {
	m.Disk().FailWrites(true)
	if err := s.use(ctx, m, "-patience", "2s"); err == nil {
		return errors.New("the node serves although its disk fails all writes")
	}
	if _, err := m.Serial.Await(ctx, "the data partition cannot be written"); err != nil {
		return err
	}
	m.Disk().FailWrites(false)
	return s.restarts(ctx, m, "a machine whose disk failed writes restarts")
}

// unpluggedDisk disconnects the disk of an idle node until the machine has noticed.
func (s *suite) unpluggedDisk(ctx context.Context, m *machine.Machine) error {
	if err := m.UnplugDisk(); err != nil {
		return err
	}
	if _, err := m.Serial.Await(ctx, "waiting for the disk to reconnect"); err != nil {
		return err
	}
	if err := m.PlugDisk(); err != nil {
		return err
	}
	if err := s.restarts(ctx, m, "a machine whose USB disk reconnects restarts"); err != nil {
		return err
	}
	data, err := dataPartition(m.Disk())
	if err != nil {
		return err
	}
	boot, err := io.ReadAll(io.NewSectionReader(m.Disk(), 0, data.Offset()))
	if err == nil && !bytes.Contains(boot, []byte("the disk with the data partition was disconnected")) {
		err = errors.New("the boot partition has no log that names the cause")
	}
	return err
}

// restarts waits until the machine has restarted by itself and serves its data.
func (s *suite) restarts(ctx context.Context, m *machine.Machine, what string) error {
	began := time.Now()
	if err := happens(ctx, m, "RESET"); err != nil {
		return err
	}
	if err := budget.CheckTime(what, time.Since(began), budget.DiskRecovery); err != nil {
		return err
	}
	if err := serves(ctx, m); err != nil {
		return err
	}
	// One restart makes qemu report several resets.
	for len(m.Monitor.Events()) > 0 {
		<-m.Monitor.Events()
	}
	return s.use(ctx, m, "-find", "kept")
}
