// Package fleet is the service for fleets. A cluster is a site if it has a link (packages link,
// reporter and orders), and a centre if it has a site's topic (package centre). It may be both.
//
// This package only wires and serves routes, and starts no goroutine.
package fleet

import (
	"io"

	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/fleet/centre"
	"cairn/engine/services/fleet/link"
	"cairn/engine/services/fleet/reporter"
)

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	monitor, stopMonitor, err := centre.Open(cfg.NodeID, env)
	if err != nil {
		return service.Service{}, err
	}
	store := link.NewStore(env)
	site, err := reporter.Open(cfg, env, store)
	if err != nil {
		stopMonitor()
		return service.Service{}, err
	}
	return service.Service{
		Routes:   routes{store, site, monitor}.add,
		Metrics:  func(w io.Writer) { site.WriteMetrics(w); monitor.WriteMetrics(w) },
		Findings: func() []doctor.Finding { return append(site.Findings(), monitor.Findings()...) },
		Backup:   store,
		Kinds:    store.Kinds(),
		Offers:   offer.Set{service.Centre(site)},
		Start:    site.Start,
		Close:    func() { site.Close(); stopMonitor() },
	}, nil
}
