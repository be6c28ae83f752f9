package reader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/storage/hold"
)

// staleTime is how long a leader with a lower epoch than the position's is taken for a former leader.
// After that, the cluster has probably been put back to an older copy of its disks.
const staleTime = time.Minute

// Repaired is the result of Repair for a partition that has failed, or whose position must be stored.
type Repaired[P Partition] struct {
	Partition P
	Harm
	// Moved means that the task must discard what it has read ahead.
	Moved bool
	// Err means that nothing has changed. Refresh the metadata, and retry.
	Err error
}

// survey has the lookups for one cursor. Those that are not needed have no result.
type survey struct {
	start, end, head kafkaclient.Lookup
	// own and prior are for the position's two epochs, and before for the epoch before the leader's.
	own, prior, before kafkaclient.EpochLookup
}

// Repair makes those of the partitions readable that are not, and raises the incidents.
func (r *Reader[P]) Repair(ctx context.Context, partitions []P) (results []Repaired[P]) {
	var due []P
	for _, p := range partitions {
		if !p.base().Readable() {
			due = append(due, p)
		}
	}
	for i, s := range r.survey(ctx, due, false) {
		c := due[i].base()
		at, first := c.At, c.head
		if harm, err := r.repair(ctx, c, s); err != nil {
			results = append(results, Repaired[P]{Partition: due[i], Err: fmt.Errorf("find the position in %s: %w", c, err)})
		} else if c.At != at || c.head != first {
			results = append(results, Repaired[P]{Partition: due[i], Harm: harm, Moved: harm.Rewound || c.At.Offset != at.Offset})
		}
	}
	return results
}

// survey makes the lookups that the partitions need, or only those of their logs' bounds.
func (r *Reader[P]) survey(ctx context.Context, partitions []P, onlyBounds bool) (surveys []*survey) {
	var starts, ends, heads []*kafkaclient.Lookup // a request can name a partition only once
	var owns, priors, befores []*kafkaclient.EpochLookup
	for _, p := range partitions {
		c, s := p.base(), &survey{}
		offset := func(list *[]*kafkaclient.Lookup, l *kafkaclient.Lookup, timestamp int64, needed bool) {
			if *l = (kafkaclient.Lookup{Partition: c.Name, Broker: c.leader.Broker, Timestamp: timestamp, Offset: -1}); needed {
				*list = append(*list, l)
			}
		}
		epoch := func(list *[]*kafkaclient.EpochLookup, l *kafkaclient.EpochLookup, epoch int32, needed bool) {
			if *l = (kafkaclient.EpochLookup{Partition: c.Name, Leader: c.leader, Epoch: epoch, Found: -1, End: -1}); needed && epoch >= 0 && !onlyBounds {
				*list = append(*list, l)
			}
		}
		bounds := onlyBounds || c.outOfRange || c.At.Offset < 0
		offset(&starts, &s.start, kafkaclient.Earliest, bounds)
		offset(&ends, &s.end, kafkaclient.Latest, bounds)
		offset(&heads, &s.head, 0, c.anonymous())
		epoch(&owns, &s.own, c.At.Epoch, c.doubtful())
		epoch(&priors, &s.prior, c.At.prior, c.doubtful() && c.At.prior != c.At.Epoch)
		epoch(&befores, &s.before, c.leader.Epoch-1, c.outOfRange)
		surveys = append(surveys, s)
	}
	for _, lookups := range [][]*kafkaclient.EpochLookup{owns, priors, befores} {
		r.log.EpochEnds(ctx, lookups)
	}
	for _, lookups := range [][]*kafkaclient.Lookup{heads, starts, ends} {
		r.log.ListOffsets(ctx, lookups, true)
	}
	return surveys
}

// doubtful reports whether the position is from another leader epoch, and has not been checked.
func (c *Cursor) doubtful() bool {
	return !c.checked && c.At.Epoch >= 0 && c.leader.Epoch >= 0 && c.At.Epoch != c.leader.Epoch
}

