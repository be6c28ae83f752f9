package broker

import (
	"slices"
	"time"

	"cairn/engine/broker/rounds"
	"cairn/engine/storage/seglog"
)

// openRounds connects the commit journals to the cluster's rounds, unless the node is standalone.
func (b *Broker) openRounds() error {
	if b.deps.Peers == nil {
		return nil
	}
	dirs := b.dirs.Opened()
	b.rounds = rounds.New(b.cfg.ID, rounds.Deps{
		Clock: b.deps.Clock,
		Held:  b.deps.Observer.Metrics.Counter("cairn_replication_round_waits_total"),
		Slow: func() bool {
			return slices.ContainsFunc(dirs, func(d *seglog.Dir) bool { return d.Journal.Slow() })
		},
		Announce: func(elapsed time.Duration) {
			for other := range b.catalog.Current().Brokers() {
				if other.ID != b.cfg.ID {
					b.deps.Peers.SendPhase(other.ID, elapsed)
				}
			}
		},
	})
	for _, d := range dirs {
		d.Journal.SetRounds(b.rounds.Gathered)
	}
	return nil
}
