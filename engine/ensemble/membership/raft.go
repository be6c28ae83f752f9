package membership

import (
	"slices"
	"time"

	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
)

// Intervals and thresholds with which the leader monitors the other members.
const (
	// TendInterval is how often the leader reconciles raft's membership with the configuration.
	TendInterval = 100 * time.Millisecond
	// nearEntries is the maximum lag, in entries, at which a learner can be promoted to voter.
	nearEntries = 1000
)

// Raft is this node's raft state. The ensemble's raft loop updates it, and other code only reads
// it.
type Raft struct {
	Now        time.Duration // start of the current step; all times here are monotonic
	ID         uint64        // this node's raft id
	Lead       uint64        // the leader's raft id, or 0 if unknown
	Leaderless time.Duration // when the leader was lost; 0 while there is a leader
	Ready      bool          // this node is the leader and has applied an entry of its own term
	ReadySince time.Duration
	Conf       raftlog.ConfState // raft's membership, as of the last applied entry
	Log        Log
	LastTerm   uint64 // the term of the log's last entry
}

// Log is raft's view of the local log and of the members' replication progress.
type Log interface {
	// Last returns the index of the last entry, and Committed returns the commit index.
	Last() uint64
	Committed() uint64
	// Each calls f for every member that the leader tracks, in order of raft id.
	Each(f func(Progress))
}

// Progress is the leader's view of a member's replication.
type Progress struct {
	ID, Match uint64 // Match is the last index that the member has acknowledged
	Active    bool   // active within the last election timeout
	Streams   bool   // in raft's StateReplicate
}

// Leads reports whether this node is the leader. A new leader may not have applied all committed
// entries yet; see the Ready field.
func (r *Raft) Leads() bool { return r.Lead != 0 && r.Lead == r.ID }

// Follows reports whether another node is the leader.
func (r *Raft) Follows() bool { return r.Lead != 0 && r.Lead != r.ID }

// Leader returns the leader's server id, or 0 if no leader is known.
func (r *Raft) Leader() uint64 { return quorum.ServerOf(r.Lead) }

// Votes reports whether this node is a voter.
func (r *Raft) Votes() bool { return slices.Contains(r.Conf.Voters, r.ID) }

// Alone reports whether this node is the only member.
func (r *Raft) Alone() bool {
	return r.VotesAlone() && len(r.Conf.Learners) == 0
}

// VotesAlone reports whether this node is the only voter.
func (r *Raft) VotesAlone() bool {
	return len(r.Conf.Voters) == 1 && r.Conf.Voters[0] == r.ID && len(r.Conf.VotersOutgoing) == 0
}

// LeaderlessFor reports whether this node has had no leader for at least the given duration.
func (r *Raft) LeaderlessFor(wait time.Duration) bool {
	return r.Leaderless != 0 && r.Now-r.Leaderless >= wait
}

// IDs returns a server's raft ids in the current membership.
func (r *Raft) IDs(server uint64) (ids []uint64) {
	for _, id := range slices.Concat(r.Conf.Voters, r.Conf.VotersOutgoing, r.Conf.Learners) {
		if quorum.ServerOf(id) == server && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Voters returns the server ids of the voters, from both configurations during a joint change.
func (r *Raft) Voters() []uint64 { return each(r.Conf.Voters, r.Conf.VotersOutgoing) }

// Members returns the server ids of all members, from both configurations during a joint change.
func (r *Raft) Members() []uint64 {
	return each(r.Conf.Voters, r.Conf.VotersOutgoing, r.Conf.Learners, r.Conf.LearnersNext)
}

// Has reports whether a server is a member.
func (r *Raft) Has(server uint64) bool { return slices.Contains(r.Members(), server) }

// membership returns the current voters and learners, as input for quorum.Next.
func (r *Raft) membership() quorum.Membership {
	return quorum.Membership{Voters: r.Conf.Voters, Learners: r.Conf.Learners}
}

// peers returns the leader's current view of which members are alive and caught up.
func (r *Raft) peers() quorum.Peers {
	known := map[uint64]Progress{}
	r.Log.Each(func(p Progress) { known[p.ID] = p })
	committed := r.Log.Committed()
	return quorum.Peers{
		Live: func(id uint64) bool { p, ok := known[id]; return ok && (id == r.ID || p.Active) },
		Near: func(id uint64) bool { return known[id].near(committed) },
	}
}

func (p Progress) near(committed uint64) bool { return p.Match > 0 && p.Match+nearEntries >= committed }

// Lives reports whether the leader has heard from a raft id within the last election timeout.
func (r *Raft) Lives(id uint64) bool { return id == r.ID || r.peers().Live(id) }

// Servers converts raft ids to server ids.
func Servers(ids []uint64) []uint64 {
	servers := make([]uint64, len(ids))
	for i, id := range ids {
		servers[i] = quorum.ServerOf(id)
	}
	return servers
}

// each returns the distinct server ids of the given raft ids, in ascending order.
func each(ids ...[]uint64) []uint64 {
	all := Servers(slices.Concat(ids...))
	slices.Sort(all)
	return slices.Compact(all)
}
