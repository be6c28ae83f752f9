package main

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
	"syscall"
	"time"

	"cairn/configs"
	"cairn/engine/broker/settings"
	"cairn/engine/console"
	"cairn/engine/node"
	"cairn/platform/clock"
	"cairn/platform/discovery"
	"cairn/platform/heap"
	"cairn/platform/host"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/service"
	"cairn/platform/unixsocket"
	"cairn/platform/vfs"
)

// life is what the lives of a node in one process share: a node may have to start anew.
type life struct {
	cfg      *configs.Config
	site     *discovery.Network
	keeper   *heap.Keeper
	log      *slog.Logger
	out      io.Writer
	restarts <-chan os.Signal // somebody has installed a new version
	presence presence
}

// machineSections are those of a machine whose only program this is; see appliance.go.
var machineSections []console.Section

// Reasons to end a life.
var (
	// errPortFree: a port that was left out can be had now.
	errPortFree = errors.New("a client port that was in use has become free")
	errUpgrade  = errors.New("a rolling restart was requested, and it is this node's turn")
)

// livesOn reports whether the process goes on with another life after one that has ended so.
func livesOn(err error) bool {
	return errors.Is(err, node.ErrRejoin) || errors.Is(err, node.ErrPlaced) || errors.Is(err, errPortFree)
}

// live runs a node from its start to its stop. It returns nil at a signal and at a restart that was
// asked for, for which whoever started the process starts it again.
func (l *life) live(ctx context.Context, nodeConfig node.Config) error {
	busy := l.leaveOutBusy(&nodeConfig)
	wall := clock.System()
	threads := mailbox.NewThreads(wall)
	n, err := node.Open(nodeConfig, node.Deps{
		Runtime: threads, Clock: wall, FS: vfs.OS(), Observer: observe.New(l.log), Random: rand.Reader,
		Listen: func(network, address string) (net.Listener, error) {
			if nodeConfig.MayLack(address) {
				return net.Listen(network, address)
			}
			return l.site.Listen(ctx, network, address)
		},
		Socket:    func() (net.Listener, error) { return unixsocket.Listen(unixsocket.Path(nodeConfig.Data)) },
		ListenNow: func(network, address string) (net.Listener, error) { return l.site.ListenNow(ctx, network, address) },
		Dial:      l.site.DialContext, Host: host.This, Tight: l.keeper.Tight, Networks: discovery.OwnNetworks, Sections: machineSections,
		Find: func(found func(cluster string, node uint64, address string)) {
			go findNodes(ctx, l.site, found)
			if l.cfg.SecretFile != "" {
				go lookUp(ctx, l.site, l.cfg.Join, func(address string) { found("", 0, address) })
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
	err = l.serve(ctx, n, busy, func() {
		greet(l.out, l.cfg, n)
		if err := service.Notify("READY=1\nSTATUS=" + serves(n, busy)); err != nil {
			l.log.Warn("failed to notify the service manager", "error", err)
		}
		l.keeper.Built()
		heap.Settle()
		tasks.Go(func() { n.EndTurn(background) })
	})
	l.log.Info("stopping", "reason", cmp.Or(err, context.Cause(ctx)))
	state := "STOPPING=1" // the manager ends a process that has said so, and goes on
	if livesOn(err) {
		state = "STATUS=restarting"
	}
	_ = service.Notify(state) // the manager sees the end of the process anyway
	end()
	tasks.Wait()
	if errors.Is(err, errUpgrade) {
		err = nil
	}
	return errors.Join(err, n.Close())
}

// serves is what the service manager shows of a node that serves.
func serves(n *node.Node, busy []busyPort) string {
	at := n.Addresses()
	text := "serving"
	for _, door := range []string{"kafka", node.KafkaLogin, "zookeeper", "http"} {
		if a, ok := at[door]; ok {
			text += fmt.Sprintf(" %s on %s", door, a)
		}
	}
	for _, b := range busy {
		text += fmt.Sprintf(", without %s: %s is in use", b.setting, b.address)
	}
	return text
}

// busyPort is an address for clients that another program has.
type busyPort struct{ setting, address string }

// serve calls ready when the node is. It returns nil at a signal, and otherwise why the life is
// over, also when that is before the node was ready: the service manager starts it anew.
func (l *life) serve(ctx context.Context, n *node.Node, busy []busyPort, ready func()) error {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	looked := time.Now()
	soon := n.Ready()
	var turn chan error
	l.announce(n, false)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-soon:
			soon = nil // said once
			ready()
			l.announce(n, true)
		case <-l.restarts:
			if turn == nil {
				turn = make(chan error, 1)
				go func() { turn <- n.AwaitTurn(ctx, l.waitsForTurn) }()
			}
		case err := <-turn:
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
			if soon != nil || time.Since(looked) >= presencePause {
				looked = time.Now()
				l.announce(n, soon == nil)
			}
		}
	}
}

// announce updates what the node announces on the LAN. Until it is ready, that is only its port for
// other nodes: they may need it for a quorum, since all addresses can change in a power cut.
func (l *life) announce(n *node.Node, ready bool) {
	name, services := n.Presence()
	if !ready {
		services = slices.DeleteFunc(services, func(s discovery.Service) bool { return s.Kind != node.ServiceNode })
	}
	l.presence.set(l.site, l.log, name, services)
}

func (l *life) waitsForTurn(why string) {
	l.log.Info("restart postponed", "reason", why)
	_ = service.Notify("STATUS=serving; restart postponed: " + why) // for people
}

// leaveOutBusy leaves out what clients could not reach, because another program has the port. It
// returns those.
func (l *life) leaveOutBusy(c *node.Config) (busy []busyPort) {
	if !l.cfg.SkipBusyPorts {
		return nil
	}
	skip := func(flag, address string) bool {
		if address == "" || !inUse(address) {
			return false
		}
		l.log.Warn("skipping a client listener because its port is in use", "setting", flag, "address", address)
		c.Unkept = append(slices.Clip(c.Unkept), settings.Unkept{
			Name: flag, Why: "another program is using " + address + "; stop that program, or set another address", Grave: true,
		})
		busy = append(busy, busyPort{flag, address})
		return true
	}
	if c.Kafka != nil && skip("kafka-listen", c.Kafka.Listen) {
		c.Kafka = nil
	}
	if c.ZooKeeper != nil && skip("zookeeper-listen", c.ZooKeeper.Listen) {
		c.ZooKeeper = nil
	}
	if skip("http-listen", c.HTTP) {
		c.HTTP = ""
	}
	return busy
}

// inUse reports whether a program listens on an address.
func inUse(address string) bool {
	l, err := net.Listen("tcp", address)
	if err == nil {
		_ = l.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE)
}
