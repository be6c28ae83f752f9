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

const (
	metaFile   = "var/lib/cairn/topics/meta.properties"
	replayUnit = "etc/systemd/system/cairn.service.d/replay.conf"
	outgoing   = "usr/libexec/cairn-replay"
)

// manager is a package manager: how it installs the packages of a directory, and removes them.
type manager struct {
	install func(m *machine, packages string) error
	remove  []string
}

func (s *suite) journalDeb(ctx context.Context) error {
	return s.journal(ctx, "journal-deb", manager{
		install: func(m *machine, packages string) error {
			deb, err := one(packages, ".deb")
			if err == nil {
				_, err = m.apt(deb, "--allow-downgrades")
			}
			return err
		},
		remove: []string{"apt-get", "remove", "-y", "cairn"},
	})
}

func (s *suite) journalRPM(ctx context.Context) error {
	return s.journal(ctx, "journal-rpm", manager{
		install: func(m *machine, packages string) error {
			name, err := one(packages, ".rpm")
			if err == nil {
				name, err = m.give(name)
			}
			if err == nil {
				_, err = m.do("rpm", "--upgrade", "--oldpackage", "--nodeps", name)
			}
			return err
		},
		remove: []string{"rpm", "--erase", "cairn"},
	})
}

// journal replaces a version whose commit journal is live by an older one that refuses the journal.
func (s *suite) journal(ctx context.Context, name string, with manager) error {
	_, old, err := s.debs()
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, name)
	if err != nil {
		return err
	}
	defer m.off()
	run := func(args ...string) func() error { return func() error { _, err := m.do(args...); return err } }
	downgrade := func() error { return with.install(m, s.old) }
	// A frozen node cannot stop cleanly, and it holds its locks like one that waits for its turn.
	freeze, kill := run("systemctl", "kill", "--signal=STOP", "cairn"), run("systemctl", "kill", "--signal=KILL", "cairn")
	start := run("systemctl", "--no-block", "start", "cairn") // the oldest packages leave a failed service alone
	crash := run("sh", "-ec", `unit=/run/systemd/system/cairn.service.d; mkdir -p $unit
		printf '[Service]\nKillSignal=SIGKILL\n' >$unit/kill.conf; systemctl daemon-reload
		systemctl stop cairn; rm -r $unit; systemctl daemon-reload`)
	for i, story := range []struct {
		what  string
		steps []func() error
	}{
		{"a downgrade after a crash", []func() error{crash, m.journalIs(true), downgrade}},
		{"a crash between a downgrade and the restart", []func() error{freeze, downgrade, m.journalIs(true), kill}},
		{"a removal after a crash", []func() error{crash, m.journalIs(true), run(with.remove...), m.journalIs(false), downgrade}},
	} {
		kept := fmt.Sprint("journaled-", i)
		steps := append([]func() error{
			func() error { return with.install(m, s.packages) },
			func() error { return s.fillJournal(ctx, m, kept) },
		}, story.steps...)
		steps = append(steps, start, func() error { return s.servesAsBefore(ctx, m, versionOf(old), kept) })
		for _, step := range steps {
			if err := step(); err != nil {
				log, _ := m.do("journalctl", "--unit=cairn.service", "--lines=15", "--output=cat")
				return fmt.Errorf("%s: %w\n%s", story.what, err, log)
			}
		}
	}
	return nil
}

// journalIs returns a step that checks whether the commit journal is live.
func (m *machine) journalIs(live bool) func() error {
	return func() error {
		meta, err := os.ReadFile(filepath.Join(m.root, metaFile))
		if err == nil && strings.Contains(string(meta), "\nversion=1\n") == live {
			err = fmt.Errorf("the journal is live: %v, want %v", !live, live)
		}
		return err
	}
}

// fillJournal produces until the node uses its journal, and then leaves a topic there.
func (s *suite) fillJournal(ctx context.Context, m *machine, kept string) error {
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	if err := clients.Until(ctx, func() error {
		_, err := m.near(s.round, "-zookeeper=")
		return errors.Join(err, m.journalIs(true)())
	}); err != nil {
		return err
	}
	_, err := m.near(s.round, "-keep", kept)
	return err
}

// servesAsBefore waits until a version runs, and checks its records and what was left behind.
func (s *suite) servesAsBefore(ctx context.Context, m *machine, version, kept string) error {
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	if err := clients.Until(ctx, func() error {
		has, err := m.version()
		switch {
		case err != nil:
			return err
		case !strings.Contains(has, version) || m.property("ActiveState") != "active":
			return fmt.Errorf("the service is %s with %s, want version %s", m.property("ActiveState"), has, version)
		case m.has(replayUnit) || m.has(outgoing) || m.property("NeedDaemonReload") != "no":
			return errors.New("the outgoing binary or its drop-in is still there")
		}
		return nil
	}); err != nil {
		return err
	}
	if out, err := m.do("find", "/var/lib/cairn", "-not", "-user", "cairn"); err != nil || out != "" {
		return errors.Join(err, fmt.Errorf("the user cairn does not own %q", out))
	}
	_, err := m.near(s.round, "-find", kept)
	return err
}
