package server

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/cmd/cairn/cli/joining"
	"cairn/cmd/cairn/cli/nodeconfig"
	"cairn/configs"
	"cairn/engine/base/backoff"
	"cairn/engine/control/cluster"
	"cairn/engine/control/endpoints"
	"cairn/engine/node"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

// waitingPause is the interval at which the bootstrap status is reported to the service manager.
const waitingPause = 5 * time.Second

// entryPause is the interval at which a waiting machine looks for its own address in join.
const entryPause = 2 * time.Second

// bootstrap blocks until the machine has formed or joined a cluster. It returns at once if the
// machine already belongs to a cluster or is in use as a standalone node.
func (l *process) bootstrap(ctx context.Context, nodeConfig node.Config) error {
	founder := nodeconfig.Founder{Listen: l.cfg.LinkListen}
	if !node.HasCluster(l.files, nodeConfig.Data) { // a member must not wait for DNS
		founder = nodeconfig.FindFounder(ctx, l.cfg, l.site)
	}
	err := l.bootstrapAs(ctx, nodeConfig, founder)
	if found, ok := errors.AsType[entryFound](err); ok {
		return l.bootstrapAs(ctx, nodeConfig, found.Founder)
	}
	return err
}

// entryFound ends a bootstrap phase that has begun before the machine had its address in join.
type entryFound struct{ nodeconfig.Founder }

func (entryFound) Error() string { return "found this machine's entry in join" }

// awaitEntry keeps looking for this machine in join, and ends the bootstrap phase if it finds it.
func (l *process) awaitEntry(ctx context.Context, end context.CancelCauseFunc) {
	for backoff.Sleep(ctx, entryPause) {
		if founder := nodeconfig.FindFounder(ctx, l.cfg, l.site); founder.Position != 0 {
			end(entryFound{founder})
		}
	}
}

func (l *process) bootstrapAs(ctx context.Context, nodeConfig node.Config, founder nodeconfig.Founder) error {
	wall := clock.System()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	var members []string
	if founder.Position != 0 {
		members = l.cfg.Join
	} else if nodeconfig.MayFound(l.cfg) {
		go l.awaitEntry(ctx, end)
	}
	go func() {
		select {
		case <-l.restarts:
			// Restart at once: a node without a cluster need not coordinate a rolling restart.
			end(errUpgrade)
		case <-ctx.Done():
		}
	}()
	return node.Form(ctx, nodeConfig, node.Deps{
		Runtime: mailbox.NewThreads(wall), Clock: wall, FS: l.files, Observer: observe.New(l.log), Random: rand.Reader,
		Listen: func(network, address string) (net.Listener, error) { return l.site.Listen(ctx, network, address) },
		Dial:   l.site.DialContext, Socket: l.socket.share, Appliance: machine, UpdateKept: machineUpdateKept,
	}, cluster.BootstrapConfig{
		Secret: *nodeConfig.Secret, Expect: expected(l.cfg), Members: members, Position: founder.Position,
		Own: l.ownAddress, Listen: founder.Listen, Advertise: l.cfg.LinkAdvertise,
		Waits: func(name string, waits func() string) {
			if _, text, err := net.SplitHostPort(founder.Listen); err == nil && !nodeconfig.OnLoopback(founder.Listen) {
				port, _ := strconv.Atoi(text) // the port was validated when the settings were read
				l.announcement.Set(l.site, l.log, name, endpoints.BootstrapAnnouncements(name, port, *nodeConfig.Secret))
			}
			if expected(l.cfg) != l.cfg.Expect {
				l.log.Info("this node will only join an existing cluster, because join does not list its link-advertise",
					"link_advertise", l.cfg.LinkAdvertise, "join", strings.Join(l.cfg.Join, ","))
			}
			if nodeconfig.MayFound(l.cfg) && founder.Position == 0 {
				l.log.Info("this node will only join an existing cluster, because it does not find exactly one entry of its own in join; to form a new cluster, select the entry with --node",
					"join", strings.Join(l.cfg.Join, ","))
			}
			go l.reportWaiting(ctx, waits)
		},
		Find: func(found func(string)) {
			go joining.LookUp(ctx, l.site, l.cfg.Join, found)
			go joining.LookUp(ctx, l.site, machinePeers(), found)
			go func() {
				if err := joining.FindMachines(ctx, l.site, *nodeConfig.Secret, func(address string, _ bool) { found(address) }); err != nil {
					l.log.Debug("multicast discovery is unavailable", "error", err)
				}
			}()
		},
	})
}

// expected returns the number of machines with which this node may bootstrap a cluster. If join can
// name all initial members and does not name this node's link-advertise, the node only joins. All
// nodes can then share one configuration, and those that are added later cannot form a second cluster.
func expected(cfg *configs.Config) int {
	listed := slices.ContainsFunc(cfg.Join, func(address string) bool { return strings.EqualFold(address, cfg.LinkAdvertise) })
	if cfg.LinkAdvertise != "" && len(cfg.Join) >= cfg.Expect && !listed {
		return 0
	}
	return cfg.Expect
}

// OwnAddress returns the address at which other machines reach this one, or "" if the machine has
// no address yet.
func (l *process) ownAddress() string {
	own, err := joining.OwnAddress("")
	host, _, _ := net.SplitHostPort(own)
	_, port, wrong := net.SplitHostPort(l.cfg.LinkListen)
	if err != nil || wrong != nil {
		return own
	}
	return net.JoinHostPort(host, port)
}

// reportWaiting periodically tells the service manager what the bootstrap is waiting for. Without
// these reports, the service manager could time out the start.
func (l *process) reportWaiting(ctx context.Context, waits func() string) {
	for {
		extendStartTimeout("waiting for " + waits())
		if !backoff.Sleep(ctx, waitingPause) {
			return
		}
	}
}
