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

// debs are the packages of this commit and of the older one.
func (s *suite) debs() (now, old string, err error) {
	now, err = one(s.packages, ".deb")
	if err == nil {
		old, err = one(s.old, ".deb")
	}
	return now, old, err
}

// install is the first minute of a new user.
func (s *suite) install(ctx context.Context) error {
	now, _, err := s.debs()
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, "install")
	if err != nil {
		return err
	}
	defer m.off()
	reported, err := m.apt(now)
	if err != nil {
		return err
	}
	if err := reports(reported, "serving kafka on 127.0.0.1:9092 zookeeper on 127.0.0.1:2181", "/etc/cairn/cairn.toml"); err != nil {
		return err
	}
	if _, err := m.near(s.round); err != nil { // at once: nothing is waited for
		return err
	}
	for _, command := range []string{
		"systemctl is-enabled cairn.service",
		"cairn doctor",
		"cairn start --check --config /etc/cairn/cairn.toml",
		"setpriv --reuid=cairn --regid=cairn --clear-groups cat /etc/cairn/cairn.toml",
		"bash -c ! setpriv --reuid=nobody --regid=nogroup --clear-groups cat /etc/cairn/cairn.toml",
		"systemd-analyze verify --man=no cairn.service",
		"bash -c . /usr/share/bash-completion/completions/cairn",
		// With a user the ports ask for a login. Root and the group cairn have the unix socket.
		"bash -c echo correct horse | cairn user create anna",
		"cairn doctor",
		"cairn topic create later",
		"setpriv --reuid=nobody --regid=nogroup --groups=cairn cairn cluster status",
		"bash -c ! setpriv --reuid=nobody --regid=nogroup --clear-groups cairn cluster status",
	} {
		args := strings.Fields(command)
		if args[0] == "bash" {
			args = []string{"bash", "-c", strings.Join(args[2:], " ")}
		}
		if out, err := m.do(args...); err != nil {
			return err
		} else if args[0] == "systemd-analyze" && strings.Contains(out, "cairn") {
			return errors.New(out)
		}
	}
	return nil
}

func (s *suite) busyPort(ctx context.Context) error {
	now, _, err := s.debs()
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, "busy")
	if err != nil {
		return err
	}
	defer m.off()
	const unit = "other-zookeeper"
	if _, err := m.do("systemd-run", "--unit="+unit, "systemd-socket-activate", "-l", "127.0.0.1:2181", "/bin/cat"); err != nil {
		return err
	}
	if err := m.listens(ctx, 2181); err != nil {
		return err
	}
	reported, err := m.apt(now)
	if err != nil {
		return err
	}
	if err := reports(reported, "serving kafka on 127.0.0.1:9092", "127.0.0.1:2181 is in use", "zookeeper-listen"); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-zookeeper="); err != nil {
		return err
	}
	if _, err := m.do("systemctl", "stop", unit); err != nil {
		return err
	}
	if err := m.listens(ctx, 2181); err != nil {
		return fmt.Errorf("once the port is free: %w", err)
	}
	if is := m.property("ActiveState"); is != "active" { // systemd ends a service that it takes for one that stops
		return fmt.Errorf("the service is %s once the port is free", is)
	}
	_, err = m.near(s.round)
	return err
}

// listens waits until a program of the machine has a port.
func (m *machine) listens(ctx context.Context, port int) error {
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	return clients.Until(ctx, func() error {
		out, err := m.do("ss", "-Hltn", fmt.Sprintf("sport = %d", port))
		if err == nil && out == "" {
			err = fmt.Errorf("nobody listens on port %d", port)
		}
		return err
	})
}

