package sim

import (
	"cmp"
	"fmt"
	"maps"
	"testing"
	"time"

	"cairn/engine/broker/replica"
	"cairn/engine/broker/topics"
	"cairn/engine/node"
)

// outages is the part of a run in which nodes stay away for longer than delete.retention.ms, while
// keys are deleted and transactions aborted in compacted topics. Its methods do nothing on nil.
type outages struct {
	w      *world
	writer *keyWriter
	logs   map[partitionName]*keyHistory
	judged map[*replica.Replica]int32 // the leader epoch in which a replica was last compared

	compared, recopied int
}

const (
	// outageEvery is which share of the seeds of TestBrokers has outages.
	outageEvery = 3
	// outageSeconds is the least that such a run lasts.
	outageSeconds = 10
)

// withOutages turns them on for a seed's share.
func withOutages(cfg config) config {
	if cfg.journal { // compaction needs barriers in the journal, and these runs must stay short
		cfg.outages = cfg.seed%outageEvery == 0
	} else if cfg.brokers && !cfg.single && !cfg.progress && !cfg.shares && !cfg.ordinary && cfg.seed%outageEvery == 0 {
		cfg.outages, cfg.seconds = true, max(cfg.seconds, outageSeconds)
	}
	return cfg
}

func newOutages(w *world) *outages {
	if !w.cfg.outages && !w.cfg.single {
		return nil
	}
	return &outages{w: w, logs: map[partitionName]*keyHistory{}, judged: map[*replica.Replica]int32{}}
}

// configure compresses a day into a fraction of a second. The clock is trusted, or nothing would be
// purged.
func (o *outages) configure(cfg *node.Config, adjust *node.Adjust) {
	if o == nil || o.w.cfg.single {
		return
	}
	cfg.ClockTrusted = true
	maps.Copy(cfg.Kafka.Settings, map[string]string{
		"log.roll.ms": "250", "log.cleaner.backoff.ms": "100", "log.cleaner.delete.retention.ms": "200", "log.cleaner.min.cleanable.ratio": "0.01",
	})
	if o.w.churn == nil { // its idle ids must not expire
		cfg.Kafka.Settings["transactional.id.expiration.ms"] = "1000"
	}
	adjust.Broker.Topics = func(c *topics.Config) { c.RetentionInterval = 300 * time.Millisecond }
}

func (o *outages) start() {
	if o == nil {
		return
	}
	o.writer = newKeyWriter(o.w)
	if !o.w.cfg.journal && !o.w.cfg.single {
		o.next(time.Second)
	}
}

// next takes a node away soon: it is killed, or cut off while it runs.
func (o *outages) next(after time.Duration) {
	w, f := o.w, &o.w.faults
	w.sched.After(after+time.Duration(w.rand().Int64N(int64(time.Second))), "outage", func() {
		if f.ended {
			return
		}
		lasts := 2*time.Second + f.duration(3*time.Second)
		if b := f.someNode(); b != nil && !b.stopping {
			f.count("outage", b.id, lasts)
			o.takeAway(b, lasts)
		}
		o.next(lasts)
	})
}

func (o *outages) takeAway(b *nodeID, lasts time.Duration) {
	w := o.w
	if w.rand().IntN(3) > 0 {
		b.kill()
		w.sched.After(lasts, "outage ends", func() { w.restart(b) })
		return
	}
	for _, id := range w.ids {
		if id != b.id {
			w.net.cuts[[2]uint64{b.id, id}], w.net.cuts[[2]uint64{id, b.id}] = lossy, lossy
			w.faults.heal(b.id, id, lasts)
		}
	}
}

func (o *outages) drain() {
	if o != nil {
		o.writer.draining = true
	}
}

