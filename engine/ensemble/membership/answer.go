package membership

import (
	"fmt"
	"time"

	"cairn/engine/ensemble/quorum"
)

// Tree is what a node's tree is worth to one who asks.
type Tree struct {
	Rules   uint32
	Serving bool // it is known to be recent
	Wrong   bool // it is not that of the others
}

// Answer judges one who asks.
func (m *Members) Answer(q *Question, t Tree) ([]byte, Action) {
	a, act := m.stand(q, t)
	a.Disk, a.Ensemble = m.disk.Name, m.disk.Ensemble
	a.Kin, a.Led = m.relation(q) == relationSame, m.raft.Lead != 0
	a.Leads = new(m.raft.Ready)
	if len(m.servers.Servers) > 0 && !t.Wrong {
		a.Servers, a.Given, a.Changed = m.servers.Text(), m.roster.Given, m.roster.Changed
	}
	return encode(a), act
}

func (m *Members) stand(q *Question, t Tree) (Answer, Action) {
	is := func(s Standing) (Answer, Action) { return Answer{Standing: s}, Action{} }
	switch {
	case m.Limbo():
		return m.meet(q)
	case m.relation(q) == relationForeign:
		return is(StandingForeign)
	case t.Wrong:
		return is(StandingWait) // the roster is in the tree that is wrong
	case len(m.roster.Members) == 0 && q.Raft == 0 && m.disk.Heard[q.Server] == q.Disk:
		return is(StandingFounder)
	case len(m.roster.Members) == 0:
		return is(StandingWait) // the founding is not in the tree yet
	case q.Raft == 0 && q.Rules != 0 && q.Rules < t.Rules: // it would stop at the first entry, and is not waited for
		return Answer{Standing: StandingOlder, Rules: t.Rules, Build: m.cfg.Build}, Action{}
	case q.Raft != 0:
		return m.standBegun(q, t), Action{}
	}
	return m.standEmpty(q)
}

// standBegun judges one that has begun, and hears of no leader.
func (m *Members) standBegun(q *Question, t Tree) Answer {
	member, ok := m.roster.Member(q.Server)
	switch {
	case ok && member.Raft == q.Raft: // it belongs
		return Answer{Standing: StandingWait, Raft: q.Raft, Promised: m.promises.known[q.Raft]}
	case !t.Serving:
		return Answer{Standing: StandingWait} // this roster may be an old one
	}
	return Answer{Standing: StandingRemoved, Raft: q.Raft}
}

// standEmpty judges one with an empty disk.
func (m *Members) standEmpty(q *Question) (Answer, Action) {
	member, ok := m.roster.Member(q.Server)
	wait := Answer{Standing: StandingWait}
	switch {
	case !ok || member.LeftMs != 0:
		m.waits(q)
		return Answer{Standing: StandingStranger}, Action{}
	case member.Disk == q.Disk:
		return Answer{Standing: StandingMember, Raft: member.Raft, Founders: m.roster.Founders, Learners: m.roster.FoundingLearners}, Action{}
	case !m.raft.Ready:
		return wait, Action{}
	case member.Disk == "" && !unclaimed(member) && m.raft.Now-m.raft.ReadySince < foundingWait:
		return wait, Action{} // another may have met it and told it to begin; then it claims its place
	case !unclaimed(member) && m.raft.Lives(member.Raft): // raft counts a server that it has just been told of as alive
		return Answer{Standing: StandingOccupied}, Action{}
	}
	return wait, m.replaceDisk(q)
}

// meet is the answer of one that is as empty: it writes down whom it has met before it says so.
func (m *Members) meet(q *Question) (Answer, Action) {
	if q.Raft != 0 || m.cfg.Salvaging || m.disk.Corrupt {
		return Answer{Standing: StandingWait}, Action{}
	}
	if m.disk.hear(q.Server, q.Disk) {
		if err := m.disk.Write(); err != nil {
			return Answer{Standing: StandingWait}, Action{End: err}
		}
	}
	return Answer{Standing: StandingEmpty}, Action{}
}

// waitsMax is how long a server that asked counts as waiting to be added.
const waitsMax = 3 * time.Second

// stranger is a server that has asked and does not belong.
type stranger struct {
	at   time.Duration
	line string // of the configuration, as it says itself; empty when it says none
}

// lineMax bounds that line: a name of the longest and a few addresses.
const lineMax = 1024

// waits notes a server that is there and does not belong yet.
func (m *Members) waits(q *Question) {
	if m.strangers == nil {
		m.strangers = map[uint64]stranger{}
	}
	for server, s := range m.strangers {
		if m.raft.Now-s.at > waitsMax {
			delete(m.strangers, server)
		}
	}
	if len(m.strangers) < quorum.ServersMax && len(q.Line) <= lineMax {
		m.strangers[q.Server] = stranger{m.raft.Now, q.Line}
	}
}

// unclaimed tells whether nobody has begun under a member's raft id: it was given to a server whose
// disk was not known, and is told to one disk only.
func unclaimed(m quorum.Member) bool { return m.Disk == "" && quorum.IncarnationOf(m.Raft) > 0 }

// replaceDisk gives a server whose disk is another one a new raft id. The old id leaves; what it
// had acknowledged counts no more, and the new one votes once it has the log.
func (m *Members) replaceDisk(q *Question) Action {
	if m.changes.proposing {
		return Action{}
	}
	if member, _ := m.roster.Member(q.Server); unclaimed(member) {
		next, ok := m.roster.Claim(member.Raft, q.Disk)
		if !ok {
			return Action{}
		}
		return m.proposeRoster(next, fmt.Sprintf("server %d is there", q.Server))
	}
	m.deps.Log.Warn("a server came with an empty disk and gets a new raft id", "server", q.Server)
	return m.proposeRoster(m.roster.Replace(q.Server, q.Disk), fmt.Sprintf("server %d came with another disk", q.Server))
}
