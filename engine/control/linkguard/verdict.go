package linkguard

import (
	"cmp"
	"maps"
	"slices"

	"cairn/engine/ensemble/quorum"
)

// link is a pair of nodes, the lower ID first.
type link [2]uint64

func linkOf(a, b uint64) link { return link{min(a, b), max(a, b)} }

func (l link) has(node uint64) bool { return l[0] == node || l[1] == node }

// cluster is what one node knows about all of them.
type cluster struct {
	voters  []uint64
	reports map[uint64]*report // the fresh reports, including this node's own
}

// faults returns the faults between nodes that are running, sorted and without repetitions.
func (c cluster) faults() (all []fault) {
	for _, r := range c.reports {
		for _, f := range r.Faults {
			if c.reports[f.From] != nil && c.reports[f.To] != nil && !slices.Contains(all, f) {
				all = append(all, f)
			}
		}
	}
	slices.SortFunc(all, func(a, b fault) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To), falseFirst(a.Large, b.Large))
	})
	return all
}

// linksOf returns the links that have faults, sorted.
func linksOf(faults []fault) (links []link) {
	for _, f := range faults {
		links = append(links, linkOf(f.From, f.To))
	}
	slices.SortFunc(links, func(a, b link) int { return slices.Compare(a[:], b[:]) })
	return slices.Compact(links)
}

// undecided reports whether a node suspects a link that is not among the faulty ones.
func (c cluster) undecided(faulty []link) bool {
	for _, r := range c.reports {
		for _, other := range r.Suspects {
			if c.reports[other] != nil && !slices.Contains(faulty, linkOf(r.Node, other)) {
				return true
			}
		}
	}
	return false
}

// leader returns the report of a raft leader, or nil. Of two, it returns the one that is further
// ahead.
func (c cluster) leader() (leader *report) {
	for _, id := range slices.Sorted(maps.Keys(c.reports)) {
		if r := c.reports[id]; r.Leads && (leader == nil || r.Applied > leader.Applied) {
			leader = r
		}
	}
	return leader
}

// needs reports whether writes depend on a link. Followers that are not both brokers exchange
// nothing while there is a leader.
func (c cluster) needs(l link) bool {
	a, b := c.reports[l[0]], c.reports[l[1]]
	return a.Leads || b.Leads || (a.Broker && b.Broker) || c.leader() == nil
}

// majority reports whether a majority of the voters is running, and satisfies a condition.
func (c cluster) majority(counts func(*report) bool) bool {
	n := 0
	for _, id := range c.voters {
		if r := c.reports[id]; r != nil && counts(r) {
			n++
		}
	}
	return n >= quorum.Majority(len(c.voters))
}

// byBlame returns the nodes of the faulty links, beginning with the one that has most of them.
// Nothing shows which end of a single link is at fault, so the node whose absence costs least comes
// first. The order depends only on the reports, so all nodes agree on it.
func (c cluster) byBlame(faulty []link) []uint64 {
	counts := map[uint64]int{}
	for _, l := range faulty {
		counts[l[0]]++
		counts[l[1]]++
	}
	needed := cmp.Or(c.leader(), &report{}).Needed
	return slices.SortedFunc(maps.Keys(counts), func(x, y uint64) int {
		a, b := c.reports[x], c.reports[y]
		return cmp.Or(
			cmp.Compare(counts[y], counts[x]),
			falseFirst(!a.Withdrawn, !b.Withdrawn),
			falseFirst(slices.Contains(needed, x), slices.Contains(needed, y)),
			falseFirst(slices.Contains(c.voters, x), slices.Contains(c.voters, y)),
			falseFirst(a.Broker, b.Broker),
			falseFirst(a.Leads, b.Leads),
			cmp.Compare(y, x),
		)
	})
}

// exclude returns the nodes that must give up their roles, so that writes depend on no faulty link.
// It returns none if that would leave no healthy majority.
func (c cluster) exclude(faulty []link) (excluded []uint64) {
	for {
		needed := slices.DeleteFunc(slices.Clone(faulty), func(l link) bool { return !c.needs(l) })
		if len(needed) == 0 {
			return excluded
		}
		candidates := c.byBlame(faulty)
		i := slices.IndexFunc(candidates, func(node uint64) bool {
			remains := func(r *report) bool { return r.Node != node && !r.Impaired && !slices.Contains(excluded, r.Node) }
			return slices.ContainsFunc(needed, func(l link) bool { return l.has(node) }) && c.majority(remains)
		})
		if i < 0 {
			return nil
		}
		excluded = append(excluded, candidates[i])
		faulty = slices.DeleteFunc(slices.Clone(faulty), func(l link) bool { return l.has(candidates[i]) })
	}
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
