package main

import (
	"context"
	"fmt"
	"time"

	"cairn/test/clients"
	"cairn/test/image/machine"
	"cairn/test/tutorial"
)

// services uses MQTT, a share group and the schema registry of a machine, over TLS and at a floating
// address. The same machine applies a site file and runs a transform.
func (s *suite) services(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, 8*time.Minute)
	defer cancel()
	_, settings, err := s.settings(ctx, dir, 1)
	if err != nil {
		return err
	}
	machines, err := s.machines(dir, 1, tutorial.ServiceSettings(machine.UnusedAddress)+settings)
	if err != nil {
		return err
	}
	defer cut(machines)
	if err := addSiteFile(ctx, dir, machines[0].Disk()); err != nil {
		return err
	}
	if err := together(ctx, machines); err != nil {
		return err
	}
	shell, err := s.adminShell(ctx, dir, machines[0])
	if err != nil {
		return err
	}
	if err := checkSiteFile(ctx, shell, machines[0].Disk()); err != nil {
		return err
	}
	const variables = `FLOATING=` + machine.UnusedAddress + `; REGISTRY=https://$FLOATING:8081
CURL_LOGIN="--cacert ca.pem -u admin:$(cat password)" MQTT_LOGIN="--cafile ca.pem -u admin -P $(cat password)"
`
	if err := clients.Until(ctx, func() error { return shell(variables+tutorial.ServicesReady, "[]") }); err != nil {
		return err
	}
	if err := shell(variables+tutorial.Services, tutorial.ServicesOutput); err != nil {
		return err
	}
	fmt.Println("ok     MQTT, a share group and the schema registry work, at a floating address")
	return transform(ctx, shell)
}
