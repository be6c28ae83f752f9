package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"cairn/test/clients"
	"cairn/test/nodes/boxes"
)

// three upgrades all machines of a cluster at once, as unattended-upgrades may. Each node waits for
// its turn, so clients must notice nothing.
func (s *suite) three(ctx context.Context) (err error) {
	now, old, err := s.debs()
	if err != nil {
		return err
	}
	network, err := boxes.NewNetwork(0)
	if err != nil {
		return err
	}
	var machines []*machine
	defer func() {
		_ = all(machines, func(_ int, m *machine) error { m.off(); return nil })
		err = errors.Join(err, network.Close())
	}()
	var join, kafka, zookeeper, data []string
	for node := 1; node <= boxes.Count; node++ {
		join = append(join, fmt.Sprintf("%q", network.PeerAddress(node)+":9601"))
		kafka = append(kafka, network.ClientAddress(node)+":9092")
		zookeeper = append(zookeeper, network.ClientAddress(node)+":2181")
	}
	for node := 1; node <= boxes.Count; node++ {
		m, err := s.files(fmt.Sprintf("node-%d", node))
		if err != nil {
			return err
		}
		machines, data = append(machines, m), append(data, filepath.Join(m.root, "var/lib/cairn"))
		settings := fmt.Sprintf("data = \"/var/lib/cairn\"\njoin = [%s]\nkafka-listen = %q\nzookeeper-listen = %q\n", strings.Join(join, ", "), kafka[node-1], zookeeper[node-1])
		if err := os.MkdirAll(filepath.Join(m.root, "etc/cairn"), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(m.root, "etc/cairn/cairn.toml"), []byte(settings), 0o644); err != nil {
			return err
		}
		if err := m.boot(ctx, "--network-namespace-path=/run/netns/"+network.Namespace(node)); err != nil {
			return err
		}
	}
	install := func(deb string) error {
		return all(machines, func(_ int, m *machine) error {
			_, err := m.apt(deb, "-o", "Dpkg::Options::=--force-confold")
			return err
		})
	}
	if err := install(old); err != nil {
		return err
	}
	for _, m := range machines {
		if err := m.runs(ctx, versionOf(old), 0); err != nil {
			return err
		}
	}
	load, err := clients.Start(ctx, kafka, zookeeper)
	if err != nil {
		return err
	}
	defer load.Close()
	if err := install(now); err != nil {
		return err
	}
	if err := all(machines, func(node int, m *machine) error {
		if err := m.runs(ctx, versionOf(now), 1); err != nil {
			return fmt.Errorf("node %d: %w", node+1, err)
		}
		return nil
	}); err != nil {
		return err
	}
	if err := load.Whole(ctx); err != nil {
		return err
	}
	if err := load.Judge(ctx, data); err != nil {
		return err
	}
	if faults := load.Faults(); len(faults) > 0 {
		return errors.New(strings.Join(faults, "\n"))
	}
	return nil
}

// all does something with every machine at the same time.
func all(machines []*machine, do func(int, *machine) error) error {
	errs := make([]error, len(machines))
	var group sync.WaitGroup
	for i, m := range machines {
		group.Go(func() { errs[i] = do(i, m) })
	}
	group.Wait()
	return errors.Join(errs...)
}
