package main

import (
	"context"
	"fmt"
)

// imageBuilder installs and removes the .rpm and the archive in a chroot with umask 077. The case
// "chroot" covers the .deb.
func (s *suite) imageBuilder(context.Context) error {
	const enabled = "etc/systemd/system/multi-user.target.wants/cairn.service"
	m, err := s.files("builder")
	if err != nil {
		return err
	}
	for _, format := range []struct{ suffix, install, remove string }{
		// --no-same-permissions is tar's default for every user but root.
		{".tar.gz", `tar --no-same-permissions -xzf "$0" -C /opt && /opt/cairn-*/install.sh`, "/opt/cairn-*/install.sh --remove && rm -r /etc/cairn"},
		{".rpm", `rpm -i --nodeps "$0"`, "rpm -e cairn"},
	} {
		file, err := one(s.packages, format.suffix)
		if err != nil {
			return err
		}
		name, err := m.give(file)
		if err != nil {
			return err
		}
		if _, err := run("chroot", m.root, "sh", "-c", "umask 077 && "+format.install, name); err != nil {
			return err
		}
		if !m.has(enabled) {
			return fmt.Errorf("%s: the service is not enabled", format.suffix)
		}
		if _, err := run("chroot", "--userspec=cairn:cairn", m.root, "sh", "-c", "cairn version && cat /etc/cairn/cairn.toml"); err != nil {
			return fmt.Errorf("%s, as the user cairn: %w", format.suffix, err)
		}
		if _, err := run("chroot", m.root, "sh", "-c", format.remove); err != nil {
			return err
		}
		if m.has(enabled) {
			return fmt.Errorf("%s: the service is still enabled after removal", format.suffix)
		}
	}
	return nil
}
