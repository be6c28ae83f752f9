package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// repo is how dnf finds the packages in a machine.
const repo = "[cairn]\nname=cairn\nbaseurl=file:///var/tmp/rpms\ngpgcheck=0\nmetadata_expire=0\n"

// rpm does with dnf what the other cases do with apt. Debian's rpm is not Fedora's: SELinux and
// presets are not tried.
func (s *suite) rpm(ctx context.Context) error {
	m, err := s.machine(ctx, "rpm")
	if err != nil {
		return err
	}
	defer m.off()
	if err := os.MkdirAll(filepath.Join(m.root, "etc/yum.repos.d"), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(m.root, "etc/yum.repos.d/cairn.repo"), []byte(repo), 0o644); err != nil {
		return err
	}
	dnf := func(from string, args ...string) (string, error) {
		if from != "" {
			if err := m.serveRPMs(from); err != nil {
				return "", err
			}
		}
		return m.do(append([]string{"dnf", "-y", "--releasever=1"}, args...)...)
	}

	if _, err := dnf(s.old, "install", "cairn"); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-keep", "before"); err != nil {
		return err
	}
	if _, err := dnf(s.packages, "upgrade", "cairn"); err != nil {
		return err
	}
	deb, err := one(s.packages, ".deb")
	if err != nil {
		return err
	}
	if err := m.runs(ctx, versionOf(deb), 1); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-find", "before"); err != nil {
		return err
	}
	reported, err := dnf("", "remove", "cairn")
	if err != nil {
		return err
	}
	if err := reports(reported, "the data in /var/lib/cairn stay"); err != nil {
		return err
	}
	if m.property("ActiveState") == "active" || !m.has("var/lib/cairn/box.toml") {
		return errors.New("the service still runs, or the data are gone")
	}

	if err := os.RemoveAll(filepath.Join(m.root, "var/lib/cairn")); err != nil {
		return err
	}
	if _, err := dnf(s.raised, "install", "cairn"); err != nil {
		return err
	}
	reported, err = dnf(s.packages, "downgrade", "cairn")
	if err == nil {
		return errors.New("the older version was installed")
	}
	if err := reports(reported+err.Error(), "this version knows formats up to"); err != nil {
		return err
	}
	_, err = m.near(s.round)
	return err
}

// serveRPMs makes a repository of a directory's packages in the machine.
func (m *machine) serveRPMs(from string) error {
	file, err := one(from, ".rpm")
	if err != nil {
		return err
	}
	dir := filepath.Join(m.root, "var/tmp/rpms")
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return err
	}
	name, err := m.give(file)
	if err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(m.root, name), filepath.Join(dir, filepath.Base(name))); err != nil {
		return err
	}
	_, err = run("createrepo_c", "--quiet", dir)
	return err
}

// archive uses the installer for systems without such packages.
func (s *suite) archive(ctx context.Context) error {
	m, err := s.machine(ctx, "archive")
	if err != nil {
		return err
	}
	defer m.off()
	installer := func(from string, args ...string) (string, error) {
		file, err := one(from, ".tar.gz")
		if err != nil {
			return "", err
		}
		name, err := m.give(file)
		if err != nil {
			return "", err
		}
		command := fmt.Sprintf("rm -rf /var/tmp/cairn && mkdir /var/tmp/cairn && tar -xzf %s -C /var/tmp/cairn && /var/tmp/cairn/*/install.sh %s", name, strings.Join(args, " "))
		return m.do("sh", "-c", command)
	}
	deb, old, err := s.debs()
	if err != nil {
		return err
	}
	if _, err := installer(s.old); err != nil {
		return err
	}
	if err := m.runs(ctx, versionOf(old), 0); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-keep", "before"); err != nil {
		return err
	}
	if _, err := installer(s.packages); err != nil {
		return err
	}
	if err := m.runs(ctx, versionOf(deb), 1); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-find", "before"); err != nil {
		return err
	}
	if _, err := installer(s.packages, "--remove"); err != nil {
		return err
	}
	if m.has("usr/bin/cairn") || m.property("ActiveState") == "active" || !m.has("var/lib/cairn/box.toml") {
		return errors.New("the program is still there, or the data are gone")
	}
	return nil
}