// changed learns what a replica has newly acknowledged. Once in each leader epoch, when the replica
// has all of it, it compares the replica with that history.
func (o *outages) changed(b *nodeID, r *replica.Replica, old, v *replica.View) {
	if o == nil || v.Err != nil || !v.Config.Compact {
		return
	}
	p := nameOf(r)
	h := o.logs[p]
	if h == nil {
		h = newKeyHistory()
		o.logs[p] = h
	}
	if old == nil && v.Log.Dir().HasOutdated(r.TopicPartition()) {
		o.recopied++
	}
	if err := cmp.Or(h.learn(v), h.noteEarlyEnd(v)); err != nil {
		o.w.trace("%v: box %d is not read: %v", p, b.id, err) // another replica will be
		return
	}
	if epoch, ok := o.judged[r]; v.HighWatermark == h.end && (!ok || epoch != v.LeaderEpoch) && h.end >= h.endedEarly {
		if err := o.compare(b.id, p, v); err == nil {
			o.judged[r] = v.LeaderEpoch
		}
	}
}

// compare fails the run if a consumer of committed records would get other keys from a replica than
// were written. The error is that of a log that cannot be read.
func (o *outages) compare(id uint64, p partitionName, v *replica.View) error {
	wrong, err := o.logs[p].compare(v)
	if o.compared++; wrong != "" {
		o.w.failf("%v: box %d, leader %v, high watermark %d, end %d: %s", p, id, v.Leader, v.HighWatermark, v.End, wrong)
	}
	return err
}

// each calls f for all replicas of compacted topics, in a fixed order.
func (o *outages) each(f func(id uint64, p partitionName, v *replica.View)) {
	for _, p := range sortedNames(o.logs) {
		for _, id := range o.w.ids {
			if proc := o.w.nodes[id].proc; proc != nil {
				if r := proc.replicaOf(p); r != nil {
					f(id, p, r.View())
				}
			}
		}
	}
}

// lacks says which replica is behind, holds a transaction open, or keeps an outdated log.
func (o *outages) lacks() (lack string) {
	if o == nil {
		return ""
	}
	o.each(func(id uint64, p partitionName, v *replica.View) {
		if h := o.logs[p]; v.Err != nil || v.LastStable != v.End || v.End < h.end {
			lack = fmt.Sprintf("box %d has %v stable up to %d of %d, and %d is acknowledged: %v", id, p, v.LastStable, v.End, h.end, v.Err)
		} else if v.Log.Dir().HasOutdated(p.tp()) {
			lack = fmt.Sprintf("box %d keeps an outdated log of %v", id, p)
		}
	})
	return lack
}

// judge compares all replicas in the end.
func (o *outages) judge() {
	if o == nil {
		return
	}
	o.each(func(id uint64, p partitionName, v *replica.View) {
		if err := o.compare(id, p, v); err != nil {
			o.w.failf("%v: box %d: %v", p, id, err)
		}
	})
}

func (o *outages) count(total map[string]int) {
	if o != nil {
		total["compacted replicas compared"] += o.compared
		total["replicas copied again"] += o.recopied
	}
}

// The simulation detects followers that keep fetching although they have missed tombstones and
// markers. Without the bug the same seed passes, because a replica is copied again. A seed does not
// replay exactly under the race detector, so a later one may have to show that.
func TestMissedPurgesAreFound(t *testing.T) {
	skipIfShort(t)
	bug := func(a *node.Adjust) {
		a.Broker.Shards = func(c *replica.ShardsConfig) { *c = c.WithBug(t, replica.IgnorePurges) }
	}
	for seed := uint64(601); seed < 601+bugSeeds; seed++ {
		cfg := config{seed: seed, seconds: outageSeconds, power: true, brokers: true, outages: true, bug: bug}
		if w := simulate(t, cfg); w.failure != "" {
			t.Logf("seed %d: %s", seed, w.failure)
			cfg.bug = nil
			w = simulate(t, cfg)
			if w.report(t); w.kafka.outages.recopied > 0 {
				return
			}
		}
	}
	t.Errorf("none of %d seeds both detects the bug and has a replica copied again without it", bugSeeds)
}
