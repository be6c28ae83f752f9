package controller

import (
	"slices"
	"time"

	"cairn/engine/kafka/catalog"
)

// A topic that changes to cairn.durability=flushed still has acknowledged records that its replicas
// have not flushed. A replica may even have lost its power already, and look online until its lease
// expires. So an unclean restart keeps counting for a while (catalog.PartitionState.Unflushed):
//
//  1. The change marks each partition that has more than one candidate for leader.
//  2. The replicas flush when they see the change. One that cannot do so leaves the ISR, through its
//     lease or its disk timeout.
//  3. After flushTime, elect removes the mark, once every candidate is online and has been checked.

// flushTime exceeds the longest lease, and the default disk timeout.
const flushTime = time.Minute

// flushing holds the time at which step 3 begins, by topic name. Zero means that it has begun. The
// times are not persisted, so a new controller waits again.
type flushing map[string]time.Duration

// markUnflushed is step 1. Call it before writing the setting. It returns false if the metadata
// transaction reaches its size limit before all partitions are done.
func markUnflushed(w *work, f *facts, t *catalog.Topic) bool {
	for i, p := range t.Partitions {
		if p.Unflushed || len(p.ISR)+len(p.ELR) < 2 {
			continue
		}
		if w.full() {
			return false
		}
		next := p.State()
		next.Unflushed, next.ControllerEpoch = true, w.now.ControllerEpoch
		w.do(setState(t, int32(i), next))
	}
	f.flushing[t.Name] = f.now + flushTime
	return true
}

// done reports whether the online replicas of a marked topic have had the time to flush.
func (f flushing) done(t *catalog.Topic, now time.Duration) bool {
	until, known := f[t.Name]
	if !known {
		f[t.Name] = now + flushTime
	}
	return known && until == 0
}

// planFlushing schedules a check of the topics whose time has ended, and forgets those without marks.
func (o *owner) planFlushing(s *catalog.Snapshot) {
	for name, until := range o.facts.flushing {
		switch {
		case until > o.now:
		case !marked(s.Topic(name)):
			delete(o.facts.flushing, name)
		case until != 0:
			o.facts.flushing[name], o.dirty[name] = 0, true
		}
	}
}

func marked(t *catalog.Topic) bool {
	return t != nil && slices.ContainsFunc(t.Partitions, func(p *catalog.Partition) bool { return p.Unflushed })
}