func (s *suite) upgrade(ctx context.Context) error {
	now, old, err := s.debs()
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, "upgrade")
	if err != nil {
		return err
	}
	defer m.off()
	if _, err := m.apt(old); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-keep", "before"); err != nil {
		return err
	}
	settings := filepath.Join(m.root, "etc/cairn/cairn.toml")
	mine := []byte("# mine\ndata = \"/var/lib/cairn\"\nslow-requests = \"700ms\"\n")
	if err := os.WriteFile(settings, mine, 0o644); err != nil {
		return err
	}
	if _, err := m.apt(now, "-o", "Dpkg::Options::=--force-confold"); err != nil {
		return err
	}
	if err := m.runs(ctx, versionOf(now), 1); err != nil {
		return err
	}
	if b, err := os.ReadFile(settings); err != nil || string(b) != string(mine) {
		return fmt.Errorf("the settings are now %q, error %v", b, err) //nolint:errorlint // it may be nil
	}
	_, err = m.near(s.round, "-find", "before")
	return err
}

func (s *suite) downgrade(ctx context.Context) error {
	now, _, err := s.debs()
	if err != nil {
		return err
	}
	raised, err := one(s.raised, ".deb")
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, "downgrade")
	if err != nil {
		return err
	}
	defer m.off()
	if _, err := m.apt(raised); err != nil {
		return err
	}
	reported, err := m.apt(now, "--allow-downgrades")
	if err == nil {
		return errors.New("the older version was installed")
	}
	if err := reports(reported, "this version knows formats up to", "The version that is installed stays"); err != nil {
		return err
	}
	if err := m.runs(ctx, versionOf(raised), 0); err != nil {
		return err
	}
	if out, err := m.do("dpkg-query", "-W", "-f=${db:Status-Status} ${Version}", "cairn"); err != nil || out != "installed "+versionOf(raised) {
		return fmt.Errorf("dpkg says %q, error %v", out, err) //nolint:errorlint // it may be nil
	}
	_, err = m.near(s.round)
	return err
}

func (s *suite) remove(ctx context.Context) error {
	now, _, err := s.debs()
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, "remove")
	if err != nil {
		return err
	}
	defer m.off()
	if _, err := m.apt(now); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-keep", "before"); err != nil {
		return err
	}
	reported, err := m.do("apt-get", "remove", "-y", "cairn")
	if err != nil {
		return err
	}
	if err := reports(reported, "the data in /var/lib/cairn stay"); err != nil {
		return err
	}
	if m.property("ActiveState") == "active" {
		return errors.New("the service still runs")
	}
	if _, err := m.apt(now); err != nil {
		return err
	}
	if _, err := m.near(s.round, "-find", "before"); err != nil {
		return fmt.Errorf("installed again: %w", err)
	}
	if reported, err = m.do("apt-get", "purge", "-y", "cairn"); err != nil {
		return err
	}
	if err := reports(reported, "removing /var/lib/cairn, "); err != nil {
		return err
	}
	left, err := m.do("find", "/etc", "/usr", "/lib/systemd", "/var/lib", "-name", "*cairn*", "-not", "-path", "/var/lib/systemd/*")
	if err == nil && left != "" {
		err = errors.New("left behind:\n" + left)
	}
	return err
}

// chroot is how images are made: the packages are installed where no service can run.
func (s *suite) chroot(context.Context) error {
	now, old, err := s.debs()
	if err != nil {
		return err
	}
	m, err := s.files("chroot")
	if err != nil {
		return err
	}
	for _, deb := range []string{old, now} {
		name, err := m.give(deb)
		if err != nil {
			return err
		}
		if _, err := run("chroot", m.root, "apt-get", "install", "-y", name); err != nil {
			return err
		}
	}
	if !m.has("etc/systemd/system/multi-user.target.wants/cairn.service") {
		return errors.New("the service would not start with the machine")
	}
	if _, err := run("chroot", m.root, "apt-get", "purge", "-y", "cairn"); err != nil {
		return err
	}
	if m.has("etc/systemd/system/multi-user.target.wants/cairn.service") {
		return errors.New("the service would still start with the machine")
	}
	return nil
}
