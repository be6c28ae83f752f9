package services

import (
	"cairn/engine/broker"
	"cairn/engine/internal/services/api/kafkaapi"
	"cairn/engine/internal/services/host"
	"cairn/engine/internal/services/lag"
)

// openLag returns the recorder of consumer lag.
func openLag(cfg *Config, deps *Deps, h *host.Host) *lag.Recorder {
	progress := func() (any, bool) {
		partitions, _ := broker.TopicsOf(deps.Broker)
		p, ok := partitions.Progress(deps.Broker.Catalog())
		return p, ok && deps.Ensemble.Status().Serving // without a quorum, the catalog may be stale
	}
	r := lag.New(lag.Deps{Clock: deps.Clock, Use: kafkaapi.LagSampler(h, deps.Broker.Catalog), Progress: progress})
	if cfg.History && deps.Broker != nil {
		r.Start()
	}
	return r
}
