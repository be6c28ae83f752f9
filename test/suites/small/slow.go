package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/engine/control/doctor"
	"cairn/engine/ensemble"
	"cairn/test/bench/frames"
	"cairn/test/bench/load"
	"cairn/test/budget"
	"cairn/test/nodes/box"
)

const (
	// flushMicroseconds is how much longer each flush takes: a bad SD card's time.
	flushMicroseconds = 20_000
	slowTurns         = 2
)

// slowly is the command that runs another one whose flushes are slow.
func slowly() []string {
	return []string{"strace", "-f", "-qq", "--seccomp-bpf", "-o", "/dev/null", "-e", "trace=fdatasync", "-e", fmt.Sprintf("inject=fdatasync:delay_exit=%d", flushMicroseconds),
		"setpriv", "--pdeathsig", "KILL"} // what runs under strace would outlive it
}

// slowDisk compares durable produce with the floor of group commit where a flush takes 20 ms, has
// three nodes work on such disks, and asks the doctor.
func (s *suite) slowDisk(ctx context.Context, dir string) ([]figure, error) {
	ratio, ours, floor, err := s.slowProduce(ctx, dir)
	figures := []figure{
		{name: "durable produce, part of what the floor takes", value: ratio, least: budget.SlowDiskShare, speed: true},
		{name: "durable produce, 64 requests of 1 KiB in flight", value: ours, unit: "/s"},
		{name: "the floor", value: floor, unit: "/s"},
	}
	if err != nil {
		return nil, err
	}
	more, err := s.slowNodes(ctx, dir)
	return append(figures, more...), err
}

// slowProduce measures cairn and the floor in turns.
func (s *suite) slowProduce(ctx context.Context, dir string) (ratio, ours, floor float64, err error) {
	node, err := s.start(ctx, dir, slowly(), nil)
	if err != nil {
		return 0, 0, 0, err
	}
	defer node.KillTraced()
	if err := topic(ctx, node, "slow", 1, 1, nil); err != nil {
		return 0, 0, 0, err
	}
	beside, end, err := s.startFloor(ctx, dir)
	if err != nil {
		return 0, 0, 0, err
	}
	defer end()
	batch := frames.Batch(1, 1<<10, 1)
	request := frames.Produce("slow", 0, batch)
	for range slowTurns {
		for address, sum := range map[string]*float64{node.Kafka: &ours, beside: &floor} {
			got, err := load.Run(ctx, load.Plan{
				Address: address, Connections: 4, Window: 16, WarmUp: time.Second, Measure: s.watched(4*time.Second, 20*time.Second),
				Talker: func(int) load.Talker { return &load.Producer{Request: request, Topic: "slow", Batch: len(batch)} },
			})
			if err != nil {
				return 0, 0, 0, err
			}
			*sum += got.PerSecond() / slowTurns
		}
	}
	return ours / floor, ours, floor, nil
}

// startFloor starts the bench's floor program on a slow disk. It ends when its input does.
func (s *suite) startFloor(ctx context.Context, dir string) (address string, end func(), err error) {
	args := append(slowly(), s.floor, "produce", "-topic", "slow", "-file", filepath.Join(dir, "floor.log"))
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return "", nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return "", nil, err
	}
	if err := cmd.Start(); err != nil {
		return "", nil, fmt.Errorf("start the floor: %w", err)
	}
	end = func() {
		in.Close()
		_ = cmd.Wait()
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		end()
		return "", nil, fmt.Errorf("the floor does not listen: %w", err)
	}
	return strings.TrimSpace(line), end, nil
}

// slowNodes has three nodes on slow disks take records, and looks for elections and for what the
// doctor says.
func (s *suite) slowNodes(ctx context.Context, dir string) ([]figure, error) {
	nodes, err := box.Join(s.cairn, dir, 3, slowly()...)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		defer n.KillTraced()
		if err := n.Spawn(); err != nil {
			return nil, err
		}
	}
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, n := range nodes {
		if err := n.Ready(starting); err != nil {
			return nil, err
		}
	}
	if err := topic(ctx, nodes[0], "slow", 1, 3, nil); err != nil {
		return nil, err
	}
	before, err := term(nodes[0])
	if err != nil {
		return nil, err
	}
	leader, err := leaderOf(ctx, nodes[0], "slow")
	if err != nil {
		return nil, err
	}
	batch := frames.Batch(1, 1<<10, 1)
	request := frames.Produce("slow", 0, batch)
	got, err := load.Run(ctx, load.Plan{
		Address: leader, Connections: 4, Window: 16, WarmUp: time.Second, Measure: s.watched(20*time.Second, 5*time.Minute),
		Talker: func(int) load.Talker { return &load.Producer{Request: request, Topic: "slow", Batch: len(batch)} },
	})
	if err != nil {
		return nil, err
	}
	after, err := term(nodes[0])
	if err != nil {
		return nil, err
	}
	named := 0
	for _, n := range nodes {
		if reports(n, "slow disk") {
			named++
		}
	}
	return []figure{
		{name: "three nodes: durable produce to all of them", value: got.PerSecond(), unit: "/s", least: 1},
		{name: "three nodes: elections under load", value: float64(after - before), unit: "times", never: true},
		{name: "nodes whose doctor names the slow disk", value: float64(named), unit: "of 3", least: 3},
	}, nil
}

// term is the ensemble's, which each election raises.
func term(n *box.Node) (uint64, error) {
	body, err := n.Get("/cluster")
	if err != nil {
		return 0, err
	}
	var c ensemble.Cluster
	err = json.Unmarshal(body, &c)
	return c.Term, err
}

// reports tells whether a node's doctor has found something with these words.
func reports(n *box.Node, words string) bool {
	body, err := n.Get("/doctor")
	if err != nil {
		return false
	}
	var report doctor.Report
	if json.Unmarshal(body, &report) != nil {
		return false
	}
	for _, f := range report.Findings {
		if strings.Contains(f.Text, words) {
			return true
		}
	}
	return false
}

// leaderOf is where the leader of a topic's partition 0 takes clients.
func leaderOf(ctx context.Context, n *box.Node, topic string) (address string, err error) {
	err = admin(ctx, n, func(ctx context.Context, client *kadm.Client) error {
		all, err := client.Metadata(ctx, topic)
		if err != nil {
			return err
		}
		leader := all.Topics[topic].Partitions[0].Leader
		for _, b := range all.Brokers {
			if b.NodeID == leader {
				address = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
				return nil
			}
		}
		return fmt.Errorf("nobody leads %s", topic)
	})
	return address, err
}
