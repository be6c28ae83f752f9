package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cairn/configs"
	"cairn/engine/broker"
	"cairn/engine/broker/settings"
	"cairn/engine/datadir"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/engine/limits"
	"cairn/engine/node"
	"cairn/platform/discovery"
	"cairn/platform/heap"
	"cairn/platform/host"
	"cairn/platform/plaintext"
	"cairn/platform/service"
	"cairn/platform/vfs"
)

func startCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "start", Short: "Start a node: Kafka on :9092, ZooKeeper on :2181, HTTP on :9600", Args: cobra.NoArgs,
		Long: "Start a node. With nothing said it keeps its data in ./cairn-data and listens on loopback. Every flag is also a\n" +
			"key of cairn.toml (--config) and a variable: --data is CAIRN_DATA.",
		Example: "  cairn start\n  cairn start --data /var/lib/cairn --lan\n  cairn start --zoo-cfg /etc/zookeeper/conf/zoo.cfg\n" +
			"  cairn start --lan --join node-1.lan:9601 --join node-2.lan:9601 --join node-3.lan:9601",
	}
	d := configs.Defaults()
	f := c.Flags()
	f.String("config", os.Getenv("CAIRN_CONFIG"), "configuration file in TOML")
	f.String("data", d.Data, "directory of everything that the node keeps")
	f.String("kafka-listen", d.KafkaListen, "address for Kafka clients")
	f.String("kafka-advertise", "", "host:port that Kafka clients are told; default is the address that they came in on")
	f.String("zookeeper-listen", d.ZooKeeperListen, "address for ZooKeeper clients")
	f.String("http-listen", d.HTTPListen, "address for metrics, health and ZooKeeper's admin commands")
	f.StringSlice("join", nil, "host:port of every node of the cluster, this one among them, in the same order on all; repeated or with commas")
	f.Int("node", 0, "which of --join this node is, from 1 on; default is the one whose address is this host's, with the port of --link-listen")
	f.Int("box", 0, "the same as --node")
	f.String("link-listen", d.LinkListen, "address for the other nodes of the cluster; default is its own of --join")
	f.String("secret-file", "", "file with a cluster's secret: a machine that belongs to none looks for it on the LAN, and at the addresses of --join")
	f.Int("expect", 0, "how many machines with that secret found the cluster, all that are switched on at the beginning; 0: only join one")
	f.Bool("lan", false, "listen on all interfaces where no address is given")
	f.String("zoo-cfg", "", "Apache ZooKeeper's zoo.cfg: the ZooKeeper wing alone, set up by it")
	f.Bool("linearizable-reads", false, "ZooKeeper reads wait for a round among the servers, so that none shows an old value")
	f.Bool("require-data", false, "start only where a node has its data already: a disk that is not mounted is no new node")
	f.Bool("heed-settings", false, "honour each setting, or refuse to start, on data of the first release too")
	f.Bool("public-metrics", false, "/metrics asks nobody for a login, though the cluster has users")
	f.Bool("skip-busy-ports", false, "leave out a port for clients that another program has, until it is free")
	f.String("roles", d.Roles, "what to serve: kafka, zookeeper, or both with a comma")
	f.String("log-level", d.LogLevel, "debug, info, warn or error")
	f.String("memory", "", "how much memory to use, such as 512MiB; default is a share of the host's")
	f.String("clock", "", "trusted: the wall clock is right, retention by time may rely on it")
	f.String("slow-requests", "", "log requests that take longer than this, such as 500ms, and what the time went to")
	check := f.Bool("check", false, "say whether the settings are right, and start nothing")
	c.RunE = func(c *cobra.Command, _ []string) error {
		cfg, err := configuration(c)
		if err == nil && *check {
			err = printCheck(newPrinter(c), cfg)
		}
		if err != nil {
			return &exitError{exitUsage, err}
		}
		if *check {
			return nil
		}
		return start(c.Context(), cfg, c.OutOrStdout(), c.ErrOrStderr())
	}
	return c
}

