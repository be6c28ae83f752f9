package sim

import (
	"testing"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
	"cairn/engine/node"
)

// Whole nodes with brokers die, lose power, are cut off, stand still and come back, while producers
// and consumers work: nothing that was acknowledged is lost, doubled or out of order, no two nodes
// lead in one epoch or disagree on a byte, and all replicas are whole when it is over.
func TestBrokers(t *testing.T) {
	eachSeed(t, config{brokers: true}, func(w *world, total map[string]int) {
		total["acknowledged"] += w.kafka.acks
		total["read"] += w.kafka.reads
		total["consumers restarted"] += w.kafka.restarts
		total["logs cut"] += w.kafka.cutLogs
		total["moves"] += w.kafka.admin.moves
		total["deletions"] += w.kafka.deletions
		total["transactions committed"] += w.kafka.commits
		w.kafka.outages.count(total)
		w.kafka.journals.count(total)
		w.churn.count(total)
	})
}

// The three mistakes that a replicated log is lost by, and three that transactions are, are each
// found, within a few seeds.
func TestBrokerBugsAreFound(t *testing.T) {
	skipIfShort(t)
	for name, bug := range map[string]func(*node.Adjust){
		"a follower's fetch position moves the high watermark": func(a *node.Adjust) {
			a.Broker.Shards = func(c *replica.ShardsConfig) { *c = c.WithBug(t, replica.ReportUnflushed) }
		},
		"a restarted leader leads in its old epoch": func(a *node.Adjust) {
			a.Broker.Shards = func(c *replica.ShardsConfig) { *c = c.WithBug(t, replica.LeadOldEpochs) }
			a.Broker.Catalog = func(b *catalog.Base) { *b = b.WithOldLeaders(t) }
		},
		"a box deletes by a stale catalog": func(a *node.Adjust) { a.Broker.StaleCatalog = true },
		"the end of a transaction is noted behind the next one": func(a *node.Adjust) {
			a.Broker.Shards = func(c *replica.ShardsConfig) { *c = c.WithBug(t, replica.NoteMarkersLate) }
		},
		"a transaction's offsets are taken for those before": func(a *node.Adjust) {
			a.Broker.Shards = func(c *replica.ShardsConfig) { *c = c.WithBug(t, replica.RecallCommits) }
		},
		endless: func(a *node.Adjust) {
			a.Broker.Shards = func(c *replica.ShardsConfig) { *c = c.WithBug(t, replica.RefuseMarkers) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(401); seed < 401+bugSeeds; seed++ {
				if w := simulate(t, config{seed: seed, seconds: 10, power: true, brokers: true, bug: bug}); w.failure != "" && w.stuck == (name == endless) {
					t.Logf("seed %d: %s", seed, w.failure)
					return
				}
			}
			t.Errorf("%d seeds, and nobody notices", bugSeeds)
		})
	}
}

// endless is the bug by which nothing is lost, and a transaction does not end.
const endless = "the end of a transaction is refused when it comes again"

// bugSeeds are the seeds within which a bug must be found.
const bugSeeds = 40
