package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/joining"
	"cairn/cmd/cairn/cli/nodeconfig"
	"cairn/cmd/cairn/command/server/logwriter"
	"cairn/configs"
	"cairn/engine/control/floor"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/datadir"
	"cairn/platform/discovery"
	"cairn/platform/heap"
	"cairn/platform/host"
	"cairn/platform/service"
	"cairn/platform/unixsocket"
	"cairn/platform/vfs"
)

// StartCommand returns `cairn start`.
func StartCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "start", Short: "Start a node: Kafka on :9092, ZooKeeper on :2181, HTTP on :9600", Args: noStartArgs,
		Long: "Start a node. By default it stores its data in ./cairn-data and listens only on loopback. Each\n" +
			"setting can also be given as a key in the configuration file (--config) or as an environment\n" +
			"variable: for example, --data is CAIRN_DATA.\n\n" +
			"With --json, the node prints one line with its addresses when it is ready.",
		Example: "  cairn start\n  cairn start --data /var/lib/cairn --lan\n  cairn start --temporary --json\n" +
			"  cairn start --zoo-cfg /etc/zookeeper/conf/zoo.cfg\n" +
			"  cairn start --lan --secret-file secret --join node-1.lan:9601,node-2.lan:9601,node-3.lan:9601",
	}
	d := configs.Defaults()
	f := c.Flags()
	f.String("config", os.Getenv("CAIRN_CONFIG"), "path of the TOML configuration file")
	f.String("data", d.Data, "directory in which the node stores all its data")
	f.String("kafka-listen", d.KafkaListen, "listen address for Kafka clients")
	f.String("kafka-advertise", "", "host:port advertised to Kafka clients (default: the address that the client connected to)")
	f.String("zookeeper-listen", d.ZooKeeperListen, "listen address for ZooKeeper clients")
	f.String("http-listen", d.HTTPListen, "listen address for the HTTP API: metrics, health checks and admin commands")
	f.String("schema-registry-listen", "", "listen address for the schema registry, such as :8081 (default: disabled)")
	f.StringSlice("http-hosts", nil, "further host names by which web browsers may reach the HTTP API, such as the name of a proxy or *.example.com (repeatable or comma-separated); IP addresses, localhost and the machine's own names always work")
	f.String("http-data", "", "who may use topics and znodes through the HTTP port: admins, or all clients that Kafka or ZooKeeper would accept (default: all in a new cluster, but admins with --zoo-cfg)")
	f.StringSlice("mqtt-listen", nil, "listen address for MQTT clients, such as :1883, which also accepts TLS and WebSocket (repeatable or comma-separated; default: MQTT is off)")
	f.String("mqtt-login", "", "whether MQTT clients must log in: required, which also applies on loopback and despite --anonymous, or optional, which is the same as --anonymous=mqtt")
	f.String("mqtt-keepalive-max", "", "longest keep-alive interval that the server grants to MQTT 5 clients, so that an idle client notices a failed node; 0 means no limit (default: 60s)")
	f.StringSlice("mqtt-origins", nil, "hosts whose web pages may use MQTT over WebSocket, such as panel.example.com or *.example.com (repeatable or comma-separated)")
	f.String("mqtt-certificate", "", "PEM file with the certificate and chain that the MQTT listeners present, RSA or EC; reloaded when it changes (default: an EC certificate from the cluster's CA)")
	f.String("mqtt-key", "", "PEM file with the private key of --mqtt-certificate (default: the key is in that file)")
	f.String("floating-ip", "", "virtual IPv4 address that moves to another node with this setting if its holder fails; choose an unused address of the nodes' subnet; requires CAP_NET_ADMIN and CAP_NET_RAW")
	f.StringSlice("join", nil, "host:port of every node of the cluster, including this one, in the same order on all nodes; a new cluster on the network also needs --secret-file (repeatable or comma-separated)")
	f.Int("node", 0, "this node's ID, which is its position in the --join list, starting at 1 (default: the position of the entry that has this machine's address and the port of --link-listen)")
	f.String("link-listen", d.LinkListen, "listen address for connections from other nodes; with --join and no secret, the default is this node's address in that list")
	f.String("link-advertise", "", "host:port at which other nodes reach this node, such as a stable DNS name or an address outside NAT (only with --secret-file); if an offline node has the same address, this node replaces it (default: the address from which this node connects)")
	f.String("secret-file", "", "file that contains the cluster's join secret (see cairn cluster secret new, and cairn cluster invite); a node that is not yet in a cluster uses this secret to form or join one with the nodes that it finds on the LAN or at the --join addresses")
	f.Int("expect", 0, "number of nodes in a new cluster. With --secret-file, the nodes form the cluster once that many have found each other, and 0 means that this node only joins an existing cluster. Without --secret-file, 1 declares that the node is meant to run alone, even if another cluster lists its address (default: the number of nodes in --join if this node is one of them, otherwise 0)")
	f.String("site-file", "", "site file with the cluster's topics, users, ACLs and connectors, which the cluster applies once; its variables are read from site-variables.toml in the same directory")
	f.String("admin-name", "", "name of an admin to create if the cluster has none")
	f.String("admin-password-file", "", "file that contains the password of --admin-name")
	f.Bool("admin-secure", false, "enable the security policy after creating the admin; ignored if the cluster has or has had a policy")
	f.Bool("lan", false, "listen on all network interfaces instead of loopback, except for listeners that have an explicitly configured address; clients on other machines need TLS, a login and an ACL")
	f.StringSlice("anonymous", nil, "let clients on other machines connect without TLS, a login or an ACL; to open only some protocols, list them, as in --anonymous=mqtt,http (kafka, zookeeper, mqtt, http or schema-registry); administration still needs a login")
	f.Lookup("anonymous").NoOptDefVal = "true"
	f.String("zoo-cfg", "", "path of an Apache ZooKeeper zoo.cfg; the node serves ZooKeeper as configured by that file, and serves Kafka only if --kafka-listen, --server-properties or --kafka-variables is set")
	f.String("server-properties", "", "path of an Apache Kafka server.properties, whose broker settings the node applies")
	f.Bool("kafka-variables", false, "apply the KAFKA_* and KAFKA_CFG_* environment variables of Kafka's container images")
	f.Bool("linearizable-reads", false, "make ZooKeeper reads linearizable: each read waits for a round trip between nodes and is never stale")
	f.Bool("require-data", false, "refuse to start if the data directory contains no existing node data, for example because its disk is not mounted")
	f.Bool("temporary", false, "start a node for tests, with a temporary data directory that is deleted when the node stops; listeners without a configured address use free ports")
	f.Bool("data-in-memory", false, "accept a data directory in RAM, such as on tmpfs, although a reboot erases it; without this flag, cairn doctor reports such a directory as a problem")
	f.Bool("public-metrics", false, "serve /metrics without authentication even if the cluster has users")
	f.Bool("skip-busy-ports", false, "if a client port is in use, start without the listener for that port, and open the listener once the port is free")
	f.String("roles", d.Roles, "protocols to serve: kafka, zookeeper, or both separated by a comma")
	f.Bool("witness", false, "make this node a witness: it votes, so that either of two data nodes may fail, but stores no partitions, runs no connectors and ignores the Kafka settings")
	f.String("log-level", d.LogLevel, "log level: debug, info, warn or error")
	f.String("memory", "", "memory limit, such as 512MiB (default: a quarter of the machine's or cgroup's memory)")
	f.String("clock", "", "set to \"trusted\" to treat the system clock as correct even without NTP, so that time-based retention can rely on it")
	f.String("disk-timeout", "", "how long a disk operation may take before the node reports its disk as stalled, and moves its roles to other nodes (default: 20s)")
	f.String("slow-requests", "", "log every request that takes longer than this duration, such as 500ms, and show how long each processing stage took")
	check := f.Bool("check", false, "validate the settings and exit")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if name, _ := c.Flags().GetString("config"); name == "" {
			if info, err := os.Stat("cairn.toml"); err == nil && !info.IsDir() {
				cli.Note(c, "cairn.toml in the working directory is not read: to use it, pass --config cairn.toml")
			}
		}
		cfg, err := nodeconfig.Load(c)
		if err == nil && cfg.Temporary {
			signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a test may close the pipes before it stops the node
			var remove func()
			if cfg.Data, remove, err = newTemporaryDir(os.TempDir(), time.Now()); err == nil {
				defer remove()
			}
		}
		if err == nil && *check {
			err = printCheck(c, cfg)
		}
		if err != nil {
			return &cli.ExitError{Code: cli.ExitUsage, Err: err}
		}
		if *check {
			return nil
		}
		logs := logwriter.New(c.ErrOrStderr())
		err = start(c.Context(), cfg, cli.NewPrinter(c), logs)
		if older, ok := errors.AsType[*floor.OlderError](err); ok {
			machineRollBack(older.ForImage())
		}
		if !logs.Flush() {
			c.Root().SetErr(logs) // the final error message must not block the exit
		}
		return err
	}
	return c
}

