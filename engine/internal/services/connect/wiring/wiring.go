// Package wiring connects the connector runtime to the built-in types and to the components of a node.
// It only wires, and starts no goroutine.
package wiring

import (
	"errors"
	"io"
	"log/slog"

	"cairn/engine/doctor"
	"cairn/engine/internal/control/metastore"
	"cairn/engine/internal/control/transport"
	"cairn/engine/internal/services/api/nodeapi"
	"cairn/engine/internal/services/connect"
	"cairn/engine/internal/services/connect/builtin"
	"cairn/engine/internal/services/connect/governor"
	"cairn/engine/internal/services/holder"
	"cairn/engine/internal/services/transform"
	"cairn/engine/limits"
	"cairn/platform/host"
	"cairn/platform/vfs"
)

const (
	// Every user of the machine can read a connector's secret in `cairn.toml`.
	codeConnectorSecretReadable doctor.Code = "connector-secret-readable"
)

// Check validates the connectors of cairn.toml. kafka tells whether the node serves Kafka.
func Check(files map[string]map[string]string, kafka bool) error {
	switch {
	case len(files) == 0:
		return nil
	case !kafka:
		return errors.New("connectors need Kafka, which this node does not serve: remove the [connector] tables, or add kafka to roles")
	}
	if err := connect.CheckFiles(builtin.Types(), files); err != nil {
		return err
	}
	return transform.CheckFiles(files)
}

// Warnings returns the problems of the connectors of cairn.toml that do not keep the node from starting.
func Warnings(files map[string]map[string]string, path string) []string {
	return connect.ExposedSecrets(builtin.Types, files, path)
}

// Runtime is the result of Open.
type Runtime struct {
	*connect.Runtime
	transforms *transform.Node
}

// Config is the part of a node's configuration that concerns only connectors.
type Config struct {
	// Files has the settings of the connectors in cairn.toml, by name.
	Files map[string]map[string]string
	Path  string // of that file, or ""
	Hook  *Hook  // nil except in tests
	// Machine is where memory is measured, or "" to admit every task. FS and Data locate the data directory.
	Machine host.Root
	FS      vfs.FS
	Data    string
}

// Deps are the components of the node.
type Deps struct {
	*nodeapi.Node
	Host   transform.Host
	Limits limits.Limits
	Log    *slog.Logger
	Pipes  *transport.Pipes // nil on a standalone node
	Ready  <-chan struct{}  // closed when the node has started
}

// Open opens the runtime, and adds it to the node's metrics and to `cairn doctor`.
func Open(cfg Config, deps Deps) *Runtime {
	memory := openGovernor(cfg, deps.Log)
	t := transform.Deps{Host: deps.Host, Users: deps.Accounts.Users, Clock: deps.Clock}
	t.Children.Memory = memory
	if deps.Broker != nil {
		t.Catalog = deps.Broker.Catalog
	}
	transforms := transform.NewNode(limits.TransformOf(deps.Limits), t)
	c := connect.Config{NodeID: deps.ID, Limits: limits.ConnectOf(deps.Limits), Types: builtin.On(transforms), Files: cfg.Files, Memory: memory}
	d := connect.Deps{
		Ensemble: deps.Ensemble, Clock: deps.Clock, Log: deps.Log, Ready: deps.Ready, ClockSynchronised: deps.Health.ClockSynchronised,
		MayStoreSecrets: deps.Cluster.MayStoreSecrets, NodeCertificate: deps.Accounts.CA.NodeCertificate, Logins: deps.Accounts.Logins,
	}
	if b := deps.Broker; b != nil {
		d.Kafka = &connect.Kafka{Catalog: b.Catalog, Serve: b.ServeLocal, Holds: holder.New(metastore.New(deps.Ensemble), b)}
		if deps.Pipes != nil {
			d.Kafka.Dial, d.DialPeer = deps.Pipes.DialKafka, deps.Pipes.DialConnect
		}
	}
	for _, text := range Warnings(cfg.Files, cfg.Path) {
		deps.Log.Warn(text)
	}
	r := cfg.Hook.open(c, d)
	if d.DialPeer != nil {
		deps.Pipes.ServeConnect(r.ServePeer)
	}
	metrics := func(w io.Writer) {
		r.WriteMetrics(w)
		transforms.WriteMetrics(w)
	}
	deps.Health.Add(metrics, func() func(*doctor.Facts) {
		findings := r.Diagnose()
		for _, text := range Warnings(cfg.Files, cfg.Path) {
			findings = append(findings, doctor.Finding{Grade: doctor.Note, Code: codeConnectorSecretReadable, Text: text})
		}
		return func(f *doctor.Facts) { f.Connectors = findings }
	})
	return &Runtime{r, transforms}
}

func openGovernor(cfg Config, log *slog.Logger) *governor.Governor {
	if cfg.Machine == "" {
		return nil
	}
	c := governor.Config{Machine: cfg.Machine, FS: cfg.FS, Dir: cfg.Data, Log: log}
	if cfg.Machine == host.This {
		c.Heap = &governor.Heap{}
	}
	return governor.Open(c)
}

// Hook lets a test change the configuration of the connector runtime, and get the runtime.
type Hook struct {
	Configure func(*connect.Config)
	Opened    func(*connect.Runtime)
}

// open opens the runtime. The hook may be nil.
func (h *Hook) open(cfg connect.Config, deps connect.Deps) *connect.Runtime {
	if h == nil {
		return connect.Open(cfg, deps)
	}
	h.Configure(&cfg)
	r := connect.Open(cfg, deps)
	h.Opened(r)
	return r
}
