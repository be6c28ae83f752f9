package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"cairn/test/clients"
	"cairn/test/tutorial"
)

// logTutorial follows the tutorial on logs. A second node in the same machine is the central Kafka.
func (s *suite) logTutorial(ctx context.Context) error {
	deb, err := one(s.packages, ".deb")
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, "tutorial")
	if err != nil {
		return err
	}
	defer m.off()
	name, err := m.give(deb)
	if err != nil {
		return err
	}
	const central = "127.0.0.1:19092"
	unit := "[Service]\nType=notify\nExecStart=/opt/central/usr/bin/cairn start --data /opt/central/data --kafka-listen " + central +
		" --zookeeper-listen 127.0.0.1:12181 --http-listen 127.0.0.1:19600\n"
	if err := os.WriteFile(filepath.Join(m.root, "etc/systemd/system/central.service"), []byte(unit), 0o644); err != nil {
		return err
	}
	shell := func(script string) (string, error) { return m.do("sh", "-ec", "cd "+filepath.Dir(name)+"\n"+script) }
	if _, err := shell("dpkg-deb --extract " + name + " /opt/central; systemctl daemon-reload; systemctl start central"); err != nil {
		return err
	}
	return tutorial.Reader{
		Setup: tutorial.Package, Placeholders: []string{"kafka.example.com:9092", central}, Shell: shell,
		CutLink:     func() error { _, err := m.do("systemctl", "stop", "central"); return err },
		RestoreLink: func() error { _, err := m.do("systemctl", "start", "central"); return err },
	}.Follow(ctx, tutorial.Page)
}

// logRights checks that the lines which the doctor prints are all that the connectors need.
func (s *suite) logRights(ctx context.Context) error {
	deb, err := one(s.packages, ".deb")
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, "rights")
	if err != nil {
		return err
	}
	defer m.off()
	if _, err := m.apt(deb); err != nil {
		return err
	}
	_, err = m.do("sh", "-ec", `
echo 'from a file' >/var/log/pump.log; chgrp adm /var/log/pump.log; chmod 640 /var/log/pump.log
echo 'from a home' >/home/pump.log
logger 'from the journal'
cat >>/etc/cairn/cairn.toml <<END
[connector.syslog]
type = "syslog"
listen = "127.0.0.1:514"
topic = "logs"
[connector.journal]
type = "journal"
topic = "logs"
[connector.files]
type = "file"
paths = ["/var/log/pump.log", "/home/*.log"]
topic = "logs"
END
systemctl restart cairn`)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*serveMax)
	defer cancel()
	var advice string
	err = clients.Until(ctx, func() error {
		advice, _ = m.do("cairn", "doctor") // it fails while there are problems
		return reports(advice, "CAP_NET_BIND_SERVICE", "SupplementaryGroups=systemd-journal", "SupplementaryGroups=adm", "ProtectHome=read-only")
	})
	if err != nil {
		return err
	}
	dropIn, dir := "[Service]\n", filepath.Join(m.root, "etc/systemd/system/cairn.service.d")
	for _, line := range regexp.MustCompile("`([A-Z]\\w+=\\S+)`").FindAllStringSubmatch(advice, -1) {
		dropIn += line[1] + "\n"
	}
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "override.conf"), []byte(dropIn), 0o644)); err != nil {
		return err
	}
	if _, err := m.do("sh", "-ec", "systemctl daemon-reload; systemctl restart cairn"); err != nil {
		return err
	}
	return clients.Until(ctx, func() error {
		out, err := m.do("sh", "-ec", "logger --server 127.0.0.1 --port 514 --udp 'from syslog'; cairn logs logs --since 1h --grep 'from '")
		if err = errors.Join(err, reports(out, "from a file", "from a home", "from the journal", "from syslog")); err != nil {
			return fmt.Errorf("with %s: %w", strings.Join(strings.Fields(dropIn), " "), err)
		}
		return nil
	})
}
