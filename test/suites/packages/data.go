package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// moveData has the service's data on another disk, and takes over those of a node that was started by hand.
func (s *suite) moveData(ctx context.Context) error {
	now, _, err := s.debs()
	if err != nil {
		return err
	}
	m, err := s.files("move")
	if err != nil {
		return err
	}
	disk := filepath.Join(s.dir, "disk")
	if err := errors.Join(os.Mkdir(disk, 0o755), os.MkdirAll(filepath.Join(m.root, "mnt/ssd"), 0o755)); err != nil {
		return err
	}
	if err := m.boot(ctx, "--private-network", "--bind="+disk+":/mnt/ssd"); err != nil {
		return err
	}
	defer m.off()
	if _, err := m.apt(now); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-keep", "before"); err != nil {
		return err
	}
	reported, err := m.do("cairn", "data", "move", "/mnt/ssd")
	if err != nil {
		return err
	}
	if err := reports(reported, "with its data in /mnt/ssd/cairn", "/mnt/ssd is not in /etc/fstab"); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-find", "before"); err != nil {
		return err
	}
	if m.has("var/lib/cairn/box.toml") {
		return errors.New("the old data are still there")
	}

	// Without the disk it must not start as a new node.
	for _, command := range [][]string{{"systemctl", "stop", "cairn"}, {"umount", "/mnt/ssd"}, {"systemctl", "start", "--no-block", "cairn"}} {
		if _, err := m.do(command...); err != nil {
			return err
		}
	}
	if err := m.refuses(ctx, "/mnt/ssd/cairn"); err != nil {
		return err
	}
	if m.has("mnt/ssd/cairn/box.toml") {
		return errors.New("a new node was made on the empty mount point")
	}

	// A node that was started by hand.
	if _, err := m.do("systemctl", "stop", "cairn"); err != nil {
		return err
	}
	if _, err := m.do("rm", "-r", "/etc/systemd/system/cairn.service.d"); err != nil {
		return err
	}
	if _, err := m.do("systemctl", "daemon-reload"); err != nil {
		return err
	}
	if _, err := m.do("systemd-run", "--unit=by-hand", "--working-directory=/root", "cairn", "start"); err != nil {
		return err
	}
	if err := m.listens(ctx, 9092); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-keep", "mine"); err != nil {
		return err
	}
	if _, err := m.do("cairn", "data", "take", "/root/cairn-data"); err == nil {
		return errors.New("the data of a node that runs were taken")
	}
	if _, err := m.do("systemctl", "stop", "by-hand"); err != nil {
		return err
	}
	if _, err := m.do("cairn", "data", "take", "/root/cairn-data"); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-find", "mine"); err != nil {
		return fmt.Errorf("taken over: %w", err)
	}
	return nil
}
