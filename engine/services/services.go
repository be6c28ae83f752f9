package services

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/engine/control/listener"
	"cairn/engine/control/metastore"
	"cairn/engine/httpserver"
	"cairn/engine/servicekit/diagnoses"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/shutdowns"
)

// Services are the running services of one node.
type Services struct {
	env       *service.Env
	listeners *listener.Set
	open      []service.Service
	closing   sync.Once
}

// Open adds the parts of the kit to env, opens the services, and then opens their listeners in the
// given set. If it fails, it closes what it has opened. The error may wrap a *listener.Error.
func Open(list []service.Entry, cfg service.Config, env service.Env, listeners *listener.Set) (*Services, error) {
	s := &Services{env: &env, listeners: listeners}
	env.Host = newHost(&cfg, &env)
	env.Diagnoses = diagnoses.New(installedVersion(&cfg, &env), diagnoses.Deps{
		Host: env.Host, Clock: env.Clock, Facts: env.Health.Facts, Diagnose: env.Health.Diagnose, Ready: env.Ready,
	})
	env.Shutdowns = shutdowns.New(cfg.NodeID, shutdowns.Deps{
		Host: env.Host, Clock: env.Clock, Members: env.Members, Ready: env.Ready, CheckReady: env.Health.CheckReady,
	})
	env.API = route.New(route.Config{
		NodeID: cfg.NodeID, ClusterID: cfg.ClusterID, Appliance: env.Appliance != nil, DataForAll: dataForAll(&cfg, &env), Routes: s.addRoutes,
	}, route.Deps{
		Host: env.Host, Users: env.Accounts.Users, Log: env.Observer.Log, Now: func() time.Duration { return env.Clock.Now().Mono },
		AwaitElection: metastore.NewGate(env.Ensemble.Status).Admit, JoinSecret: env.Cluster.LastSecret,
	})
	env.Kinds = s.kinds
	env.Offers = append(env.Offers, Offers(list)...)
	var specs []listener.Spec
	for _, entry := range list {
		opened, err := entry.Open(cfg, &env)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("start %s: %w", entry.Name, err), s.Close())
		}
		s.open, specs = append(s.open, opened), append(specs, opened.Listeners...)
		env.Offers = append(env.Offers, opened.Offers...)
		env.Health.Add(opened.Metrics, opened.Findings)
		if opened.Backup != nil {
			env.Backups.Include(opened.Backup)
		}
	}
	if env.Pipes != nil {
		env.Pipes.Serve(env.Host.ServeForwarded)
	}
	for _, spec := range specs {
		if err := listeners.Open(spec); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	for _, opened := range s.open {
		if opened.Start != nil {
			opened.Start()
		}
	}
	return s, nil
}

// Sections returns the services' HTTP routes, including /api/v1.
func (s *Services) Sections() (all []httpserver.Section) {
	for _, opened := range s.open {
		all = append(all, opened.Sections...)
	}
	return all
}

// Registrations returns each service's Registration.
func (s *Services) Registrations() (paths []string) {
	for _, opened := range s.open {
		if opened.Registration != "" {
			paths = append(paths, opened.Registration)
		}
	}
	return paths
}

// Close announces the shutdown, drains the services, ends the requests and streams in progress, closes
// the listeners, and then stops the services in reverse order. Further calls do nothing.
func (s *Services) Close() (err error) {
	s.closing.Do(func() {
		s.env.Shutdowns.Close()
		s.drain()
		s.env.Host.Close()
		err = s.listeners.Close()
		for _, opened := range slices.Backward(s.open) {
			if opened.Close != nil {
				opened.Close()
			}
		}
		s.env.Diagnoses.Close()
	})
	return err
}

// drainTimeout exceeds the time for which a stopping sink waits for a response.
const drainTimeout = 3 * time.Second

func (s *Services) drain() {
	for _, opened := range slices.Backward(s.open) {
		if opened.Drain != nil {
			ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
			opened.Drain(ctx)
			cancel()
		}
	}
}

func (s *Services) addRoutes(t *route.Table) {
	for _, opened := range s.open {
		if opened.Routes != nil {
			opened.Routes(t)
		}
	}
}

func (s *Services) kinds() (all []*resource.Kind) {
	for _, opened := range s.open {
		all = append(all, opened.Kinds...)
	}
	return all
}

// serveAPI is the service that serves the routes of all others.
func serveAPI(_ service.Config, env *service.Env) (service.Service, error) {
	return service.Service{Sections: []httpserver.Section{env.API.Section()}}, nil
}

func newHost(cfg *service.Config, env *service.Env) *host.Host {
	deps := host.Deps{Users: env.Accounts.Users}
	if env.Broker != nil {
		deps.Kafka = broker.ServerOf(env.Broker)
	}
	if env.ZooKeeper != nil {
		deps.ZooKeeper = env.ZooKeeper
	}
	if env.Pipes != nil {
		deps.Dial = env.Pipes.Dial
	}
	return host.New(host.Config{NodeID: cfg.NodeID, Limits: limits.ServicesOf(cfg.Limits), ZooKeeperFrameBytesMax: env.ZooKeeperFrameBytesMax()}, deps)
}

// installedVersion prefers the image's version, because that is what an update names.
func installedVersion(cfg *service.Config, env *service.Env) string {
	if env.Appliance == nil || env.Appliance.Status == nil {
		return cfg.Version
	}
	return cmp.Or(env.Appliance.Status().Version, cfg.Version)
}