// configuration gathers file, variables and flags, the later ones winning.
func configuration(c *cobra.Command) (*configs.Config, error) {
	cfg := configs.Defaults()
	if name, _ := c.Flags().GetString("config"); name != "" {
		if err := cfg.ReadFile(name); err != nil {
			return nil, err
		}
	}
	if err := cfg.ReadEnvironment(os.Environ()); err != nil {
		return nil, err
	}
	for _, name := range configs.Names() {
		if flag := c.Flags().Lookup(name); flag != nil && flag.Changed {
			value := flag.Value.String()
			if list, ok := flag.Value.(pflag.SliceValue); ok {
				value = strings.Join(list.GetSlice(), ",")
			}
			if err := cfg.Set(name, value); err != nil {
				return nil, err
			}
		}
	}
	return &cfg, cfg.Finish()
}

// timerSlack is half of the shortest sleep that anything here asks for, which is a millisecond.
const timerSlack = 500 * time.Microsecond

// start runs a box until a signal, or until it can serve no more.
func start(ctx context.Context, cfg *configs.Config, out, logs io.Writer) error {
	level, err := cfg.Level()
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: level}))
	nodeConfig, err := nodeConfig(cfg, log)
	if err != nil {
		return err
	}
	// A damaged identity is for node.Open to repair or report: it decides what is valid.
	if _, err := datadir.Read(vfs.OS(), nodeConfig.Data); err == nil {
		if _, err := validate(cfg, nodeConfig); err != nil {
			return err
		}
	}
	for _, u := range cfg.Unkept {
		log.Warn("setting without effect", "setting", u.Name, "reason", u.Why)
		nodeConfig.Unkept = append(nodeConfig.Unkept, settings.Unkept{Name: u.Name, Why: u.Why})
	}
	ctx = service.StopContext(ctx)
	site := &discovery.Network{Waiting: func(what string) { tellWaiting(log, what) }}
	if cfg.SecretFile != "" {
		if nodeConfig.Secret, err = secretIn(cfg.SecretFile); err != nil {
			return err
		}
	} else if len(cfg.Join) > 0 {
		if err := joinConfig(ctx, &nodeConfig, cfg, site, log); err != nil {
			return unlessStopped(ctx, log, err)
		}
	}
	var keeper *heap.Keeper
	if os.Getenv("GOGC") == "" {
		keeper = heap.Keep(nodeConfig.Limits.GarbageBytesMax)
		defer keeper.Stop()
	}
	if err := host.TimerSlack(timerSlack); err != nil {
		log.Debug("timers keep their slack: a small request costs more", "error", err)
	}
	l := &life{cfg: cfg, site: site, keeper: keeper, log: log, out: out, restarts: service.RestartRequests()}
	defer l.presence.end()
	for {
		if nodeConfig.Secret != nil {
			if err := l.form(ctx, nodeConfig); errors.Is(err, errUpgrade) {
				return nil
			} else if err != nil {
				return unlessStopped(ctx, log, err)
			}
		}
		err := l.live(ctx, nodeConfig)
		if !livesOn(err) || ctx.Err() != nil {
			return err
		}
		log.Warn("starting anew", "reason", err)
	}
}

// tellWaiting says what a start waits for, "" when it waits no more, to whoever reads the log and
// to the service manager.
func tellWaiting(log *slog.Logger, what string) {
	if what == "" {
		log.Info("the network is there: the start goes on")
		_ = service.Notify("STATUS=starting") // for people; the start does not need it
		return
	}
	log.Warn("waiting for the network", "for", what)
	tellStart("waiting for " + what)
}

// tellStart tells the service manager that the start takes longer: until the next word, and again
// as long.
func tellStart(status string) {
	_ = service.Notify("STATUS=" + status + "\nEXTEND_TIMEOUT_USEC=120000000") // for people; the start does not need it
}

// unlessStopped is the error of a start, or nil where it is that somebody stopped it.
func unlessStopped(ctx context.Context, log *slog.Logger, err error) error {
	if ctx.Err() == nil || !errors.Is(err, context.Cause(ctx)) {
		return err
	}
	log.Info("stopped before the start was done", "reason", context.Cause(ctx))
	return nil
}

