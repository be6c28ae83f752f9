package kafkaapi

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/httpapi/kafkaapi/lag"
)

func newLagRecorder(env *service.Env) *lag.Recorder {
	progress := func() (any, bool) {
		partitions, _ := broker.TopicsOf(env.Broker)
		p, ok := partitions.Progress(env.Broker.Catalog())
		return p, ok && env.Ensemble.Status().Serving // without a quorum, the catalog may be stale
	}
	return lag.New(lag.Deps{Clock: env.Clock, Use: lagSampler(env.Host, env.Broker.Catalog), Progress: progress})
}

// lagSampler returns the function lag.Deps.Use. It samples with full access, and the route that serves
// the history authorizes each caller.
func lagSampler(h *host.Host, metadata func() *catalog.Snapshot) func(context.Context, func(lag.Source)) {
	return func(ctx context.Context, f func(lag.Source)) {
		if metadata().Topic(catalog.GroupOffsetsTopic) == nil {
			return // the first group creates the topic
		}
		_ = h.AsOwner(ctx, func(client *kgo.Client) error { // after an error, the history shows a gap
			f(LagSource{Client: client})
			return nil
		}, kgo.ClientID("cairn-lag"))
	}
}
