package membership

import (
	"fmt"
	"time"

	"cairn/engine/ensemble/quorum"
)

// Tree describes the state of the responding node's tree.
type Tree struct {
	Rules   uint32
	Serving bool // the tree is known to be up to date
	Wrong   bool // the tree has diverged
}

// Answer returns the encoded response to another server's membership request, and the action that
// the request requires.
func (m *Members) Answer(q *Question, t Tree) ([]byte, Action) {
	a, act := m.status(q, t)
	a.Disk, a.Ensemble = m.disk.Name, m.disk.Ensemble
	a.Kin, a.Led = m.relation(q) == relationSame, m.raft.Lead != 0
	a.Leads = new(m.raft.Ready)
	if len(m.servers.Servers) > 0 && !t.Wrong {
		a.Servers, a.Given, a.Changed = m.servers.Text(), m.roster.Given, m.roster.Changed
	}
	return encode(a), act
}

func (m *Members) status(q *Question, t Tree) (Answer, Action) {
	is := func(s Standing) (Answer, Action) { return Answer{Standing: s}, Action{} }
	switch {
	case m.Limbo():
		return m.respondEmpty(q)
	case m.relation(q) == relationForeign:
		return is(StandingForeign)
	case t.Wrong:
		return is(StandingWait) // the roster is in the diverged tree, and is unreliable
	case len(m.roster.Members) == 0 && q.Raft == 0 && m.disk.Heard[q.Server] == q.Disk:
		return is(StandingFounder)
	case len(m.roster.Members) == 0:
		return is(StandingWait) // the initial roster is not in the tree yet
	// Reject a build that is too old: it would stop at the first entry.
	case q.Raft == 0 && q.Rules != 0 && q.Rules < t.Rules:
		return Answer{Standing: StandingOlder, Rules: t.Rules, Build: m.cfg.Build}, Action{}
	case q.Raft != 0:
		return m.statusOfStarted(q, t), Action{}
	}
	return m.statusOfEmpty(q)
}

// statusOfStarted returns the status of a requester that already has a raft id and a log.
func (m *Members) statusOfStarted(q *Question, t Tree) Answer {
	member, ok := m.roster.Member(q.Server)
	switch {
	case ok && member.Raft == q.Raft: // it is a current member
		return Answer{Standing: StandingWait, Raft: q.Raft, Promised: m.promises.known[q.Raft]}
	case !t.Serving:
		return Answer{Standing: StandingWait} // this node's roster may be stale
	}
	return Answer{Standing: StandingRemoved, Raft: q.Raft}
}

// statusOfEmpty returns the status of a requester with an empty data directory.
func (m *Members) statusOfEmpty(q *Question) (Answer, Action) {
	member, ok := m.roster.Member(q.Server)
	wait := Answer{Standing: StandingWait}
	switch {
	case !ok || member.LeftMs != 0:
		m.noteApplicant(q)
		return Answer{Standing: StandingStranger}, Action{}
	case member.Disk == q.Disk:
		return Answer{Standing: StandingMember, Raft: member.Raft, Founders: m.roster.Founders, Learners: m.roster.FoundingLearners}, Action{}
	case !m.raft.Ready:
		return wait, Action{}
	case member.Disk == "" && !unclaimed(member) && m.raft.Now-m.raft.ReadySince < bootstrapWait:
		// Another server may have told it to start as a founder, in which case it will claim its
		// raft id.
		return wait, Action{}
	// An unclaimed id is excluded because raft considers a newly added member alive.
	case !unclaimed(member) && m.raft.Lives(member.Raft):
		return Answer{Standing: StandingOccupied}, Action{}
	}
	return wait, m.replaceDisk(q)
}

// respondEmpty responds for a node whose own directory is still empty. It durably records the
// requester's disk before reporting that it is empty too.
func (m *Members) respondEmpty(q *Question) (Answer, Action) {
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

// applicantTimeout is how long after its last request a server counts as waiting to be added.
const applicantTimeout = 3 * time.Second

// applicant is a server that has asked to join and is not a member.
type applicant struct {
	at   time.Duration
	line string // the configuration line that it supplied, if any
}

// lineMax is the maximum length of a supplied configuration line. It allows for the longest host
// name and a few addresses.
const lineMax = 1024

// noteApplicant records a request from a server that is not a member yet.
func (m *Members) noteApplicant(q *Question) {
	if m.applicants == nil {
		m.applicants = map[uint64]applicant{}
	}
	for server, s := range m.applicants {
		if m.raft.Now-s.at > applicantTimeout {
			delete(m.applicants, server)
		}
	}
	if len(m.applicants) < quorum.ServersMax && len(q.Line) <= lineMax {
		m.applicants[q.Server] = applicant{m.raft.Now, q.Line}
	}
}

// unclaimed reports whether no disk has used a member's raft id yet. Such an id was assigned before
// the server's disk was known, and is given to only one disk.
func unclaimed(m quorum.Member) bool { return m.Disk == "" && quorum.IncarnationOf(m.Raft) > 0 }

// replaceDisk assigns a raft id to a server's new disk. Unless the server's current id is
// unclaimed, that id is removed and its acknowledgements no longer count. The new id becomes a
// voter once it has caught up.
func (m *Members) replaceDisk(q *Question) Action {
	if m.changes.proposing {
		return Action{}
	}
	if member, _ := m.roster.Member(q.Server); unclaimed(member) {
		next, ok := m.roster.Claim(member.Raft, q.Disk)
		if !ok {
			return Action{}
		}
		return m.proposeRoster(next, fmt.Sprintf("server %d came online", q.Server))
	}
	m.deps.Log.Warn("a server returned with an empty data directory; assigning it a new raft id", "server", q.Server)
	return m.proposeRoster(m.roster.Replace(q.Server, q.Disk), fmt.Sprintf("server %d returned with a different disk", q.Server))
}
