package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/joining"
	"cairn/configs"
	"cairn/engine/api"
	"cairn/engine/control/cluster"
	"cairn/engine/kafka/settings"
	"cairn/engine/node"
	"cairn/platform/appliance/status"
	"cairn/platform/clock"
	"cairn/platform/discovery"
	"cairn/platform/heap"
	"cairn/platform/host"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/service"
	"cairn/platform/vfs"
)

// process holds the state that survives when the node restarts within the same process.
type process struct {
	cfg          *configs.Config
	site         *discovery.Network
	keeper       *heap.Keeper
	log          *slog.Logger
	logs         io.Writer // the destination of log
	out          cli.Printer
	restarts     <-chan os.Signal // rolling restart requests, as after a package upgrade
	announcement joining.Announcement
	siblings     []discovery.Service                       // see siblings.go
	notApplied   atomic.Pointer[[]settings.IgnoredSetting] // the result of watchSiblings
	founding     atomic.Pointer[cluster.BootstrapConfig]   // set while found listens for other machines
	socket       localSocket
	files        vfs.FS // waits for descriptors and memory
	exiting      bool   // the service manager has been told that the process exits
}

// machine is node.Deps.Appliance on a machine that runs the cairn image; see appliance.go.
var machine *status.Operations

// machinePeers returns the addresses of other nodes that an admin has given to such a machine.
var machinePeers = func() []string { return nil }

// machineUpdateKept is node.Deps.UpdateKept on a machine that runs the cairn image.
var machineUpdateKept <-chan struct{}

// machineRollBack ends the trial of the running version on such a machine, and gives the reason.
var machineRollBack = func(reason string) {}

// machineImage is node.Deps.Image.
var machineImage bool

// Reasons for stopping the node.
var (
	// errPortFree means that a listener was skipped at startup because its port was in use, and the
	// port is now free. The node restarts in order to open that listener.
	errPortFree = errors.New("a client port that was in use has become free")
	errUpgrade  = errors.New("a rolling restart was requested, and it is this node's turn")
)

// shouldRestart reports whether the process restarts the node after it stopped with err.
func shouldRestart(err error) bool {
	return errors.Is(err, node.ErrRejoin) || errors.Is(err, node.ErrMembershipChanged) || errors.Is(err, errPortFree)
}

// runNode runs a node from start to stop. It returns nil after a stop signal. It also returns nil
// after a requested rolling restart: the process then exits, and the service manager starts it
// again.
func (l *process) runNode(ctx context.Context, nodeConfig node.Config) error {
	busy := l.skipBusyPorts(&nodeConfig)
	wall := clock.System()
	threads := mailbox.NewThreads(wall)
	findClaim := joining.FindClaim(l.site)
	if l.cfg.Expect == 1 || l.cfg.Temporary {
		findClaim = nil
	}
	if p := &nodeConfig.Provisioning; l.cfg.Temporary && (p.Admin != nil || p.LoadSite != nil) {
		p.Done = make(chan error, 1) // a test needs its topics at once, and cannot correct a file
	}
	n, err := node.Open(nodeConfig, node.Deps{
		Runtime: threads, Clock: wall, FS: l.files, Observer: observe.New(l.log), Random: rand.Reader,
		Listen: func(network, address string) (net.Listener, error) {
			if nodeConfig.MayLack(address) {
				return net.Listen(network, address)
			}
			return l.site.Listen(ctx, network, address)
		},
		Socket:    l.socket.take,
		ListenNow: func(network, address string) (net.Listener, error) { return l.site.ListenNow(ctx, network, address) },
		Dial:      l.site.DialContext, Host: host.This, Tight: l.keeper.Tight, Networks: l.site.FixedNetworks, Appliance: machine, UpdateKept: machineUpdateKept,
		Image: machineImage, FindClaim: findClaim, FindMachines: l.findMachines, NotApplied: l.siblingProblems, ChecksAdvertised: true,
		Find: func(found func(cluster string, node uint64, address string)) {
			go joining.FindNodes(ctx, l.site, found)
			go joining.LookUp(ctx, l.site, machinePeers(), func(address string) { found("", 0, address) })
			// Each address found here is tried for every node, at the cost of a TLS handshake. With
			// link-advertise that is wasted, because the other nodes can still reach this one.
			if l.cfg.SecretFile != "" && l.cfg.LinkAdvertise == "" {
				go joining.LookUp(ctx, l.site, l.cfg.Join, func(address string) { found("", 0, address) })
			}
		},
	})
	if err != nil {
		return unlessStopped(ctx, l.log, err)
	}
	background, end := context.WithCancel(context.WithoutCancel(ctx))
	var tasks sync.WaitGroup
	tasks.Go(func() {
		service.Watchdog(background, func() time.Duration {
			name, took := threads.Longest()
			if took > time.Minute {
				l.log.Warn("a component of the node is not responding", "part", name, "for", took.Round(time.Second))
			}
			return took
		})
	})
	if nodeConfig.Secret != nil && n.Standalone() {
		tasks.Go(func() { l.found(background, n, nodeConfig) })
	}
	err = l.serve(ctx, n, busy, nodeConfig.Provisioning.Done, func() {
		l.printReady(n, nodeConfig.Data)
		if err := service.Notify("READY=1\nSTATUS=" + serviceStatus(n, busy)); err != nil {
			l.log.Warn("failed to notify the service manager", "error", err)
		}
		l.keeper.Built()
		heap.Settle()
		tasks.Go(func() { n.ReleaseRestartLock(background) })
	})
	l.log.Info("stopping", "reason", cmp.Or(err, context.Cause(ctx)))
	// Report STOPPING=1 only if the process is about to exit. The service manager would kill a
	// process that keeps running after this notification.
	state := "STOPPING=1"
	if l.exiting = !shouldRestart(err) && !vfs.Recoverable(l.files, err); !l.exiting {
		state = "STATUS=restarting"
	}
	_ = service.Notify(state) // the service manager notices the process exit in any case
	end()
	tasks.Wait()
	if errors.Is(err, errUpgrade) {
		err = nil
	}
	return errors.Join(err, closeNode(ctx, l.exiting, n.Close, n.Stalled))
}

