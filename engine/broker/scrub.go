package broker

import (
	"cairn/engine/broker/scrub"
)

// OpenScrub starts the scrubber, which checks this broker's logs for corruption in the background
// and serves other brokers' scrub requests. The caller must close the scrubber before the broker.
func (b *Broker) OpenScrub(deps scrub.Deps) *scrub.Scrubber {
	deps.Kafka = &scrub.Kafka{
		Topics: b.topics, Dirs: b.dirs.Opened(), Peers: b.deps.Peers,
		Settings: func() scrub.Settings {
			s := b.catalog.Current().BrokerSettings(b.cfg.ID)
			return scrub.Settings{Interval: s.Milliseconds("cairn.scrub.interval.ms"), BytesPerSecond: s.Int("cairn.scrub.bytes.per.second")}
		},
		HasTopic: func(name string) bool { return b.catalog.Current().Topic(name) != nil },
		Brokers: func() map[int32]bool {
			s, all := b.catalog.Current(), map[int32]bool{}
			for t := range s.Topics() {
				for _, p := range t.Partitions {
					for _, id := range p.Replicas {
						all[id] = false
					}
				}
			}
			for other := range s.Brokers() {
				all[other.ID] = true
			}
			return all
		},
	}
	s := scrub.Open(deps)
	if b.deps.Peers != nil {
		h := b.handlers()
		h.Requests[scrub.RequestName] = s.Handler()
		b.deps.Peers.Serve(h)
	}
	return s
}
