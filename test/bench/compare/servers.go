package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/platform/loopback"
	"cairn/test/nodes/box"
	"cairn/test/nodes/fleet"
	"cairn/test/nodes/process"
)

// This file holds the complete configuration of every server.

var (
	cairnProgram = program{need: "cairn", client: librdkafka, settle: 12 * time.Second, // a log's first checkpoint takes up to 10 s
		start: func(ctx context.Context, o *options, c *cluster) error { return startCairn(ctx, o.cairn, c) }}
	latestProgram = program{need: "latest", client: librdkafka, settle: cairnProgram.settle,
		start: func(ctx context.Context, o *options, c *cluster) error { return startCairn(ctx, o.latest, c) }}
	kafkaProgram = program{need: "kafka", client: librdkafka, warmUp: 45 * time.Second, settle: time.Second, start: startKafka}
	natsProgram  = program{need: "nats",
		start: func(ctx context.Context, o *options, c *cluster) error { return startNATS(ctx, o.nats, c, "") }}
	natsSyncProgram = program{need: "nats",
		start: func(ctx context.Context, o *options, c *cluster) error {
			return startNATS(ctx, o.nats, c, "sync_interval: always")
		}}
	cairnZooKeeperProgram = program{need: "cairn", client: goZookeeper,
		start: func(ctx context.Context, o *options, c *cluster) error {
			return startEnsemble(ctx, fleet.Cairn(o.cairn, "--memory", "512MiB"), c)
		}}
	latestZooKeeperProgram = program{need: "latest", client: goZookeeper,
		start: func(ctx context.Context, o *options, c *cluster) error {
			return startEnsemble(ctx, fleet.Cairn(o.latest, "--memory", "512MiB"), c)
		}}
	zooKeeperProgram = program{need: "zookeeper", client: goZookeeper, warmUp: 25 * time.Second,
		start: func(ctx context.Context, o *options, c *cluster) error {
			return startEnsemble(ctx, fleet.ZooKeeper(o.zookeeper, "-Xmx512m", noPerfData), c)
		}}
)

// noPerfData keeps a killed JVM from leaving a file in /tmp.
const noPerfData = "-XX:+PerfDisableSharedMem"

