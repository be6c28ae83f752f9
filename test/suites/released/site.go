package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"cairn/test/nodes/box"
	"cairn/test/nodes/fleet"
)

const (
	serveMax = 60 * time.Second // from a start until the nodes serve
	stopMax  = 30 * time.Second // from SIGTERM to the end
)

// site is one node or several, which keep their data and addresses while their build changes.
type site interface {
	// Start starts every node with a build, and waits until all serve.
	Start(ctx context.Context, binary string) error
	// Kill ends every node with SIGKILL.
	Kill()
	// Replace ends one node, with SIGTERM or SIGKILL, and starts it with another build. It waits
	// until the node serves.
	Replace(ctx context.Context, i int, binary string, kill bool) error
	// Kafka are the addresses for Kafka clients. There are none where ZooKeeper alone is served.
	Kafka() []string
	ZooKeeper() []string
}

// nodes serve both protocols. Several are joined to a cluster.
type nodes []*box.Node

func newNodes(dir string, count int) (site, error) {
	all, err := box.Join("", dir, count)
	return nodes(all), err
}

// newNodeOfDirectories has its partitions in two log directories, which its configuration names.
func newNodeOfDirectories(dir string, _ int) (site, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	config := filepath.Join(dir, "cairn.toml")
	text := fmt.Sprintf("[kafka]\n\"log.dirs\" = \"%s,%s\"\n", filepath.Join(dir, "first"), filepath.Join(dir, "second"))
	if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
		return nil, err
	}
	one, err := box.New(box.Config{Data: filepath.Join(dir, "data"), Log: filepath.Join(dir, "cairn.log"), Flags: []string{"--config", config}})
	return nodes{one}, err
}

func (n nodes) Start(ctx context.Context, binary string) error {
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	for _, one := range n {
		one.Use(binary)
		if err := one.Spawn(); err != nil {
			return err
		}
	}
	for i, one := range n {
		if err := one.Ready(ctx); err != nil {
			return fmt.Errorf("node %d: %w", i+1, err)
		}
	}
	return nil
}

func (n nodes) Kill() {
	for _, one := range n {
		one.Kill()
	}
}

func (n nodes) Replace(ctx context.Context, i int, binary string, kill bool) error {
	one := n[i]
	if kill {
		one.Kill()
	} else if err := one.Stop(stopMax); err != nil {
		return fmt.Errorf("node %d: %w", i+1, err)
	}
	one.Use(binary)
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	if err := one.Start(ctx); err != nil {
		return fmt.Errorf("node %d: %w", i+1, err)
	}
	return nil
}

func (n nodes) Kafka() (all []string) {
	for _, one := range n {
		all = append(all, one.Kafka)
	}
	return all
}

func (n nodes) ZooKeeper() (all []string) {
	for _, one := range n {
		all = append(all, one.ZooKeeper)
	}
	return all
}

// ensemble is servers that a zoo.cfg sets up.
type ensemble struct{ *fleet.Fleet }

func newEnsemble(dir string, count int) (site, error) {
	f, err := fleet.New(fleet.Config{Dir: dir, Servers: count, Program: fleet.Cairn("")})
	return ensemble{f}, err
}

func (e ensemble) Start(ctx context.Context, binary string) error {
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	e.Use(fleet.Cairn(binary))
	return e.Fleet.Start(ctx)
}

func (e ensemble) Replace(ctx context.Context, i int, binary string, kill bool) error {
	one := e.Servers[i]
	if kill {
		one.Kill()
	} else if err := one.Stop(one.PID(), stopMax); err != nil {
		return fmt.Errorf("server %d: %w", i+1, err)
	}
	one.Use(fleet.Cairn(binary))
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	return errors.Join(one.Spawn(), one.Ready(ctx))
}

func (e ensemble) Kafka() []string     { return nil }
func (e ensemble) ZooKeeper() []string { return e.Addresses() }