func (r *Reader[P]) repair(ctx context.Context, c *Cursor, s *survey) (harm Harm, err error) {
	if c.leader.Broker < 0 {
		return harm, kerr.LeaderNotAvailable
	}
	if code, ok := errors.AsType[*kerr.Error](s.head.Err); ok && !code.Retriable {
		s.head.Offset, s.head.Err = -1, nil // not every broker can search by time
	}
	if err := cmp.Or(s.own.Err, s.prior.Err, s.before.Err, s.head.Err, s.start.Err, s.end.Err); err != nil {
		return harm, err
	}
	to, exact, first := c.At, true, head{}
	if c.doubtful() {
		to, exact = c.At.reconcile(c.leader.Epoch, epochEnd{s.own.Found, s.own.End}, epochEnd{s.prior.Found, s.prior.End})
	}
	if s.head.Offset >= 0 {
		first = head{s.head.Offset, s.head.Found}
	}
	regressed, beyond := c.doubtful() && c.At.Epoch > c.leader.Epoch && s.own.End < 0, c.outOfRange && c.At.Offset > s.end.Offset
	// Without a topic ID or a head that confirms the log, a new topic is the likely cause of both.
	unconfirmed := c.anonymous() && !c.At.configured() && (first != c.head || first == head{})
	switch {
	case c.At.Offset > 0 && first.replaces(c.head):
		to, harm = At(0), r.recreated(c)
	case regressed && c.mayBeStale():
		return harm, kerr.FencedLeaderEpoch
	case unconfirmed && (regressed || beyond && to == c.At):
		to, harm = At(0), r.recreated(c)
	case to.Offset < c.At.Offset || !exact:
		harm = r.truncated(c, c.At.Offset, to.Offset, exact)
	case c.At.Offset == Latest:
		to = At(s.end.Offset)
	case beyond:
		to = c.At.overshot(s.start.Offset, s.end.Offset, s.before.End, r.Rewind)
		harm = r.overshot(c, to.Offset)
	case c.At.Offset < s.start.Offset:
		if to, harm, err = r.skipDeleted(ctx, c, s.start.Offset); err != nil {
			return harm, err
		}
	}
	if harm.Rewound {
		c.Latest = to.Offset
	}
	if harm.Rewound || first != (head{}) {
		c.head = first
	}
	c.At, c.Latest = to.under(c.leader.Epoch), max(c.Latest, s.end.Offset)
	c.checked, c.outOfRange, c.staleSince, c.headFinal = true, false, time.Time{}, first != head{} || to.Records > 0
	return harm, nil
}

func (c *Cursor) mayBeStale() bool {
	c.staleSince = cmp.Or(c.staleSince, time.Now())
	return time.Since(c.staleSince) < staleTime
}

// skipDeleted returns the position at the log's start.
func (r *Reader[P]) skipDeleted(ctx context.Context, c *Cursor, start int64) (Position, Harm, error) {
	from := c.Held()
	next, loss := hold.Resume(from, hold.Anchor(from, nil, start, start).Skip(start))
	if r.Holder != nil {
		var err error
		if next, loss, err = r.Holder.Resume(ctx, from); err != nil {
			return c.At, Harm{}, err
		}
		if loss.Deleted || next.Offset <= from.Offset {
			return c.At, Harm{}, kerr.UnknownTopicID // the metadata of one of the two is stale
		}
	}
	return Stored(next.Offset, -1, next.Records), r.deleted(loss, fmt.Sprintf("%s was deleted up to offset %d", c, next.Offset)), nil
}

// Measure updates Cursor.Latest without fetching records. It returns the first error.
func (r *Reader[P]) Measure(ctx context.Context, partitions []P) (err error) {
	lookups := make([]*kafkaclient.Lookup, len(partitions))
	for i, p := range partitions {
		lookups[i] = &kafkaclient.Lookup{Partition: p.base().Name, Broker: p.base().leader.Broker, Timestamp: kafkaclient.Latest}
	}
	r.log.ListOffsets(ctx, lookups, true)
	for i, l := range lookups {
		if err = cmp.Or(err, l.Err); l.Err == nil {
			partitions[i].base().Latest = l.Offset
		}
	}
	return err
}
