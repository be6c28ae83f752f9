package topics

import (
	"maps"
	"slices"
	"time"

	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"
)

// defaultsWait is how long after its start a node postpones retention, if no other broker has
// registered yet and the partition has other replicas.
const defaultsWait = 10 * time.Minute

// retentionDefaults holds the retention of topics that do not set their own. Followers adopt their
// leader's deletions, so a node whose configuration has a shorter retention than the others must not
// apply it (catalog.Retention.Agreed). It belongs to the Topics goroutine.
type retentionDefaults struct {
	others    map[int32]catalog.Retention // of the other brokers, including those that went offline
	agreed    catalog.Retention
	longer    bool // agreed differs from this node's own defaults
	met       bool // another broker has been registered since this node started
	waitUntil time.Duration
}

// observe reads the brokers' defaults, and reports whether the replicas need new settings.
func (d *retentionDefaults) observe(s *catalog.Snapshot, now time.Duration) bool {
	if d.others == nil {
		d.others, d.waitUntil = map[int32]catalog.Retention{}, now+defaultsWait
	}
	own, online := s.OwnRetention(), []catalog.Retention{}
	for b := range s.Brokers() {
		if b.ID == s.Base().BrokerID {
			continue
		}
		d.met = true
		delete(d.others, b.ID)
		if b.Retention != nil {
			d.others[b.ID], online = *b.Retention, append(online, *b.Retention)
		}
	}
	if len(online) == 0 {
		online = slices.Collect(maps.Values(d.others))
	}
	agreed := own.Agreed(online)
	changed := agreed != d.agreed && (d.longer || agreed != own)
	d.agreed, d.longer = agreed, agreed != own
	return changed
}

// postpones reports whether retention must wait for the defaults of other brokers.
func (d *retentionDefaults) postpones(p *part, now time.Duration) bool {
	cp := p.topic.Partition(p.tp.Partition)
	_, byAge := p.topic.Overrides["retention.ms"]
	_, bySize := p.topic.Overrides["retention.bytes"]
	inherits := !byAge || (!bySize && p.topic.Settings.RetentionBytes >= 0)
	return !d.met && now < d.waitUntil && inherits && cp != nil && len(cp.Replicas) > 1
}

// apply replaces the settings that a topic inherits from this node with the agreed ones.
func (d *retentionDefaults) apply(t *catalog.Topic, log *seglog.Config) {
	inherits := func(name string) bool {
		_, set := t.Overrides[name]
		return d.longer && !set && !t.Settings.Conditional
	}
	if inherits("retention.ms") {
		log.Retention = d.agreed.Age()
	}
	if inherits("retention.bytes") {
		log.RetentionBytes = d.agreed.Bytes
	}
	if inherits("cleanup.policy") {
		log.DeleteOld = !d.agreed.Keep
	}
}

// reconfigure gives new settings to all replicas.
func (o *owner) reconfigure() {
	for _, p := range o.sorted() {
		p.config = o.configOf(p.topic)
		if p.phase == phaseOpen {
			p.replica.SetConfig(p.config)
		}
	}
}
