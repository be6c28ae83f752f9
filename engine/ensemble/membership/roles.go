package membership

import (
	"slices"
	"time"

	"cairn/engine/ensemble/quorum"
)

const (
	// spreadInterval is how often the leader checks whether the voters are spread evenly across
	// racks.
	spreadInterval = 10 * time.Second
	// reachableMin is how long a server must be reachable before it is promoted to balance the
	// racks.
	reachableMin = 30 * time.Second
	// sampleMax limits how much time one liveness sample adds to a server's reachable or
	// unreachable time. A longer gap between samples means that this process was paused and could
	// not observe its peers.
	sampleMax = time.Second
)

// liveness tracks, on the leader, how long each server has been reachable or unreachable. It adds
// up the intervals between samples, each capped at sampleMax, instead of comparing timestamps. A
// leader that was suspended therefore does not consider the other servers dead. A new leader starts
// counting from zero, to avoid replacing voters too early.
type liveness struct {
	term       time.Duration // when this node became the leader
	last       time.Duration
	seen       map[uint64]seen
	nextSpread time.Duration
}

type seen struct{ away, there time.Duration }

// sampleLiveness updates how long each server has been reachable or unreachable.
func (m *Members) sampleLiveness() {
	w := &m.liveness
	if w.term != m.raft.ReadySince || w.seen == nil {
		*w = liveness{term: m.raft.ReadySince, last: m.raft.Now, seen: map[uint64]seen{}}
	}
	step := min(m.raft.Now-w.last, sampleMax)
	w.last = m.raft.Now
	for _, s := range m.servers.Servers {
		id := uint64(s.ID)
		if id == m.cfg.Server || m.IsAlive(id) {
			w.seen[id] = seen{there: w.seen[id].there + step}
		} else {
			w.seen[id] = seen{away: w.seen[id].away + step}
		}
	}
}

// assign proposes a new set of voters if the automatic voter selection (quorum.Roles) requires a
// change.
func (m *Members) assign(stamp int64) Action {
	w := &m.liveness
	if m.servers.Participants() == len(m.servers.Servers) && len(m.servers.Servers) < quorum.VotersMost {
		return Action{} // no observer to promote, and too few voters to demote any
	}
	spread := m.raft.Now >= w.nextSpread
	if spread {
		w.nextSpread = m.raft.Now + spreadInterval
	}
	roles := quorum.Roles{Seats: m.seats(), AwayMax: m.cfg.AwayMax, ThereMin: reachableMin, Rack: m.Succession.racks(m.deps.Rack)}
	roles.Pending = m.servers.Participants() != len(m.raft.Conf.Voters)
	votes, why := roles.Next(spread)
	if votes == nil || m.paused() {
		return Action{}
	}
	return m.proposeServers(m.servers.Voting(votes), stamp, why)
}

// PromotionPending reports whether the leader is expected to make this node a voter, and has not
// completed that change.
func (m *Members) PromotionPending() bool {
	if m.raft.Votes() {
		outgoing := m.raft.Conf.VotersOutgoing
		return len(outgoing) > 0 && !slices.Contains(outgoing, m.raft.ID)
	}
	if slices.Contains(m.roster.Voters(m.servers), m.raft.ID) {
		return true
	}
	eligible := m.eligible()
	target := min(len(eligible), quorum.VotersMost)
	if target%2 == 0 {
		target-- // the leader grows the voters only to an odd number (quorum.Roles)
	}
	return m.cfg.Admit && target > m.servers.Participants() &&
		slices.Contains(eligible, m.cfg.Server) && !m.paused()
}

// paused reports whether an operator has paused automatic changes of voters.
func (m *Members) paused() bool { return m.deps.Paused != nil && m.deps.Paused() }

// eligible returns the configured servers, except those that an operator made observers.
func (m *Members) eligible() (servers []uint64) {
	for _, s := range m.servers.Servers {
		if member, _ := m.roster.Member(uint64(s.ID)); !member.Observes {
			servers = append(servers, uint64(s.ID))
		}
	}
	return servers
}

func (m *Members) seats() (all []quorum.Seat) {
	peers := m.peers()
	for _, s := range m.servers.Servers {
		member, ok := m.roster.Member(uint64(s.ID))
		at := m.liveness.seen[uint64(s.ID)]
		// This server is unreachable, and another machine has taken its address. That usually means
		// that the server's disk was lost, so treat it as unreachable for long enough to be
		// replaced at once.
		if s.Displaced() && at.away > 0 {
			at.away = max(at.away, m.cfg.AwayMax)
		}
		listens := ok && member.LeftMs == 0 && slices.Contains(m.raft.Conf.Learners, member.Raft)
		duty := m.Succession.Duty(uint64(s.ID))
		all = append(all, quorum.Seat{
			Broker: duty.Broker, NoBroker: duty.Witness || (m.cfg.NoBroker && uint64(s.ID) == m.cfg.Server),
			Server: s.ID, Votes: !s.Observer, Leads: member.Raft == m.raft.ID, Pinned: member.Observes,
			Ready: listens && peers.Live(member.Raft) && peers.Near(member.Raft), Away: at.away, There: at.there,
		})
	}
	return all
}

// peers returns the leader's view of which members are alive and caught up. Raft clears its
// activity flags every election timeout, so a live member can briefly look inactive. A member that
// has recently sent any message therefore also counts as alive.
func (m *Members) peers() quorum.Peers {
	peers := m.raft.peers()
	contacted := peers.Live
	peers.Live = func(id uint64) bool { return contacted(id) || m.roster.Has(id) && m.IsAlive(quorum.ServerOf(id)) }
	return peers
}
