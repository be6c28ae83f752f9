package group

import (
	"strconv"
	"strings"
	"time"
)

// Committed offsets are user data and are never evicted. When the node's memory for groups is used
// up, new groups are rejected, and existing groups may use a reserve above the limit.

// claim is the priority with which a group operation may use more memory. An operation of the
// lowest priority must stay within the node's memory limit for groups. Each higher priority may
// exceed that limit by a further quarter of limits.Group.BytesMax.
type claim int64

const (
	newcomer    claim = iota // a new group, or a member of a group that has no offsets
	growth                   // a group's offset for a new partition; ranks higher so that a first commit completes
	established              // members and assignments of a group that has offsets
	replacement              // longer metadata or a transactional commit for a stored offset
)

// memoryFull is the error message for GROUP_MAX_SIZE_REACHED when memory is the cause. Only
// ConsumerGroupHeartbeat responses have a field for it.
const memoryFull = "The node's memory for consumer groups is full. Delete unused groups with `cairn group delete --idle 24h`."

// Memory is a wrapper of Groups that has the methods for memory accounting and for finding and
// removing unused groups.
type Memory struct{ s *Groups }

// admits reports whether the groups' memory use may grow by the given number of bytes, for an
// operation of priority c. If it may not, Memory.Refused returns true until the next request.
func (m Memory) admits(c claim, bytes int64) bool {
	if bytes <= 0 || bytes <= m.s.spare+int64(c)*(m.s.limits.BytesMax/4) {
		return true
	}
	m.s.refused = true
	return false
}

// admitsMember reports whether there is memory for a member or its assignment. g is nil for a new
// group.
func (m Memory) admitsMember(g *group, bytes int64) bool {
	if g != nil && g.offsetCount > 0 {
		return m.admits(established, bytes)
	}
	return m.admits(newcomer, bytes)
}

// admitsOffset reports whether there is memory to commit offset o. The argument old is the
// partition's stored offset, or nil if it has none. A plain commit that needs no more memory than
// the stored offset always succeeds.
func (m Memory) admitsOffset(old, o *offset, transactional bool) bool {
	switch {
	case old == nil:
		return m.admits(growth, int64(o.size()+topicBytes))
	case transactional: // the old and the new offset are both kept until the transaction ends
		return m.admits(replacement, int64(o.size()))
	}
	return m.admits(replacement, int64(o.size()-old.size()))
}

// Refused reports whether the last Step refused something for lack of memory.
func (m Memory) Refused() bool { return m.s.refused }

// RemoveUnused removes the groups that have neither members nor offsets, and returns their number.
func (m Memory) RemoveUnused(now Time) int {
	s := m.s
	s.now = now
	unused := map[string]*group{}
	for id, g := range s.groups {
		if g.unused() {
			unused[id] = g
		}
	}
	for _, id := range inOrder(unused) {
		s.remove(unused[id], "no members or offsets, and memory for groups is low")
	}
	return len(unused)
}

// MemoryOf returns the memory accounting and cleanup operations for s.
func MemoryOf(s *Groups) Memory { return Memory{s} }

func (g *group) unused() bool {
	return g.state == Empty && g.offsetCount == 0 && g.txnOffsets == 0 && len(g.pendingJoin) == 0
}

// idlePrefix starts a cairn-specific ListGroups state filter: "Idle:" followed by a number of
// milliseconds. A broker that does not know the filter matches no group.
const idlePrefix = "Idle:"

// IdleFilter returns the state filter for the groups that have had neither a member nor a commit
// for at least the given time.
func IdleFilter(least time.Duration) string {
	return idlePrefix + strconv.FormatInt(least.Milliseconds(), 10)
}

// List is like Groups.List, but also takes the current time, which is needed to evaluate an
// IdleFilter.
func (m Memory) List(now Time, list []Listed, states []string) []Listed {
	m.s.now = now
	return m.s.List(list, states)
}

// matchesIdle reports whether one of the filters is an IdleFilter that the group satisfies.
func (m Memory) matchesIdle(g *group, filters []string) bool {
	least, ok := ParseIdleFilter(filters)
	return ok && g.state == Empty && g.txnOffsets == 0 && len(g.pendingJoin) == 0 && m.idleMillis(g) >= least
}

// ParseIdleFilter returns the milliseconds of the first IdleFilter among state filters.
func ParseIdleFilter(filters []string) (least int64, ok bool) {
	for _, filter := range filters {
		if text, ok := strings.CutPrefix(filter, idlePrefix); ok {
			if least, err := strconv.ParseInt(text, 10, 64); err == nil {
				return least, true
			}
		}
	}
	return 0, false
}

// idleMillis returns the milliseconds since an empty group was last used. If the node's clock was
// not set at that time, the timestamp is meaningless. The result then counts from when offset
// expiry first ran with a trusted clock, as the offsets' retention does.
func (m Memory) idleMillis(g *group) int64 {
	last := max(g.since, g.lastCommit)
	for _, partitions := range g.offsets {
		for _, o := range partitions {
			last = max(last, o.committed)
		}
	}
	if now := m.s.now.Wall; last < WallMin && now >= WallMin {
		if last = m.s.unknownSince; last == 0 {
			return 0
		}
	}
	return max(m.s.now.Wall-last, 0)
}
