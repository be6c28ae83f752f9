package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"cairn/test/nodes/box"
)

// witnessed is two data nodes, followed by a witness.
type witnessed struct{ nodes }

func newWitnessed(dir string, count int) (site, error) {
	all, err := box.Join("", dir, count)
	if err != nil {
		return nil, err
	}
	all[count-1].AddFlags("--witness")
	return witnessed{all}, nil
}

func (w witnessed) dataNodes() nodes    { return w.nodes[:len(w.nodes)-1] }
func (w witnessed) Kafka() []string     { return w.dataNodes().Kafka() }
func (w witnessed) ZooKeeper() []string { return w.dataNodes().ZooKeeper() }

// checkWitness upgrades a data node, the witness, and the other data node. Each data node is down for
// a while, so that the other depends on the witness's vote: first the release's, then the new build's.
func (s *suite) checkWitness(ctx context.Context) error {
	const topic, recordsPerRound = "readings", 10
	home := filepath.Join(s.dir, "witness")
	made, err := newWitnessed(home, 3)
	if err != nil {
		return err
	}
	defer made.Kill()
	data, produced := made.(witnessed).dataNodes(), 0
	inSync := func() error { return awaitInSync(ctx, data) }
	// serves adds records through one node, and reads all records from it.
	serves := func(i int) step {
		return func() error {
			produced += recordsPerRound
			if err := produceNumbers(ctx, data[i:i+1], topic, produced-recordsPerRound, produced); err != nil {
				return fmt.Errorf("produce through node %d: %w", i+1, err)
			}
			var want strings.Builder
			for _, record := range numbers(0, produced) {
				fmt.Fprintln(&want, record.ID)
			}
			if got, err := awaitOn(ctx, s.new, home, data[i], "consume", topic, "--to-end"); got != want.String() {
				return errors.Join(err, fmt.Errorf("node %d has the records %q, want %q", i+1, got, &want))
			}
			return nil
		}
	}
	kill := func(i int) step { return func() error { data[i].Kill(); return nil } }
	upgrade := func(i int) step { return func() error { return made.Replace(ctx, i, s.new, true) } }
	create := func() error {
		_, err := awaitOn(ctx, s.old, home, data[0], "topic", "create", topic, "--partitions", "1", "--if-not-exists")
		return err
	}
	s.scenario("two nodes and a witness are upgraded one by one, and either data node serves alone",
		func() error { return made.Start(ctx, s.old) }, inSync, create, serves(0), inSync,
		kill(0), serves(1), upgrade(0), inSync,
		upgrade(2), serves(0), inSync,
		kill(1), serves(0), upgrade(1), inSync, serves(1),
	)
	return nil
}