// addresses returns free loopback addresses.
func addresses(count int) (all []string, err error) {
	all = make([]string, count)
	for i := range all {
		if all[i], err = loopback.Address(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// spawn starts the process of a node.
func (c *cluster) spawn(node int, args ...string) error {
	p := new(process.Process)
	c.servers = append(c.servers, p)
	return p.Start(c.log(node), nil, slices.Concat(c.prefix, args)...)
}

// await retries ready until it succeeds. It fails at once if a server exits.
func (c *cluster) await(ctx context.Context, ready func(context.Context) error) error {
	var exited error
	err := retry(ctx, func(ctx context.Context) error {
		if _, exited = c.usage(); exited != nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		return ready(ctx)
	})
	if exited != nil {
		return exited
	}
	return err
}

// startCairn runs cairn with its default settings.
func startCairn(ctx context.Context, binary string, c *cluster) error {
	links, err := addresses(c.nodes)
	if err != nil {
		return err
	}
	var nodes []*box.Node
	var brokers []string
	for i, data := range c.data {
		config := box.Config{Binary: binary, Data: data, Log: c.log(i), Prefix: c.prefix}
		if c.nodes > 1 {
			config.Flags = []string{"--node", strconv.Itoa(i + 1), "--join", strings.Join(links, ",")}
		}
		node, err := box.New(config)
		if err != nil {
			return err
		}
		nodes, brokers, c.servers = append(nodes, node), append(brokers, node.Kafka), append(c.servers, node)
		if err := node.Spawn(); err != nil {
			return err
		}
	}
	for _, node := range nodes {
		if err := node.Ready(ctx); err != nil {
			return err
		}
	}
	return connectKafka(ctx, c, brokers)
}

// kafkaSettings differ from Kafka's defaults in four ways, none of which slows Kafka down:
//   - The controller writes no empty record every 500 ms, which would count as wear.
//   - The files of deleted topics are removed at once, and not during a later trial.
//   - A write with acks=all needs two of three replicas, as in cairn.
//   - The topics of groups have one replica, so that share groups work on one node.
const kafkaSettings = `process.roles=broker,controller
node.id=%d
controller.quorum.voters=%s
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://%s,CONTROLLER://%s
log.dirs=%s
metadata.max.idle.interval.ms=0
log.initial.task.delay.ms=100
log.segment.delete.delay.ms=100
min.insync.replicas=%d
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
`

// kafkaJVM has the collector flags of kafka-server-start.sh. The class path has no logging
// backend, so Kafka writes no log.
var kafkaJVM = []string{"java", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
	"-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", noPerfData}

// startKafka runs Kafka in KRaft mode. Each node is both a broker and a controller.
func startKafka(ctx context.Context, o *options, c *cluster) error {
	free, err := addresses(2 * c.nodes)
	if err != nil {
		return err
	}
	brokers, controllers := free[:c.nodes], free[c.nodes:]
	heap := []string{"-Xms1G", "-Xmx1G"} // as in kafka-server-start.sh
	if c.memoryMiB > 0 {
		heap = []string{fmt.Sprintf("-Xmx%dm", c.memoryMiB/2)}
	}
	var voters []string
	for i, address := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address))
	}
	for i, data := range c.data {
		path := filepath.Join(c.dir, fmt.Sprintf("node-%d.properties", i+1))
		settings := fmt.Sprintf(kafkaSettings, i+1, strings.Join(voters, ","), brokers[i], controllers[i], data, c.nodes/2+1)
		if err := os.WriteFile(path, []byte(settings), 0o644); err != nil {
			return err
		}
		format := exec.CommandContext(ctx, "java", "-XX:TieredStopAtLevel=1", noPerfData, "-cp", o.kafka,
			"kafka.tools.StorageTool", "format", "--cluster-id", "Y2Fpcm4tYmVuY2htYXJrcw", "--config", path)
		if out, err := format.CombinedOutput(); err != nil {
			return fmt.Errorf("format %s: %w: %s", data, err, out)
		}
		if err := c.spawn(i, slices.Concat(kafkaJVM, heap, []string{"-Djava.io.tmpdir=" + c.dir, "-cp", o.kafka, "kafka.Kafka", path})...); err != nil {
			return err
		}
	}
	return connectKafka(ctx, c, brokers)
}

// startNATS runs nats-server with JetStream. The setting is a line of the jetstream block.
func startNATS(ctx context.Context, binary string, c *cluster, setting string) error {
	free, err := addresses(2 * c.nodes)
	if err != nil {
		return err
	}
	clients, routes := free[:c.nodes], free[c.nodes:]
	for i, data := range c.data {
		config := fmt.Sprintf("server_name: %q\nlisten: %q\njetstream {\nstore_dir: %q\n%s\n}\n", strconv.Itoa(i), clients[i], data, setting)
		if c.nodes > 1 {
			config += fmt.Sprintf("cluster {\nname: bench\nlisten: %q\nroutes: [\"nats://%s\"]\n}\n", routes[i], strings.Join(routes, `", "nats://`))
		}
		path := filepath.Join(c.dir, fmt.Sprintf("node-%d.conf", i+1))
		if err := os.WriteFile(path, []byte(config), 0o644); err != nil {
			return err
		}
		if err := c.spawn(i, binary, "--config", path); err != nil {
			return err
		}
	}
	return connectNATS(ctx, c, clients)
}

// startEnsemble runs cairn or ZooKeeper from the same zoo.cfg, which has forceSync=yes.
func startEnsemble(ctx context.Context, program fleet.Program, c *cluster) error {
	for i, data := range c.data { // the fleet expects each server's data and output at these paths
		home := filepath.Join(c.dir, fmt.Sprintf("server-%d", i+1))
		if err := os.Mkdir(home, 0o755); err != nil {
			return err
		}
		for name, target := range map[string]string{"data": data, "output.log": c.log(i)} {
			if err := os.Symlink(target, filepath.Join(home, name)); err != nil {
				return err
			}
		}
	}
	f, err := fleet.New(fleet.Config{Dir: c.dir, Servers: c.nodes, Program: program})
	if err != nil {
		return err
	}
	for _, s := range f.Servers {
		c.servers = append(c.servers, s)
	}
	if err := f.Start(ctx); err != nil {
		return err
	}
	leader, err := f.Leader()
	if err != nil {
		return err
	}
	return connectZooKeeper(c, leader.Client)
}