// serviceStatus returns the status text that the service manager shows for a ready node.
func serviceStatus(n *node.Node, busy []busyPort) string {
	at := n.Addresses()
	text := "serving"
	for _, name := range []string{"kafka", node.KafkaLogin, "zookeeper", "mqtt", "http"} {
		if a, ok := at[name]; ok {
			text += fmt.Sprintf(" %s on %s", name, a)
		}
	}
	for _, b := range busy {
		text += fmt.Sprintf(", without %s: %s is in use", b.setting, b.address)
	}
	return text
}

// busyPort is a client listen address that another program is using.
type busyPort struct{ setting, address string }

// serve blocks until the node must stop, and calls the ready callback when the node becomes ready.
// It returns nil after a stop signal. Otherwise it returns the reason for stopping, even if the
// node never became ready, so that the caller can restart the node. Unless setUp is nil, the node is ready
// only after its result.
func (l *process) serve(ctx context.Context, n *node.Node, busy []busyPort, setUp <-chan error, ready func()) error {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	looked := time.Now()
	var soon <-chan struct{}
	if setUp == nil {
		soon = n.Ready()
	}
	var restartLock chan error
	l.announce(n, false)
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-setUp:
			if err != nil {
				return err
			}
			soon = n.Ready()
		case <-soon:
			soon = nil // call ready only once
			ready()
			l.announce(n, true)
		case <-l.restarts:
			if restartLock == nil {
				restartLock = make(chan error, 1)
				go func() { restartLock <- n.AcquireRestartLock(ctx, l.waitsForRestartLock) }()
			}
		case err := <-restartLock:
			if err == nil {
				return errUpgrade
			}
		case <-ticker.C:
			if err := n.Failed(); err != nil {
				return err
			}
			if slices.ContainsFunc(busy, func(b busyPort) bool { return !inUse(b.address) }) {
				return errPortFree
			}
			if soon != nil || time.Since(looked) >= joining.AnnounceInterval {
				looked = time.Now()
				l.announce(n, soon == nil)
			}
		}
	}
}

// announce updates the node's mDNS announcement. Until the node is ready, it announces only the
// port for traffic between nodes. That port is announced early because all nodes may get new
// addresses after a power failure, and they must then find each other to form a quorum.
func (l *process) announce(n *node.Node, ready bool) {
	if l.cfg.Temporary {
		return
	}
	name, services := n.Presence()
	if f := l.founding.Load(); f != nil {
		services = append(services, bootstrapAnnouncements(name, *f)...)
	}
	if !ready {
		services = slices.DeleteFunc(services, func(s discovery.Service) bool { return s.Kind != api.ServiceNode })
	}
	l.announcement.Set(l.site, l.log, name, slices.Concat(services, l.siblings))
}

func (l *process) waitsForRestartLock(why string) {
	l.log.Info("restart postponed", "reason", why)
	_ = service.Notify("STATUS=serving; restart postponed: " + why) // informational only
}

// skipBusyPorts implements --skip-busy-ports. It removes the client listeners whose ports are in
// use from the configuration c, and returns them.
func (l *process) skipBusyPorts(c *node.Config) (busy []busyPort) {
	if !l.cfg.SkipBusyPorts {
		return nil
	}
	skip := func(flag, address string) bool {
		if address == "" || !inUse(address) {
			return false
		}
		l.log.Warn("skipping a client listener because its port is in use", "setting", flag, "address", address)
		c.Ignored = append(slices.Clip(c.Ignored), settings.IgnoredSetting{
			Name: flag, Why: "another program is using " + address + "; stop that program, or set another address", Fatal: true,
		})
		busy = append(busy, busyPort{flag, address})
		return true
	}
	if c.Kafka != nil && skip("kafka-listen", c.Kafka.Listen) {
		c.Kafka, c.MQTT.Listen = nil, nil // MQTT needs the broker
	}
	c.MQTT.Listen = slices.DeleteFunc(slices.Clone(c.MQTT.Listen), func(address string) bool { return skip("mqtt-listen", address) })
	if c.ZooKeeper != nil && skip("zookeeper-listen", c.ZooKeeper.Listen) {
		c.ZooKeeper = nil
	}
	if skip("http-listen", c.HTTP) {
		c.HTTP = ""
	}
	return busy
}

// inUse reports whether another program is listening on address.
func inUse(address string) bool {
	l, err := net.Listen("tcp", address)
	if err == nil {
		_ = l.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE)
}
