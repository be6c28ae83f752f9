package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/clients"
	"cairn/test/harness"
	"cairn/test/nodes/box"
)

// runOn runs a command in the directory home, through a node's Unix socket. It returns the standard
// output.
func runOn(ctx context.Context, binary, home string, node *box.Node, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, harness.Timeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = home, []string{"HOME=" + home, "CAIRN_DATA=" + node.Data()}, &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("cairn %s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}

// awaitOn repeats a command that changes nothing when it runs twice, until it succeeds.
func awaitOn(ctx context.Context, binary, home string, node *box.Node, args ...string) (out string, err error) {
	err = eventually(ctx, func() (err error) {
		out, err = runOn(ctx, binary, home, node, args...)
		return err
	})
	return out, err
}

// eventually repeats a check until it succeeds, for at most harness.Timeout.
func eventually(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, harness.Timeout)
	defer cancel()
	return clients.Until(ctx, check)
}

// awaitInSync waits until all nodes are registered, and all replicas are in sync.
func awaitInSync(ctx context.Context, at nodes) error {
	return withKafka(ctx, at.Kafka(), func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		return clients.Until(ctx, func() error {
			m, err := admin.Metadata(ctx)
			if err == nil && len(m.Brokers) != len(at) {
				err = fmt.Errorf("%d of %d brokers are registered", len(m.Brokers), len(at))
			}
			m.Topics.EachPartition(func(p kadm.PartitionDetail) {
				if p.Leader < 0 || len(p.ISR) != len(p.Replicas) {
					err = fmt.Errorf("%s-%d has leader %d and the ISR %v", p.Topic, p.Partition, p.Leader, p.ISR)
				}
			})
			return err
		})
	})
}
