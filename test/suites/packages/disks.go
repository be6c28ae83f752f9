package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"cairn/test/clients"
)

// The data disk of these cases is a bind mount from /etc/fstab. systemd creates a missing source
// directory, so an unplugged disk has a file in the place of its parent.
const (
	unplugDisk = "mv /disk /unplugged && touch /disk"
	plugDisk   = "rm /disk && mv /unplugged /disk"
)

// withDisk boots a machine that has a disk at mountPoint, and installs the package.
func (s *suite) withDisk(ctx context.Context, name, mountPoint string) (*machine, error) {
	deb, _, err := s.debs()
	if err != nil {
		return nil, err
	}
	m, err := s.files(name)
	if err != nil {
		return nil, err
	}
	err = errors.Join(
		os.MkdirAll(filepath.Join(m.root, "disk/ssd"), 0o755),
		os.MkdirAll(filepath.Join(m.root, mountPoint), 0o755),
		os.WriteFile(filepath.Join(m.root, "etc/fstab"), []byte("/disk/ssd "+mountPoint+" none bind,nofail\n"), 0o644))
	if err == nil {
		err = m.boot(ctx, "--private-network")
	}
	if err == nil {
		_, err = m.apt(deb)
	}
	if err == nil {
		_, err = m.near(s.round, "-keep", "before")
	}
	if err != nil {
		m.off()
	}
	return m, err
}

// lateDisk covers data that `cairn data move` has put on a disk.
func (s *suite) lateDisk(ctx context.Context) error {
	m, err := s.withDisk(ctx, "late", "/mnt/ssd")
	if err != nil {
		return err
	}
	defer m.off()
	if _, err := m.do("cairn", "data", "move", "/mnt/ssd"); err != nil {
		return err
	}
	if err := s.startsWithLateDisk(ctx, m, "mnt-ssd.mount"); err != nil {
		return err
	}

	// A stop that has to kill the node puts the unit into the state "failed".
	const uncleanStop = `mkdir /run/systemd/system/cairn.service.d &&
		printf '[Service]\nTimeoutStopSec=100ms\nKillSignal=SIGCONT\n' >/run/systemd/system/cairn.service.d/stop.conf &&
		systemctl daemon-reload && systemctl stop cairn && systemctl is-failed cairn`
	if _, err := m.do("sh", "-c", uncleanStop); err != nil {
		return err
	}
	if err := m.staysStopped(ctx); err != nil {
		return fmt.Errorf("after an unclean stop: %w", err)
	}

	if _, err := m.do("systemctl", "reset-failed", "cairn"); err != nil {
		return err
	}
	if err := m.startWithoutDisk(ctx, "mnt-ssd.mount"); err != nil {
		return err
	}
	if _, err := m.do("sh", "-c", "systemctl stop cairn && "+plugDisk); err != nil {
		return err
	}
	if err := m.staysStopped(ctx); err != nil {
		return fmt.Errorf("after a stop during the retries: %w", err)
	}
	return nil
}

// mountedStateDirectory covers a disk that is mounted at the default data directory.
func (s *suite) mountedStateDirectory(ctx context.Context) error {
	m, err := s.withDisk(ctx, "mounted", "/var/lib/cairn")
	if err != nil {
		return err
	}
	defer m.off()
	if err := s.startsWithLateDisk(ctx, m, "var-lib-cairn.mount"); err != nil {
		return err
	}
	if _, err := m.do("apt-get", "purge", "-y", "cairn"); err != nil {
		return err
	}
	left, err := os.ReadDir(filepath.Join(m.root, "disk/ssd"))
	if err == nil && len(left) > 0 {
		err = fmt.Errorf("purge left %v on the disk", left)
	}
	return err
}

// startsWithLateDisk checks that the service mounts a disk that appears after a failed start.
func (s *suite) startsWithLateDisk(ctx context.Context, m *machine, mount string) error {
	if err := m.startWithoutDisk(ctx, mount); err != nil {
		return err
	}
	if _, err := m.do("sh", "-c", plugDisk); err != nil {
		return err
	}
	if err := m.reachesState(ctx, "cairn.service", "active"); err != nil {
		return fmt.Errorf("after the disk appeared: %w", err)
	}
	_, err := m.near(s.round, "-find", "before")
	return err
}

// startWithoutDisk returns once a start of the service has failed because its disk is unplugged.
func (m *machine) startWithoutDisk(ctx context.Context, mount string) error {
	if _, err := m.do("sh", "-c", "systemctl stop cairn "+mount+" && "+unplugDisk); err != nil {
		return err
	}
	if _, err := m.do("systemctl", "start", "cairn"); err == nil {
		return errors.New("the service started without its disk")
	}
	return m.reachesState(ctx, "cairn-retry.service", "active")
}

// staysStopped checks that the retries end without starting the service.
func (m *machine) staysStopped(ctx context.Context) error {
	if err := m.reachesState(ctx, "cairn-retry.service", "inactive"); err != nil {
		return err
	}
	if state := m.property("ActiveState"); state != "inactive" && state != "failed" {
		return fmt.Errorf("the service is %s", state)
	}
	return nil
}

// reachesState waits until a unit has an ActiveState and no queued job.
func (m *machine) reachesState(ctx context.Context, unit, want string) error {
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	return clients.Until(ctx, func() error {
		out, err := m.do("systemctl", "show", "--property=ActiveState,Job", unit)
		if err == nil && (!strings.Contains(out, "ActiveState="+want+"\n") || !strings.Contains(out, "Job=\n")) {
			err = fmt.Errorf("%s has %q, want %s", unit, out, want)
		}
		return err
	})
}
