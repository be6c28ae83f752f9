package centre

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api/fleet"
	"cairn/engine/auth/policy"
	"cairn/engine/control/accounts"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/fleetread"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/service"
)

// Open returns the monitor of a node's own cluster, and the function that stops it.
func Open(node int32, env *service.Env) (_ *Monitor, stop func(), _ error) {
	m := New(Deps{Clock: env.Clock, Ready: env.Ready, Read: (&source{env: env}).read, CA: env.Accounts.CA.Authority})
	env.Security.SetSites(func(ctx context.Context) []accounts.Site {
		if env.Broker == nil { // this node cannot read the reports, but must not overlook the sites
			return m.Trust(ctx, sitesIn(metastore.New(env.Ensemble).ReadCatalog(node)))
		}
		return m.Trust(ctx, sitesIn(env.Broker.Catalog()))
	})
	prefix := catalog.TopicPath(fleet.TopicPrefix)
	unsubscribe, err := env.Ensemble.Subscribe(strings.TrimSuffix(catalog.TopicPath(""), "/"), func(b ensemble.Batch) {
		if slices.ContainsFunc(b.Changes, func(c znode.Change) bool { return strings.HasPrefix(c.Path, prefix) }) {
			m.Wake()
		}
	})
	if err != nil {
		m.Close()
		return nil, nil, err
	}
	return m, func() { unsubscribe(); m.Close() }, nil
}

// source reads the sites' topics with full access.
type source struct {
	env    *service.Env
	reader fleetread.Reader
}

func (s *source) read(ctx context.Context) ([]fleet.History, error) {
	sites := s.sites()
	if sites == nil {
		s.reader = fleetread.Reader{}
		return nil, nil
	}
	if err := s.env.Health.CheckReady(); err != nil {
		return nil, err
	}
	lease, err := s.env.Host.Begin(ctx, host.Request{Principal: policy.Principal{Owner: true}, Protocol: host.Kafka, Unlimited: true})
	if err != nil {
		return nil, err
	}
	defer lease.End()
	client, err := lease.Kafka()
	if err != nil {
		return nil, err
	}
	return s.reader.Read(lease.Context(), fleetread.Client{Any: client, Broker: func(id int32) kmsg.Requestor { return client.Broker(int(id)) }}, sites)
}

func (s *source) sites() []string {
	if s.env.Broker == nil {
		return nil
	}
	return sitesIn(s.env.Broker.Catalog())
}

func sitesIn(metadata *catalog.Snapshot) (sites []string) {
	if metadata == nil {
		return nil
	}
	for t := range metadata.TopicsFrom(fleet.TopicPrefix) {
		if !strings.HasPrefix(t.Name, fleet.TopicPrefix) {
			break
		}
		if site, ok := fleet.SiteOf(t.Name); ok && !t.Deleting {
			sites = append(sites, site)
		}
	}
	return sites
}
