package history

import (
	"cairn/engine/broker"
	"cairn/engine/servicekit/service"
)

// OfNode returns the history of a node, and starts it if the configuration asks for that.
func OfNode(cfg service.Config, env *service.Env) *History {
	sources := Deps{Clock: env.Clock, Metrics: env.Observer.Metrics, Machine: env.Monitor.Sample}
	if b, id := env.Broker, cfg.NodeID; b != nil {
		sources.Kafka = func() (k Kafka) {
			k.ReceivedBytes, k.ReceivedRecords, k.SentBytes = broker.Traffic(b)
			partitions := b.Catalog().Health(id)
			k.Offline, k.UnderReplicated = partitions.OfflinePartitions, partitions.UnderReplicated
			return k
		}
	}
	h := New(sources)
	if cfg.History {
		h.Start()
	}
	return h
}
