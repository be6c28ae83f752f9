package main

import (
	"context"
	"errors"

	"cairn/test/clients"
	"cairn/test/tutorial"
)

// floating is on a link inside the machine's private network.
const floating = "192.0.2.50"

// enableServices gives the machine a link, and follows the manual. Its argument is the settings.
const enableServices = `ip link add lan type veth peer name switch; ip address add 192.0.2.2/24 dev lan
ip link set lan up; ip link set switch up
printf 'data = "/var/lib/cairn"\nlan = true\nanonymous = true\n%s' "$0" >/etc/cairn/cairn.toml
install -D -m 644 -t /etc/systemd/system/cairn.service.d /usr/share/cairn/floating-ip.conf
systemctl daemon-reload; systemctl restart cairn`

// services uses MQTT, a share group, the schema registry and a floating address under the packaged unit.
func (s *suite) services(ctx context.Context) error {
	deb, err := one(s.packages, ".deb")
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, "services")
	if err != nil {
		return err
	}
	defer m.off()
	if _, err := m.apt(deb); err != nil {
		return err
	}
	if _, err := m.do("sh", "-ec", enableServices, tutorial.ServiceSettings(floating)); err != nil {
		return err
	}
	shell := func(script, want string) error {
		const variables = `cd "$0/var/tmp"; PATH=$PATH:$0/usr/bin FLOATING=` + floating + `; REGISTRY=http://$FLOATING:8081; `
		out, err := m.near("sh", "-ec", variables+script, m.root)
		return errors.Join(err, reports(out, want))
	}
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	if err := clients.Until(ctx, func() error { return shell(tutorial.ServicesReady, "[]") }); err != nil {
		return err
	}
	return shell(tutorial.Services, tutorial.ServicesOutput)
}
