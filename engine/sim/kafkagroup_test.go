package sim

import (
	"fmt"
	"slices"
	"time"
)

// subscription are the topics of every group: a plain one, one whose records are deleted, and one
// that is recreated.
var subscription = []string{"a", "c", changingTopic}

var markResumed = newMark("partitions resumed from a committed offset")

// consumerGroup is what the members of a group have observed.
//
//   - A member cannot commit for a partition that another member has taken over.
//   - OffsetFetch returns the last commit, and never one for an earlier incarnation of the topic.
//   - In the end, the group has read and committed every partition.
type consumerGroup struct {
	w       *world
	name    string
	members []*member
	// mixed: members choose their protocol at each start, as during a migration.
	mixed   bool
	commits map[partitionName][]*offsetCommit
}

// offsetCommit is a commit that the coordinator has not refused. Its times are steps.
type offsetCommit struct {
	offset       int64
	sent         int
	acknowledged int // 0 if the outcome is unknown
}

// startGroup starts a group. Those with an even number begin with the classic protocol.
func startGroup(w *world, number int) *consumerGroup {
	g := &consumerGroup{w: w, name: fmt.Sprint("application ", number), mixed: w.rand().IntN(4) == 0, commits: map[partitionName][]*offsetCommit{}}
	for n := range 2 {
		g.members = append(g.members, startMember(g, 2*number+n, number%2 == 0))
	}
	w.sometimes("restart a member", 700*time.Millisecond, func() {
		m, _ := anyOf(w, g.members)
		m.restart()
	})
	return g
}

// successor returns the member that has taken over a partition from m, or nil.
func (g *consumerGroup) successor(m *member, mine *claim) *member {
	if g.mixed && mine.kafkaTopic() == changingTopic {
		return nil // a classic member's assignment does not say which incarnation it means
	}
	for _, other := range g.members {
		if c := other.claim(mine.partitionName); other != m && c != nil && c.since > mine.since && c.epoch >= mine.epoch {
			return other
		}
	}
	return nil
}

// checkFetched checks the result of an OffsetFetch that was sent at the given step.
func (g *consumerGroup) checkFetched(p partitionName, offset int64, sent int) {
	last := &offsetCommit{offset: -1} // the last that was acknowledged before the request
	for _, c := range g.commits[p] {
		if c.acknowledged != 0 && c.acknowledged < sent {
			last = c
		}
	}
	mayBeLater := slices.ContainsFunc(g.commits[p], func(c *offsetCommit) bool {
		return c.offset == offset && (c.acknowledged == 0 || c.acknowledged >= last.sent)
	})
	if offset != last.offset && !mayBeLater && (offset != -1 || !g.w.kafka.mayBeDeleted(p)) {
		g.w.failf("%s has committed offset %d of %v, and OffsetFetch returns %d", g.name, last.offset, p, offset)
	}
	if offset > 0 {
		g.w.reach(markResumed)
	}
}

func (g *consumerGroup) lacks() (text string) {
	k := g.w.kafka
	for _, p := range slices.Concat(k.partitions, k.changingPartitions()) {
		finished := func(m *member) bool {
			c := m.claim(p)
			return c != nil && k.truth[p] != nil && c.committed >= k.truth[p].ends
		}
		if slices.Contains(subscription, p.kafkaTopic()) && !slices.ContainsFunc(g.members, finished) {
			text += fmt.Sprintf("; %s has not committed the end of %v", g.name, p)
		}
	}
	return text
}
