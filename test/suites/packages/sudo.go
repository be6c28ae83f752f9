package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"cairn/test/nodes/boxes"
)

// stoppedNode runs the commands for a stopped node as root, as the manual does. The service has its
// own user, and must start after each of them.
func (s *suite) stoppedNode(ctx context.Context) (err error) {
	now, _, err := s.debs()
	if err != nil {
		return err
	}
	network, err := boxes.NewNetwork(0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, network.Close()) }()
	var machines []*machine
	for i, name := range []string{"first", "second"} {
		m, err := s.files("sudo-" + name)
		if err != nil {
			return err
		}
		defer m.off()
		if err := m.boot(ctx, "--network-namespace-path=/run/netns/"+network.Namespace(i+1)); err != nil {
			return err
		}
		if _, err := m.apt(now); err != nil {
			return err
		}
		machines = append(machines, m)
	}
	first, second := machines[0], machines[1]
	if _, err := first.near(s.round, "-keep", "before"); err != nil {
		return err
	}
	const lan = "sed -i '1i lan = true' /etc/cairn/cairn.toml"
	if err := first.whileStopped(lan); err != nil {
		return err
	}
	if _, err := first.do("cairn", "cluster", "invite"); err != nil {
		return err
	}
	secret, err := first.do("cairn", "cluster", "secret")
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(second.root, "root/secret"), []byte(secret), 0o600); err != nil {
		return err
	}
	if err := second.whileStopped(lan + "; cairn join " + network.PeerAddress(1) + " --secret-file /root/secret --data /var/lib/cairn"); err != nil {
		return err
	}
	if _, err := second.near(s.round, "-kafka=", "-find", "before"); err != nil {
		return err
	}
	second.off()
	if err := first.whileStopped("cairn cluster recover --data /var/lib/cairn --i-know-that-data-may-be-lost"); err != nil {
		return err
	}
	_, err = first.near(s.round, "-find", "before")
	return err
}

// whileStopped stops the service, runs a script as root, and starts the service again.
func (m *machine) whileStopped(script string) error {
	_, err := m.do("bash", "-ec", "systemctl stop cairn; "+script+"; systemctl start cairn")
	return err
}
