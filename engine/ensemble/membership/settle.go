package membership

import (
	"slices"
	"time"

	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
)

// Promoting reports whether a configured voter has yet to become a raft voter. On the leader, it
// ignores promotions that wait for an offline server.
func (m *Members) Promoting() bool {
	learners := m.raft.nonVoters(m.roster.Voters(m.servers))
	if len(learners) == 0 || !m.raft.Leads() {
		return len(learners) > 0
	}
	live := m.peers().Live
	caughtUp := quorum.Peers{
		Live: func(id uint64) bool { return live(id) || m.applicants.recent(quorum.ServerOf(id), m.raft.Now) },
		Near: func(uint64) bool { return true },
	}
	return len(quorum.Next(m.servers, m.roster, quorum.Membership{Voters: m.raft.Conf.Voters, Learners: learners}, caughtUp).Promote) > 0
}

// nonVoters returns those of the raft ids that do not vote.
func (r *Raft) nonVoters(ids []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return slices.Contains(r.Conf.Voters, id) })
}

// losesVoter reports whether a change of the configured voters drops one that votes.
func (r *Raft) losesVoter(before, after []uint64) bool {
	return slices.ContainsFunc(before, func(id uint64) bool {
		return slices.Contains(r.Conf.Voters, id) && !slices.Contains(after, id)
	})
}

// applicants holds the latest request to join of each server.
type applicants map[uint64]applicant

// recent reports whether a server is still asking to join.
func (all applicants) recent(server uint64, now time.Duration) bool {
	a, ok := all[server]
	return ok && now-a.at <= applicantTimeout
}

// leaveJoint ends a joint configuration that would otherwise last until the next write. Raft
// proposes its end whenever an entry is applied, but silently drops that proposal during a leadership
// transfer. If the transfer fails, a no-op makes raft try again.
func (c *changes) leaveJoint(r *Raft) Action {
	if r.Now-c.since < resignPause || r.Log.Committed() < r.Log.Last() {
		return Action{}
	}
	c.proposing, c.since = true, r.Now
	return Action{Propose: &znode.Entry{Kind: znode.KindNoop}}
}
