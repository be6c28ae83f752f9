package replica

import "cairn/engine/broker/partition"

// unflushedTicks is the number of ticks after which the records of a topic with
// partition.Replicated durability are flushed: 30 seconds. That is how long Linux keeps written data
// in the page cache by default, but `cairn tune` raises the kernel's limit to 10 minutes.
//
// It must not exceed idleTicks, because an inactive partition gets no ticks.
const unflushedTicks = idleTicks

// flushIfDue flushes records that no acknowledgement waits for, once they are old enough. It is
// called on every tick for each active partition.
func (s *shard) flushIfDue(r *Replica) {
	o := &r.own
	if o.err != nil || o.config.Durability != partition.Replicated || o.log.FlushedEnd() >= o.state.End() {
		o.unflushed = 0
		return
	}
	if o.unflushed++; o.unflushed < unflushedTicks || o.flushing {
		return
	}
	o.unflushed = 0
	s.flush(r, true)
}
