package sharegroup

import (
	"maps"
	"slices"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share"
)

const (
	// lossRetention is how long a loss is reported unless it is acknowledged.
	lossRetention = 7 * 24 * time.Hour
	// lossShownMin lets monitoring see a loss on a site that was switched off for a week after it.
	lossShownMin = time.Hour
	ledgerBytes  = 300
)

// ledger is the stored record of a share-partition's losses. It exists from the first loss or long
// wait, until the share-partition is deleted.
type ledger struct {
	losses [share.LossKinds]loss
	// counted is the part of the owner's Store.Losses that was added to losses. So a repeated write
	// adds nothing, even after an acknowledgement or at another coordinator.
	owner   uint64
	counted share.Losses
	// waitingSince is when records began to wait without progress, in Unix milliseconds, or 0.
	waitingSince int64
	waitNoted    time.Duration // when this coordinator set waitingSince; not stored
}

// loss counts the unacknowledged losses of one kind.
type loss struct {
	count int64
	at    int64         // of the latest loss, in Unix milliseconds
	seen  time.Duration // when this coordinator learned of it; not stored
}

// expired reports whether a loss is too old to report.
func (l loss) expired(now group.Time, older Older) bool {
	shown := now.Mono - l.seen
	return shown >= lossRetention || (shown >= lossShownMin && l.at >= group.WallMin && older(l.at, lossRetention))
}

// AcknowledgeLosses clears the losses of a group, which may have members.
type AcknowledgeLosses struct{ group.Target }

func (*AcknowledgeLosses) run(s *Groups, g *shareGroup) *Response {
	if g == nil {
		return notFound()
	}
	for _, p := range sortedPartitions(g.ledgers) {
		l := *g.ledgers[p]
		clear(l.losses[:])
		s.putLedger(g, p, l)
	}
	return &Response{}
}

// ledgerOf returns a copy of a share-partition's ledger, which may be empty.
func (g *shareGroup) ledgerOf(p group.Partition) ledger {
	if l := g.ledgers[p]; l != nil {
		return *l
	}
	return ledger{}
}

// add counts new losses.
func (l *ledger) add(now group.Time, added share.Losses) {
	for kind, n := range added {
		if n > 0 {
			l.losses[kind] = loss{count: l.losses[kind].count + n, at: now.Wall, seen: now.Mono}
		}
	}
}

// countLosses adds the losses of a write that are not counted yet, and returns them.
func (s *Groups) countLosses(g *shareGroup, q *Store) share.Losses {
	l := g.ledgerOf(q.Partition)
	if l.owner != q.Owner {
		l.owner, l.counted = q.Owner, share.Losses{}
	}
	added := q.Losses.Since(l.counted)
	if added != (share.Losses{}) {
		l.counted = l.counted.Plus(added)
		l.add(s.env.Now, added)
		s.putLedger(g, q.Partition, l)
	}
	return added
}

// countSkipped counts the records before the first state of a share-partition. A new group is
// expected to skip them, but a running one has missed jobs, for example in an added partition.
// In a recreated topic, it has also missed the deleted ones. The result is whether there were any.
func (s *Groups) countSkipped(g *shareGroup, q *Store) bool {
	var added share.Losses
	if s.predecessor(g, q.Topic) != nil && s.env.Settings(g.id).Lookback == 0 {
		start, _ := q.State.Start() // Store.run has validated it
		added[share.Expired] = max(start-q.First-q.Losses[share.Skipped], 0)
	}
	if s.env.Now.Mono < g.newUntil {
		added[share.Skipped] = q.Losses[share.Skipped]
	} else {
		added[share.Missed] = q.Losses[share.Skipped]
	}
	l := g.ledgerOf(q.Partition)
	l.add(s.env.Now, added)
	s.putLedger(g, q.Partition, l)
	return added != share.Losses{}
}

// currentLosses removes a share-partition's expired losses, and returns the others.
func (s *Groups) currentLosses(g *shareGroup, p group.Partition, older Older) (current share.Losses) {
	l, now := g.ledgerOf(p), s.env.Now
	for kind := range l.losses {
		switch e := &l.losses[kind]; {
		case e.count == 0:
		case e.expired(now, older):
			*e = loss{}
		case e.at < group.WallMin && now.Wall >= group.WallMin:
			e.at = now.Wall // the clock was not set then
		}
		current[kind] = l.losses[kind].count
	}
	s.putLedger(g, p, l)
	return current
}

// putLedger stores a ledger if it has changed.
func (s *Groups) putLedger(g *shareGroup, p group.Partition, l ledger) {
	if l != g.ledgerOf(p) {
		stored := l // only this copy escapes
		s.setLedger(g, p, &stored)
		s.write(ledgerKey(g.id, p), stored.marshal())
	}
}

func (s *Groups) dropLedger(g *shareGroup, p group.Partition) {
	if g.ledgers[p] != nil {
		s.setLedger(g, p, nil)
		s.write(ledgerKey(g.id, p), nil)
	}
}

// setLedger adds or replaces a ledger, or removes it if l is nil.
func (s *Groups) setLedger(g *shareGroup, p group.Partition, l *ledger) {
	s.bytes -= int64(len(g.ledgers)) * ledgerBytes
	if l == nil {
		delete(g.ledgers, p)
	} else {
		g.ledgers[p] = l
	}
	s.bytes += int64(len(g.ledgers)) * ledgerBytes
}

// ledgersLoaded starts to show a group's losses. It drops the ledgers whose share-partitions were
// deleted by a release without ledgers, and the group if nothing else is left of it.
func (s *Groups) ledgersLoaded(g *shareGroup) {
	for _, p := range sortedPartitions(g.ledgers) {
		for kind := range g.ledgers[p].losses {
			g.ledgers[p].losses[kind].seen = s.env.Now.Mono
		}
		if g.states[p] == nil {
			s.dropLedger(g, p)
		}
	}
	if g.epoch == 0 && len(g.states)+len(g.members) == 0 {
		s.forget(g)
	}
}

func sortedPartitions[V any](m map[group.Partition]V) []group.Partition {
	return slices.SortedFunc(maps.Keys(m), group.Partition.Compare)
}