func noStartArgs(c *cobra.Command, args []string) error {
	if len(args) > 0 && c.Flags().Changed("anonymous") {
		return cli.Usage("unexpected argument %q: to name protocols, write them as in --anonymous=mqtt", args[0])
	}
	return cobra.NoArgs(c, args)
}

// timerSlack is how long the kernel may delay a timer in order to combine wakeups. It is half of
// the shortest sleep in cairn, which is one millisecond.
const timerSlack = 500 * time.Microsecond

// start runs a node until it receives a signal or fails.
func start(ctx context.Context, cfg *configs.Config, out cli.Printer, logs io.Writer) error {
	level, err := cfg.Level()
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: level}))
	nodeConfig, err := nodeconfig.Node(cfg, log)
	if err != nil {
		return err
	}
	// Skip validation if the data directory's identity file is damaged. That file says whether
	// unsupported settings are tolerated, so validation needs it. node.Open repairs the file or
	// reports the damage.
	if _, err := datadir.Read(vfs.OS(), nodeConfig.Data); err == nil || errors.Is(err, os.ErrPermission) || len(cfg.Problems) > 0 {
		if _, err := validate(ctx, cfg, nodeConfig); err != nil {
			return err
		}
	}
	for _, u := range cfg.Ignored {
		log.Warn("setting without effect", "setting", u.Name, "reason", u.Why)
		nodeConfig.Ignored = append(nodeConfig.Ignored, settings.IgnoredSetting{Name: u.Name, Why: u.Why})
	}
	for _, u := range cfg.NotApplied {
		log.Error("setting not applied", "setting", u.Name, "reason", u.Why)
		nodeConfig.Ignored = append(nodeConfig.Ignored, settings.IgnoredSetting{Name: u.Name, Why: u.Why, Fatal: true})
	}
	if w := cfg.ListenerWarning(); w != "" {
		log.Warn(w)
	}
	ctx = service.StopContext(ctx)
	site := &discovery.Network{Floating: nodeConfig.FloatingIP, OwnsHostName: machine != nil, Waiting: func(what string) { logWaiting(log, what) }}
	if cfg.SecretFile != "" {
		if nodeConfig.Secret, err = joining.SecretIn(cfg.SecretFile); err != nil {
			return err
		}
	}
	nodeConfig.Expect = initialSize(cfg)
	listed := nodeconfig.ListsMembers(cfg, nodeConfig.Data)
	if listed {
		if err := nodeconfig.Join(ctx, &nodeConfig, cfg, site, log); err != nil {
			return unlessStopped(ctx, log, err)
		}
	}
	if listed && cfg.LinkAdvertise != "" {
		const why = "this node is a member of a cluster that lists its addresses in join"
		log.Warn("setting without effect", "setting", "link-advertise", "reason", why)
		nodeConfig.Ignored = append(nodeConfig.Ignored, settings.IgnoredSetting{Name: "link-advertise", Why: why})
	} else {
		nodeConfig.LinkAdvertise = cfg.LinkAdvertise
	}
	var keeper *heap.Keeper
	if os.Getenv("GOGC") == "" {
		keeper = heap.Keep(nodeConfig.Limits.GarbageBytesMax)
		defer keeper.Stop()
	}
	if err := host.TimerSlack(timerSlack); err != nil {
		log.Debug("failed to set the timer slack; small requests will use more CPU time", "error", err)
	}
	l := &process{cfg: cfg, site: site, keeper: keeper, log: log, logs: logs, out: out, restarts: service.RestartRequests(), files: vfs.WithRetries(ctx, vfs.OS(), log)}
	defer l.announcement.End()
	if err := l.checkSiblings(ctx); err != nil {
		return err
	}
	l.socket.path = unixsocket.Path(nodeConfig.Data)
	defer func() { _ = l.socket.close() }() // the next start replaces a stale socket
	for {
		if nodeConfig.Secret != nil && !listed {
			if err := l.outlastShortages(ctx, func() error { return l.bootstrap(ctx, nodeConfig) }); errors.Is(err, errUpgrade) {
				return nil
			} else if err != nil {
				return unlessStopped(ctx, log, err)
			}
		}
		err := l.outlastShortages(ctx, func() error { return l.runNode(ctx, nodeConfig) })
		if !shouldRestart(err) || ctx.Err() != nil {
			return unlessStopped(ctx, log, err)
		}
		log.Warn("restarting the node", "reason", err)
	}
}

// logWaiting reports what the node is waiting for at startup, to the log and to the service
// manager. An empty string means that the wait is over.
func logWaiting(log *slog.Logger, what string) {
	if what == "" {
		log.Info("the network is available, continuing startup")
		_ = service.Notify("STATUS=starting") // informational only
		return
	}
	log.Warn("waiting for the network", "for", what)
	extendStartTimeout("waiting for " + what)
}

// extendStartTimeout reports the status to the service manager and extends its start timeout by two
// minutes, which covers the time until the next report.
func extendStartTimeout(status string) {
	_ = service.Notify("STATUS=" + status + "\nEXTEND_TIMEOUT_USEC=120000000") // informational only
}

// unlessStopped returns err, or nil if err only means that the start was interrupted by a stop
// request.
func unlessStopped(ctx context.Context, log *slog.Logger, err error) error {
	if ctx.Err() == nil || !errors.Is(err, context.Cause(ctx)) {
		return err
	}
	log.Info("stopped during startup", "reason", context.Cause(ctx))
	return nil
}