// nodeConfig turns the settings into what a box is made of.
func nodeConfig(cfg *configs.Config, log *slog.Logger) (node.Config, error) {
	facts, err := host.Read()
	if err != nil {
		return node.Config{}, err
	}
	memory, err := cfg.MemoryBytes()
	if err != nil {
		return node.Config{}, err
	}
	if memory == 0 {
		memory = facts.MemoryBytes / 4 // the rest is the page cache's, and other programs'
	}
	bounds := limits.Derive(memory)
	if err := bounds.Check(); err != nil {
		return node.Config{}, err
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(bounds.Memory))
	}
	log.Debug("memory", "bytes", bounds.Memory, "of", facts.MemoryBytes, "from", facts.MemoryFrom, "cpus", facts.CPUs)
	data, err := filepath.Abs(cfg.Data)
	if err != nil {
		return node.Config{}, err
	}
	if cfg.RequireData {
		if id, err := datadir.Read(vfs.OS(), data); err != nil || id.Number == 0 {
			return node.Config{}, errors.Join(fmt.Errorf("no node has its data in %s, and require-data wants one: is that disk mounted?", data), err)
		}
	}
	slow, err := cfg.SlowFrom()
	if err != nil {
		return node.Config{}, err
	}
	nc := node.Config{
		Version: version, Data: data, HTTP: cfg.HTTPListen, HTTPLogin: cfg.AsksLogin("http-listen"), PublicMetrics: cfg.PublicMetrics, HeedSettings: cfg.HeedSettings,
		Limits: bounds, CPUs: facts.CPUs, ClockTrusted: cfg.Clock == "trusted", SlowRequests: slow,
	}
	if cfg.ZooCfg != "" {
		return zooConfig(nc, cfg, log)
	}
	if cfg.HasRole(configs.RoleZooKeeper) && cfg.ZooKeeperListen != "" {
		nc.ZooKeeper = &node.ZooKeeper{
			Listen: cfg.ZooKeeperListen, Login: cfg.AsksLogin("zookeeper-listen"), LinearizableReads: cfg.LinearizableReads,
		}
	}
	if cfg.HasRole(configs.RoleKafka) && cfg.KafkaListen != "" {
		if nc.Kafka, err = kafkaConfig(cfg); err != nil {
			return nc, err
		}
	}
	return nc, nil
}

func kafkaConfig(cfg *configs.Config) (*broker.Asked, error) {
	s, err := cfg.KafkaStartup()
	return &broker.Asked{
		Listen: s.Listen, ListenChosen: s.ListenChosen, Secure: s.Secure, AdvertisedHost: s.AdvertisedHost, AdvertisedPort: s.AdvertisedPort, Settings: s.Settings,
	}, err
}

// zooConfig sets the ZooKeeper wing up from ZooKeeper's own file. Kafka serves too only where its
// address was given.
func zooConfig(nc node.Config, cfg *configs.Config, log *slog.Logger) (node.Config, error) {
	file, err := zoocfg.Load(zoocfg.Source{
		File: cfg.ZooCfg, JVMFlags: []string{os.Getenv("SERVER_JVMFLAGS"), os.Getenv("JVMFLAGS")}, ReadFile: plaintext.ReadFile,
	})
	if err != nil {
		return nc, err
	}
	for _, w := range file.Warnings {
		log.Warn(w, "file", cfg.ZooCfg)
	}
	data, http := nc.Data, nc.HTTP
	nc.TakeFile(file)
	nc.ZooKeeper.LinearizableReads = cfg.LinearizableReads
	if cfg.Given("data") {
		nc.Data = data
	}
	if cfg.Given("http-listen") {
		nc.HTTP = http
	}
	if cfg.Given("zookeeper-listen") {
		nc.ZooKeeper.Listen = cfg.ZooKeeperListen
	}
	if cfg.Given("kafka-listen") {
		nc.Kafka, err = kafkaConfig(cfg)
	}
	return nc, err
}
