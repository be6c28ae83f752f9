package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/nodes/box"
)

// startTimeout is how long a node may take to serve, also under strace.
const startTimeout = 60 * time.Second

// start starts a node with its data below dir and waits until it serves. The caller kills it.
func (s *suite) start(ctx context.Context, dir string, prefix, flags []string) (*box.Node, error) {
	node, err := box.New(box.Config{
		Binary: s.cairn, Data: filepath.Join(dir, "data"), Log: filepath.Join(s.dir, filepath.Base(dir)+".log"), Prefix: prefix, Flags: flags,
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := node.Start(ctx); err != nil {
		node.Kill()
		return nil, err
	}
	return node, nil
}

// topic makes a topic and waits until it is led.
func topic(ctx context.Context, node *box.Node, name string, partitions int32, replicas int16, settings map[string]string) error {
	return admin(ctx, node, func(ctx context.Context, client *kadm.Client) error {
		requested := map[string]*string{}
		for name, value := range settings {
			requested[name] = &value
		}
		if _, err := client.CreateTopic(ctx, partitions, replicas, requested, name); err != nil {
			return fmt.Errorf("create topic %s: %w", name, err)
		}
		for {
			ends, err := client.ListEndOffsets(ctx, name)
			if err == nil && ends.Error() == nil && len(ends[name]) == int(partitions) {
				return nil
			}
			if err := pause(ctx, 20*time.Millisecond); err != nil {
				return fmt.Errorf("topic %s has no leader: %w", name, err)
			}
		}
	})
}

// admin asks a node.
func admin(ctx context.Context, node *box.Node, do func(context.Context, *kadm.Client) error) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Kafka))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return do(ctx, kadm.NewClient(client))
}

// pause waits, and returns an error if the context ends meanwhile.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
