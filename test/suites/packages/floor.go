package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"cairn/test/clients"
)

// installer installs the packages of a directory, and returns what the package manager has printed.
type installer func(m *machine, packages string) (string, error)

func (s *suite) floorDeb(ctx context.Context) error {
	return s.floor(ctx, "floor-deb", func(m *machine, packages string) (string, error) {
		deb, err := one(packages, ".deb")
		if err != nil {
			return "", err
		}
		return m.apt(deb, "--allow-downgrades", "-o", "Dpkg::Options::=--force-confold")
	})
}

func (s *suite) floorRPM(ctx context.Context) error {
	return s.floor(ctx, "floor-rpm", func(m *machine, packages string) (string, error) {
		name, err := one(packages, ".rpm")
		if err == nil {
			name, err = m.give(name)
		}
		if err != nil {
			return "", err
		}
		return m.do("rpm", "--upgrade", "--oldpackage", "--nodeps", name)
	})
}

// memberSettings make the node one of two members. The other member never starts.
const memberSettings = `data = "/var/lib/cairn/member"
join = ["127.0.0.1:9601", "127.0.0.1:9603"]
node = 1
`

// floor upgrades from a release that cannot share a cluster with this commit: first a single node,
// then a running member, and then the same member after it was stopped.
func (s *suite) floor(ctx context.Context, name string, install installer) error {
	now, _, err := s.debs()
	if err != nil {
		return err
	}
	tooOld, err := one(s.tooOld, ".deb")
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, name)
	if err != nil {
		return err
	}
	defer m.off()
	installs := func(packages string) func() error {
		return func() error { _, err := install(m, packages); return err }
	}
	systemctl := func(args ...string) func() error {
		return func() error { _, err := m.do(append([]string{"systemctl"}, args...)...); return err }
	}
	await := func(check func() error) func() error {
		return func() error {
			ctx, cancel := context.WithTimeout(ctx, serveMax)
			defer cancel()
			return clients.Until(ctx, check)
		}
	}
	runs := func(deb string) func() error {
		return await(func() error {
			has, err := m.version()
			return errors.Join(err, reports(has, versionOf(deb)))
		})
	}
	configure := func() error {
		return os.WriteFile(filepath.Join(m.root, "etc/cairn/cairn.toml"), []byte(memberSettings), 0o644)
	}
	isMember := await(func() error {
		_, err := os.Stat(filepath.Join(m.root, "var/lib/cairn/member/ensemble/member.json"))
		return err
	})
	refused := func() error {
		out, err := install(m, s.packages)
		if err == nil {
			return errors.New("the package was installed over a running member")
		}
		installed, err := m.do("cairn", "version")
		return errors.Join(err, reports(out, "install release b0ad1b00", "stop all nodes"), reports(installed, versionOf(tooOld)))
	}
	stop, start := systemctl("stop", "cairn"), systemctl("--no-block", "start", "cairn")
	for i, step := range []func() error{
		installs(s.tooOld), runs(tooOld), installs(s.packages), runs(now),
		stop, configure, installs(s.tooOld), start, runs(tooOld), isMember, refused, runs(tooOld),
		stop, installs(s.packages), start, runs(now),
	} {
		if err := step(); err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return nil
}
