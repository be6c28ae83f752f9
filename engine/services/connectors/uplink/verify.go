package uplink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
)

// verifyInterval is long because each verification costs an idle, metered link a connection.
const verifyInterval = 24 * time.Hour

// searchTime is how long each kind of search of the target's logs may delay the transfer in a round.
const searchTime = 5 * time.Second

// receipt identifies a delivered batch by its producer ID, producer epoch, sequence number, record
// count, lowest possible offset, and highest possible offset plus one. The last is 0 if it is unknown,
// and older releases drop it. A receipt shows a loss after other producers have filled the offsets.
type receipt [6]int64

func (r receipt) producer() delivery.Producer { return delivery.Producer{ID: r[0], Epoch: int16(r[1])} }

// searchEnd returns an offset below which the batch begins.
func (r receipt) searchEnd(partitionEnd int64) int64 { return cmp.Or(r[5], partitionEnd) }

// stored returns the fields to store. A large link omits the last, which only shortens a search.
func (r receipt) stored(large bool) []int64 {
	if large {
		return r[:5]
	}
	return r[:]
}

// keepReceipt records a delivered flight. It does not replace a receipt that has yet to be verified.
func (g *gapDetector) keepReceipt(s *stream, f *delivery.Flight) {
	var r receipt
	if g.direction == up && !f.Exclusive && f.Producer.ID >= 0 {
		r = receipt{f.Producer.ID, int64(f.Producer.Epoch), int64(f.Sequence), int64(f.Count), f.BaseMin, max(f.BaseMax+1, 0)}
	}
	if !s.unverified || s.receipt == (receipt{}) {
		s.receipt, r = r, s.receipt
	}
	s.addToSeries(r)
}

// planOf returns what is known about a delivered batch of the stream.
func (s *stream) planOf(r receipt) *delivery.Plan {
	return &delivery.Plan{
		Destination: s.destination(), Producer: r.producer(),
		Sequence: int32(r[2]), Count: int32(r[3]), End: r[4],
	}
}

// verifyTargets finds the losses that no batch would reveal. It runs when the task starts, because
// the new producer ID has no history, and then daily for the sake of idle partitions.
func (g *gapDetector) verifyTargets(ctx context.Context) {
	now := time.Now()
	if now.Before(g.retryAt) && now.Before(g.verifyAt) {
		return
	}
	all := !now.Before(g.verifyAt)
	if all {
		g.verifyAt, g.retries = now.Add(verifyInterval), 0
	}
	g.retryAt = now.Add(time.Minute << g.retries)
	g.retries++
	var due []*stream
	for _, s := range g.streams() {
		s.unverified = (all || s.unverified) && s.hasSent() && s.topic.target == targetName(g.config, s.topic.name)
		if s.unverified && s.topic.meta != nil {
			due = append(due, s)
		}
	}
	if g.target.refresh(ctx, due) == nil {
		g.verifyPartitions(ctx, g.verifyTopics(ctx, due))
	}
}

// verifyTopics checks the replaced target topics, and returns an uplink's streams of the others.
func (g *gapDetector) verifyTopics(ctx context.Context, due []*stream) (rest []*stream) {
	for _, streams := range kafkaclient.GroupBy(due, func(s *stream) *topic { return s.topic }) {
		t := streams[0].topic
		meta := g.target.Topic(t.target)
		replaced := g.replaced(t, meta)
		switch {
		case g.unalignRestored(t):
		case replaced && !t.inFlight():
			if g.checkReplacement(ctx, t) != nil {
				return rest // one timeout stands for the rest
			}
			g.unassign(t)
		case replaced || meta.Err != nil:
		case g.direction == up:
			rest = append(rest, streams...)
		default:
			markVerified(streams)
		}
	}
	return rest
}

// replaced reports whether a target topic has a new ID or is missing. A remote broker that has just
// started may know no topics, so only the second such response in a row counts.
func (g *gapDetector) replaced(t *topic, meta *kafkaclient.Topic) bool {
	confirmed := t.targetMissing || g.direction == down
	t.targetMissing = errors.Is(meta.Err, kerr.UnknownTopicOrPartition)
	if meta.Err != nil {
		return t.targetMissing && confirmed
	}
	return meta.ID != t.targetID && meta.ID != [16]byte{} && t.targetID != [16]byte{}
}

// verifyPartitions compares each target partition with the batches that it has acknowledged.
func (g *gapDetector) verifyPartitions(ctx context.Context, due []*stream) {
	busy := map[delivery.Destination]bool{} // checkSequence would count the same loss again
	for _, s := range g.streams() {
		busy[s.destination()] = busy[s.destination()] || s.flight != nil
	}
	due = slices.DeleteFunc(due, func(s *stream) bool { return busy[s.destination()] })
	slices.SortStableFunc(due, func(a, b *stream) int { return cmp.Compare(b.written, a.written) })
	groups := kafkaclient.GroupBy(due, (*stream).destination)
	plans := make([]*delivery.Plan, len(groups))
	for i, group := range groups {
		plans[i] = group[0].planOf(group[0].receipt)
	}
	maySearchSeries := g.searchBudget() // Verify could use up a shared budget in every round
	for i, e := range g.sender.Verify(ctx, plans, g.searchBudget()) {
		if e.Err != nil {
			continue
		}
		s := groups[i][0]
		lost, done := e.Lost(), true
		if !e.Known && e.End < s.written {
			lost = s.written - e.End
		}
		if lost == 0 {
			lost, done = g.verifySeries(ctx, groups[i], e, maySearchSeries)
		}
		if !done {
			continue
		}
		markVerified(groups[i])
		g.retries = 0
		if lost > 0 {
			g.lowerWritten(s.destination(), e.End)
			g.sender.Retire(e.Plan.Partition)
			g.reportGap(lost, fmt.Sprintf("target partition %s-%d has lost acknowledged records", e.Plan.Topic, e.Plan.Index))
		} else if !e.Known && s.receipt != (receipt{}) { // searching the log every day would cost too much
			s.receipt = receipt{}
			g.touch(s)
		}
	}
}

// searchBudget returns a function that allows searches for searchTime from its first call.
func (g *gapDetector) searchBudget() func() bool {
	firstSearch := sync.OnceValue(time.Now)
	return func() bool { return time.Since(firstSearch()) < searchTime && g.hasAllowance() }
}

func markVerified(streams []*stream) {
	for _, s := range streams {
		s.unverified = false
	}
}
