package membership

import (
	"errors"
	"fmt"
	"slices"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
)

// Reconfigure validates a client's reconfig request on the leader, and reports whether the request
// was accepted. It rewrites e into the entry that every node applies; for a rejected request, that
// entry carries only the error code. The stamp argument is the leader's current entry timestamp,
// and reconfiguring is true while another client's reconfig is in flight.
func (m *Members) Reconfigure(e *znode.Entry, stamp int64, reconfiguring bool) bool {
	servers, code, why := m.reconfigured(e.Data, reconfiguring)
	if code != jute.OK {
		m.deps.Log.Warn("reconfig refused", "code", code.String(), "reason", why)
		e.Data, e.Ops = nil, []jute.Op{{Type: jute.OpError, Version: int32(code)}}
		return false
	}
	e.Data, e.Ops = []byte(servers.Lines()), RosterOps(m.roster.Follow(m.servers, servers, stamp).Apply(m.servers, servers))
	return true
}

func (m *Members) reconfigured(request []byte, reconfiguring bool) (quorum.Config, jute.Code, error) {
	var q jute.ReconfigRequest
	r := jute.NewReader(request)
	q.Read(r)
	switch {
	case r.Err() != nil:
		return m.servers, jute.MarshallingError, r.Err()
	case len(m.cfg.Servers.Servers) == 0:
		return m.servers, jute.Unimplemented, errors.New("this node is standalone and has no dynamic configuration")
	case len(m.roster.Members) == 0 || m.changes.proposing || reconfiguring:
		return m.servers, jute.ReconfigInProgress, errors.New("another membership change is in progress")
	}
	next, code, err := m.servers.Change(&q)
	if code != jute.OK {
		return next, code, err
	}
	if voters := next.Participants(); voters < m.cfg.VotersMin {
		return next, jute.BadArguments, fmt.Errorf("the number of voters would be %d, but must be at least %d", voters, m.cfg.VotersMin)
	}
	configured := m.roster.Voters(m.servers)
	if m.raft.keepsQuorum(configured, m.roster.Voters(next)) && len(m.roster.Voters(next)) == next.Participants() {
		return next, jute.OK, nil
	}
	live, behind, peers, unpromoted := 0, 0, m.raft.peers(), m.raft.nonVoters(configured)
	for _, s := range next.Servers {
		own, ok := m.roster.Member(uint64(s.ID))
		if !s.Observer && (ok && peers.Live(own.Raft) || m.applicants.recent(uint64(s.ID), m.raft.Now)) {
			live++
			if slices.Contains(unpromoted, own.Raft) && !peers.Near(own.Raft) {
				behind++
			}
		}
	}
	if voters := next.Participants(); live < quorum.Majority(voters) {
		return next, jute.NewConfigNoQuorum, fmt.Errorf("the new configuration has no quorum: %d of %d voters reachable", live, voters)
	}
	if live-behind < quorum.Majority(next.Participants()) && m.raft.losesVoter(configured, m.roster.Voters(next)) {
		return next, jute.ReconfigInProgress, errors.New("the new configuration's quorum needs a voter that has not caught up yet")
	}
	return next, jute.OK, nil
}

// keepsQuorum reports whether a change of the configured voters adds none, and drops only servers
// that do not vote yet. Raft's quorum then stays as it is, however many configured voters are offline.
// After a recovery from one server's disk, that is true of all other servers.
func (r *Raft) keepsQuorum(before, after []uint64) bool {
	adds := slices.ContainsFunc(after, func(id uint64) bool { return !slices.Contains(before, id) })
	return !adds && len(after) < len(before) && !r.losesVoter(before, after) && len(r.Conf.VotersOutgoing) == 0
}
