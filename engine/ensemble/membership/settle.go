package membership

import (
	"slices"

	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
)

// Promoting reports whether a configured voter has yet to become a raft voter. On the leader, it
// ignores promotions that wait for an offline server.
func (m *Members) Promoting() bool {
	learners := m.unpromoted()
	if len(learners) == 0 || !m.raft.Leads() {
		return len(learners) > 0
	}
	live := m.peers().Live
	caughtUp := quorum.Peers{
		Live: func(id uint64) bool { return live(id) || m.applying(quorum.ServerOf(id)) },
		Near: func(uint64) bool { return true },
	}
	return len(quorum.Next(m.servers, m.roster, quorum.Membership{Voters: m.raft.Conf.Voters, Learners: learners}, caughtUp).Promote) > 0
}

// unpromoted returns the raft ids of the configured voters that do not vote yet.
func (m *Members) unpromoted() []uint64 {
	return slices.DeleteFunc(m.roster.Voters(m.servers), func(id uint64) bool { return slices.Contains(m.raft.Conf.Voters, id) })
}

// applying reports whether a server has recently asked to join.
func (m *Members) applying(server uint64) bool {
	a, ok := m.applicants[server]
	return ok && m.raft.Now-a.at <= applicantTimeout
}

// dropsVoter reports whether a configuration demotes or removes a server that votes.
func (m *Members) dropsVoter(next quorum.Config) bool {
	stay := m.roster.Voters(next)
	return slices.ContainsFunc(m.roster.Voters(m.servers), func(id uint64) bool {
		return slices.Contains(m.raft.Conf.Voters, id) && !slices.Contains(stay, id)
	})
}

// leaveJoint ends a joint configuration that would otherwise last until the next write. Raft
// proposes its end whenever an entry is applied, but silently drops that proposal during a leadership
// transfer. If the transfer fails, a no-op makes raft try again.
func (m *Members) leaveJoint() Action {
	c := &m.changes
	if m.raft.Now-c.since < resignPause || m.raft.Log.Committed() < m.raft.Log.Last() {
		return Action{}
	}
	c.proposing, c.since = true, m.raft.Now
	return Action{Propose: &znode.Entry{Kind: znode.KindNoop}}
}
