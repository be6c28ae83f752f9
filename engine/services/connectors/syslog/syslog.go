// Package syslog is the connector that receives syslog messages (RFC 3164 and RFC 5424) over UDP, TCP,
// TLS and RELP, and stores each as a record in the layout of package logline.
//
// A task has one goroutine for its UDP socket, and one for each connection. A RELP connection has a
// second one, which acknowledges messages once their records are durable. When the topic is slow or
// unavailable, these goroutines stop reading: TCP senders then wait, and the kernel drops and counts
// datagrams. Input from a sender must never end the task.
package syslog

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/collect"
	"cairn/engine/services/connect/task"
)

// The protocols. All but UDP share one TCP port, and are told apart by a connection's first bytes.
const (
	udp     = "udp"
	tcp     = "tcp"
	relp    = "relp"
	tlsTCP  = "tls"
	tlsRELP = "relp-tls"
)

// Type returns the connector type.
func Type() *task.Type {
	return &task.Type{
		Name: "syslog", Doc: "Receives syslog messages over UDP, TCP, TLS and RELP.", Direction: task.Source, Live: true, Placement: task.EveryNode,
		Settings: append([]settings.Setting{
			{Name: "listen", Kind: settings.Address, Required: true, Check: checkPort, Doc: "The address on which every node listens, such as :5514."},
			collect.RingTopicSetting(),
			{
				Name: "protocols", Kind: settings.List, Default: "udp,tcp,relp", OneOf: []string{udp, tcp, relp, tlsTCP, tlsRELP},
				Doc: "The protocols to accept. All but udp share one TCP port.",
			},
			{Name: "max.connections", Kind: settings.Int, Min: 1, Max: 100_000, Doc: "The maximum number of TCP connections on each node. The default is 256 to 1,024, depending on the node's memory."},
			{Name: "linger.ms", Kind: settings.Duration, Default: "20", Max: int64(10 * time.Second), Doc: "How long messages are gathered for one write to the disk."},
		}, outbound.ServerTLSSettings()...),
		Validate: validate, Test: test, Run: run, Listens: listens,
	}
}

func checkPort(address string) error {
	if _, port, _ := net.SplitHostPort(address); strings.Trim(port, "0") == "" {
		return errors.New("senders cannot know a port that is chosen at random; give one such as 5514")
	}
	return nil
}

func usesTLS(protocols []string) bool {
	return slices.Contains(protocols, tlsTCP) || slices.Contains(protocols, tlsRELP)
}

// listens implements task.Type.Listens.
func listens(c settings.Config) (address string, authenticated bool) {
	plain := slices.ContainsFunc(c.List("protocols"), func(p string) bool { return p != tlsTCP && p != tlsRELP })
	return c.String("listen"), !plain && c.String("ssl.client.auth") == "required"
}

func validate(c settings.Config) error {
	protocols := c.List("protocols")
	if len(protocols) == 0 {
		return settings.Invalid("protocols", "the list is empty")
	}
	for _, s := range outbound.ServerTLSSettings() {
		if c.Has(s.Name) && !usesTLS(protocols) {
			return settings.Invalid(s.Name, "this setting has no effect unless protocols includes %s or %s", tlsTCP, tlsRELP)
		}
	}
	return outbound.ValidateTLS(c)
}

// sockets are a task's sockets. One that no protocol needs is nil.
type sockets struct {
	stream   *net.TCPListener
	datagram *net.UDPConn
}

func openSockets(ctx context.Context, c settings.Config) (s sockets, _ error) {
	var config net.ListenConfig
	address, protocols := c.String("listen"), c.List("protocols")
	if slices.ContainsFunc(protocols, func(p string) bool { return p != udp }) {
		l, err := config.Listen(ctx, "tcp", address)
		if err != nil {
			return s, explainListen(err)
		}
		s.stream = l.(*net.TCPListener)
	}
	if slices.Contains(protocols, udp) {
		l, err := config.ListenPacket(ctx, "udp", address)
		if err != nil {
			s.close()
			return sockets{}, explainListen(err)
		}
		s.datagram = l.(*net.UDPConn)
	}
	return s, nil
}

func (s sockets) close() {
	if s.stream != nil {
		_ = s.stream.Close()
	}
	if s.datagram != nil {
		_ = s.datagram.Close()
	}
}

func explainListen(err error) error {
	if errors.Is(err, syscall.EACCES) {
		return fmt.Errorf("%w; use a port above 1023, such as 5514, or %s", err,
			collect.DropIn("CapabilityBoundingSet=CAP_NET_BIND_SERVICE", "AmbientCapabilities=CAP_NET_BIND_SERVICE"))
	}
	return err
}

func test(ctx context.Context, env *task.Env) []task.Check {
	port := task.Check{Name: "listen on " + env.Config.String("listen")}
	s, err := openSockets(ctx, env.Config)
	s.close()
	if errors.Is(err, syscall.EADDRINUSE) && listensAlready(ctx, env) {
		port.Note = "this connector is running, and has the port"
	} else {
		port.Err = err
	}
	checks := []task.Check{port}
	if usesTLS(env.Config.List("protocols")) {
		_, err := env.Remote().ServerTLS(env.NodeCertificate)
		checks = append(checks, task.Check{Name: "load the TLS certificate", Err: err})
	}
	return append(checks, collect.CheckRingTopic(ctx, env))
}

// listensAlready reports whether the connector under test is running on the same port.
func listensAlready(ctx context.Context, env *task.Env) bool {
	if env.Running == nil {
		return false
	}
	portOf := func(c settings.Config) string {
		_, port, _ := net.SplitHostPort(c.String("listen")) // checkPort has accepted it
		return port
	}
	running, _ := env.Running(ctx, env.Config.String(task.TypeSetting)) // without them, the port counts as taken
	return slices.ContainsFunc(running, func(r task.Running) bool { return r.Name == env.Name && portOf(r.Config) == portOf(env.Config) })
}
