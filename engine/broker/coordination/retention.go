package coordination

import "cairn/engine/kafka/catalog"

// agreedRetention is the result of Coordinators.retention for one snapshot.
type agreedRetention struct {
	snapshot *catalog.Snapshot
	catalog.Retention
}

// retention returns how long the coordinators keep unused state. Their deletions are replicated, so
// this node's own settings apply only as far as the other brokers agree.
func (c *Coordinators) retention(s *catalog.Snapshot) catalog.Retention {
	last := c.agreed.Load()
	if last == nil || last.snapshot != s {
		last = &agreedRetention{s, s.OwnRetention().Agreed(s.RetentionOfOthers(c.cfg.ID))}
		c.agreed.Store(last)
	}
	return last.Retention
}
