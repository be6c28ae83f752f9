package services

import (
	"cairn/engine/internal/services/api/kafkaapi"
	"cairn/engine/internal/services/host"
	"cairn/engine/internal/services/lag"
)

// openLag returns the recorder of consumer lag.
func openLag(cfg *Config, deps *Deps, h *host.Host) *lag.Recorder {
	r := lag.New(lag.Deps{Clock: deps.Clock, Use: kafkaapi.LagSampler(h, deps.Broker.Catalog)})
	if cfg.History && deps.Broker != nil {
		r.Start()
	}
	return r
}
