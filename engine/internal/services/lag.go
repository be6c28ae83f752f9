package services

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker/catalog"
	"cairn/engine/internal/policy"
	"cairn/engine/internal/services/api/kafkaapi"
	"cairn/engine/internal/services/host"
	"cairn/engine/internal/services/lag"
)

// openLag returns the recorder of consumer lag. It samples with full access, and the route that serves
// its history authorizes each caller.
func openLag(cfg *Config, deps *Deps, h *host.Host) *lag.Recorder {
	b := deps.Broker
	r := lag.New(lag.Deps{Clock: deps.Clock, Use: func(ctx context.Context, f func(lag.Source)) {
		if b.Catalog().Topic(catalog.GroupOffsetsTopic) == nil {
			return // the first group creates the topic
		}
		lease, err := h.Begin(ctx, host.Request{Principal: policy.Principal{Owner: true}, Protocol: host.Kafka})
		if err != nil {
			return // the history shows a gap
		}
		defer lease.End()
		if client, err := lease.Kafka(kgo.ClientID("cairn-lag")); err == nil {
			f(kafkaapi.LagSource{Client: client})
		}
	}})
	if cfg.History && b != nil {
		r.Start()
	}
	return r
}
