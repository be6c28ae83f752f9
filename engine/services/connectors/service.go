// Package connectors is the service that runs connectors and transforms. It opens the runtime
// (package connect) with the built-in types, and starts no goroutine of its own.
package connectors

import (
	"context"
	"io"
	"strconv"
	"sync"

	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/engine/control/doctor"
	"cairn/engine/control/metastore"
	"cairn/engine/kafka/wire"
	"cairn/engine/servicekit/holder"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/connectapi"
	"cairn/engine/services/connect/connectrest"
	"cairn/engine/services/connect/governor"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/builtin"
	"cairn/engine/services/connectors/connectkinds"
	"cairn/engine/services/connectors/transform"
	"cairn/engine/services/connectors/transform/steps"
	"cairn/engine/services/connectors/transform/transformapi"
	"cairn/engine/storage/backup/bucket"
	"cairn/engine/storage/backup/objects"
	"cairn/platform/host"
)

const (
	// Every user of the machine can read a connector's secret in `cairn.toml`. Grade: note.
	codeConnectorSecretReadable doctor.Code = "connector-secret-readable"
)

// Entry returns the service.
func Entry() service.Entry {
	return service.Entry{Name: "connectors", Open: open, Offers: offer.Set{
		service.Check(check), objects.OpenBucket(bucket.Open), service.CompileJQ(steps.CompileProgram),
	}}
}

func open(cfg service.Config, env *service.Env) (service.Service, error) {
	r, transforms := openRuntime(&cfg, env)
	return serviceOf(&cfg, env, r, transforms), nil
}

func serviceOf(cfg *service.Config, env *service.Env, r *connect.Runtime, transforms *transform.Node) service.Service {
	rest := connectrest.Config{NodeID: cfg.NodeID, ClusterID: env.KafkaClusterID, Version: cfg.Version}
	stop := stopper(r)
	kinds := connectkinds.All(r, transforms, kindDeps(cfg, env))
	if env.Broker != nil {
		broker.ServerOf(env.Broker).SetTransforms(transformsByTopic(r))
		env.Health.AddConnectorPorts(r.Ports)
	}
	return service.Service{
		Routes: func(t *route.Table) {
			connectapi.Routes(t, r, connectkinds.LossBy(kinds))
			transformapi.Routes(t, r, transforms, connectkinds.LossBy(kinds))
		},
		Sections: connectrest.Sections(rest, env.API, r),
		Metrics: func(w io.Writer) {
			r.WriteMetrics(w)
			transforms.WriteMetrics(w)
		},
		Findings: func() []doctor.Finding {
			findings := r.Diagnose()
			for _, text := range warnings(cfg, env.Offers) {
				findings = append(findings, doctor.Finding{Grade: doctor.Note, Code: codeConnectorSecretReadable, Text: text})
			}
			return findings
		},
		Backup:       stored.Backup{},
		Kinds:        kinds,
		Registration: stored.Workers + "/" + strconv.Itoa(int(cfg.NodeID)),
		Offers:       offer.Set{r, transformapi.JQ(transforms), fleetFigures(r), supportFile(r)},
		Drain:        stop,
		Close:        func() { stop(context.Background()) },
	}
}

func kindDeps(cfg *service.Config, env *service.Env) connectkinds.Deps {
	if env.Broker == nil { // a site file needs one
		return connectkinds.Deps{}
	}
	return connectkinds.Deps{
		Metadata: env.Broker.Catalog, PartitionsMax: cfg.Limits.Storage.PartitionsMax, Users: env.Accounts.Users,
		WouldPermit: broker.ServerOf(env.Broker).WouldPermit, PlanSchemas: offer.Find[service.PlanSchemas](env.Offers),
	}
}

// transformsByTopic returns a function that lists the transforms of a topic.
func transformsByTopic(r *connect.Runtime) func(topic string) wire.Transforms {
	all := connect.Derive(r, func(ofType func(string) []task.Peer) map[string]wire.Transforms {
		return transform.ByTopic(ofType(transform.TypeName))
	})
	return func(topic string) wire.Transforms { return all()[topic] }
}

// stopper returns a function that closes the runtime at its first call. Each call waits until the
// tasks have stopped, or until its context ends.
func stopper(r *connect.Runtime) func(context.Context) {
	var once sync.Once
	stopped := make(chan struct{})
	return func(ctx context.Context) {
		once.Do(func() {
			go func() {
				defer close(stopped)
				r.Close()
			}()
		})
		select {
		case <-stopped:
		case <-ctx.Done():
		}
	}
}

func openRuntime(cfg *service.Config, env *service.Env) (*connect.Runtime, *transform.Node) {
	memory, schemas := openGovernor(cfg, env), env.Schemas()
	t := transform.Deps{Host: env.Host, Users: env.Accounts.Users, Clock: env.Clock, Dial: env.Dial, Require: env.Require}
	t.Children.Memory = memory
	var mirrored func() bool // set before env.Ready is closed, and so before any task runs
	t.Schemas, t.Mirrored = schemas, func() bool { return mirrored() }
	if env.Broker != nil {
		t.Catalog = env.Broker.Catalog
	}
	transforms := transform.NewNode(limits.TransformOf(cfg.Limits), t)
	c := connect.Config{NodeID: cfg.NodeID, Limits: limits.ConnectOf(cfg.Limits), Types: builtin.On(transforms, env.Backups, env.Require, env.Offers), Files: cfg.Connectors, Memory: memory}
	d := connect.Deps{
		Ensemble: env.Ensemble, Clock: env.Clock, Log: env.Observer.Log, Ready: env.Ready, ClockSynchronised: env.Health.ClockSynchronised,
		NodeCertificate: env.Accounts.CA.NodeCertificate, Logins: env.Accounts.Logins, Spool: &task.Spool{FS: env.FS, Dir: cfg.Data},
		Schemas: schemas, Dial: env.Dial, Centre: func() task.Centre { return offer.Find[task.Centre](env.Offers) },
	}
	if b := env.Broker; b != nil {
		d.Kafka = &connect.Kafka{Catalog: b.Catalog, Serve: b.ServeLocal, Holds: holder.New(metastore.New(env.Ensemble), b)}
		if env.Pipes != nil {
			d.Kafka.Dial, d.DialPeer = env.Pipes.DialKafka, env.Pipes.DialConnect
		}
	}
	for _, text := range warnings(cfg, env.Offers) {
		env.Observer.Log.Warn(text)
	}
	r := offer.Find[*Hook](env.Offers).open(c, d)
	mirror := connect.Derive(r, builtin.Mirror)
	mirrored = func() bool { return mirror() != nil && !schemas.HasOwnSchemas() }
	schemas.SetMirror(mirror)
	if d.DialPeer != nil {
		env.Pipes.ServeConnect(r.ServePeer)
	}
	return r, transforms
}

func openGovernor(cfg *service.Config, env *service.Env) *governor.Governor {
	if env.Machine == "" {
		return nil
	}
	c := governor.Config{Machine: env.Machine, FS: env.FS, Dir: cfg.Data, Log: env.Observer.Log}
	if env.Machine == host.This {
		c.Heap = &governor.Heap{}
	}
	return governor.Open(c)
}

// Hook lets a test change the configuration of the connector runtime, and get the runtime. It is the
// value of node.Adjust.Connect.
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
