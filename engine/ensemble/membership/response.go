package membership

import (
	"fmt"
	"time"

	"cairn/engine/ensemble/quorum"
)

// Tree describes the state of the tree on the node that responds to a membership request.
type Tree struct {
	Rules   uint32
	Serving bool // the tree is known to be up to date
	Wrong   bool // the tree differs from the other nodes' trees
	// Isolated is true on a leader that has had no recent contact with a majority.
	Isolated bool
}

// HandleRequest returns the encoded response to another server's membership request, and the action
// that the request requires.
func (m *Members) HandleRequest(q *Request, t Tree) ([]byte, Action) {
	a, act := m.status(q, t)
	a.Disk, a.Ensemble, a.End = m.disk.Name, m.disk.Ensemble, m.identity.Ends[q.Ensemble]
	a.Kin, a.Led = m.relation(q) == relationSame, m.raft.Lead != 0
	a.Leads = new(m.raft.Ready && !t.Isolated)
	if a.Kin {
		m.Comparison.contact(q.Server)
	}
	if q.Split {
		m.ReportFenced(q.Server, q.Ensemble, true, 0)
	}
	if q.Log != nil {
		a.Log = m.Comparison.exchangeLogs(q)
	}
	if len(m.servers.Servers) > 0 && !t.Wrong {
		a.Servers, a.Given, a.Changed = m.servers.Text(), m.roster.Given, m.roster.Changed
	}
	return encode(a), act
}

func (m *Members) status(q *Request, t Tree) (Response, Action) {
	is := func(s State) (Response, Action) { return Response{State: s}, Action{} }
	switch {
	case m.Limbo():
		return m.respondEmpty(q)
	case m.relation(q) == relationForeign:
		return is(StateForeign)
	case t.Wrong:
		// This node's tree differs from the other nodes' trees, so its member list is unreliable.
		return is(StateWait)
	case len(m.roster.Members) == 0 && q.Raft == 0 && m.disk.EmptyPeers[q.Server] == q.Disk:
		return is(StateFounder)
	case len(m.roster.Members) == 0:
		return is(StateWait) // the initial member list is not in the tree yet
	case q.Inquiry:
		return m.respondInquiry(q), Action{}
	// Reject a joining node whose build does not support the tree's rules version (the version of
	// the semantics with which entries are applied). That node would stop at the first entry that
	// it applies.
	case q.Raft == 0 && q.Rules != 0 && q.Rules < t.Rules:
		return Response{State: StateOlder, Rules: t.Rules, Build: m.cfg.Build}, Action{}
	case q.Raft != 0:
		return m.statusOfStarted(q, t), Action{}
	}
	return m.statusOfEmpty(q)
}

// statusOfStarted returns the status of a requester that already has a raft id and a log.
func (m *Members) statusOfStarted(q *Request, t Tree) Response {
	member, ok := m.roster.Member(q.Server)
	switch {
	case ok && member.Raft == q.Raft: // the requester is a current member
		return Response{State: StateWait, Raft: q.Raft, Promised: m.promises.known[q.Raft]}
	case !t.Serving:
		// The requester is not in this node's member list, but the list may be stale, so do not
		// tell the requester that it was removed.
		return Response{State: StateWait}
	}
	return Response{State: StateRemoved, Raft: q.Raft}
}

// statusOfEmpty returns the status of a requester with an empty data directory.
func (m *Members) statusOfEmpty(q *Request) (Response, Action) {
	member, ok := m.roster.Member(q.Server)
	wait := Response{State: StateWait}
	switch {
	case !ok || member.LeftMs != 0:
		return m.statusOfApplicant(q), Action{}
	case member.Disk == q.Disk:
		return Response{State: StateMember, Raft: member.Raft, Founders: m.roster.Founders, Learners: m.roster.BootstrapLearners}, Action{}
	case !m.raft.Ready:
		return wait, Action{}
	case member.Disk == "" && !unclaimed(member) && m.raft.Now-m.raft.ReadySince < bootstrapWait:
		// The requester's server id belongs to an initial member whose data directory is not
		// recorded yet, and this node has only just become the leader. Another server may have told
		// the requester to start as that initial member. The requester will then soon report that
		// it uses the member's raft id, so wait instead of assigning it a new raft id.
		return wait, Action{}
	// The requester is empty, but a live node already runs with the same server id, so reject the
	// requester. This check skips a raft id that no node has started to use yet: raft reports every
	// newly added member as alive, so such an id would only seem to be in use.
	case !unclaimed(member) && m.raft.Lives(member.Raft):
		return Response{State: StateOccupied}, Action{}
	}
	if response, ok := m.checkAddress(q); !ok {
		return response, Action{}
	}
	return wait, m.replaceDisk(q)
}

// respondEmpty builds the response of a node whose own data directory is still empty. Before
// replying that it is empty too, it durably records the random name that identifies the requester's
// data directory. If the ensemble then bootstraps, that record shows that the requester is one of
// the initial members.
func (m *Members) respondEmpty(q *Request) (Response, Action) {
	if m.showsExisting(q) {
		return Response{State: StateWait}, Action{End: m.noteExisting()}
	}
	if q.Raft != 0 || m.cfg.Salvaging || m.disk.Corrupt {
		return Response{State: StateWait}, Action{}
	}
	if m.disk.addEmptyPeer(q.Server, q.Disk) {
		if err := m.disk.Write(); err != nil {
			return Response{State: StateWait}, Action{End: err}
		}
	}
	if m.disk.Existing {
		return Response{State: StateWait, Existing: true}, Action{}
	}
	return Response{State: StateEmpty}, Action{}
}

// applicantTimeout is how long after its last request a server counts as waiting to be added.
const applicantTimeout = 3 * time.Second

// applicant is a server that has asked to join and is not a member.
type applicant struct {
	at   time.Duration
	line string // the configuration line with which to add it; empty if it may not join
}

// lineMax is the maximum length of the server.N configuration line in a request to join. It allows
// for the longest host name and a few addresses.
const lineMax = 1024

// noteApplicant records a request from a server that is not a member yet. The leader adds the server
// unless line is empty.
func (m *Members) noteApplicant(server uint64, line string) {
	if m.applicants == nil {
		m.applicants = map[uint64]applicant{}
	}
	for other, s := range m.applicants {
		if m.raft.Now-s.at > applicantTimeout {
			delete(m.applicants, other)
		}
	}
	if len(m.applicants) < quorum.ServersMax && len(line) <= lineMax {
		m.applicants[server] = applicant{m.raft.Now, line}
	}
}

// unclaimed reports whether no node has started to use a member's raft id yet. Such an id was
// assigned after bootstrap, for example by a reconfig, before the server first made contact. It
// will be given to exactly one data directory.
func unclaimed(m quorum.Member) bool { return m.Disk == "" && quorum.IncarnationOf(m.Raft) > 0 }

// replaceDisk assigns a raft id to a server that has a new, empty data directory. If the server's
// current raft id has never been used, the directory takes over that id. Otherwise the server gets
// a new id, which becomes a voter once it has caught up. The old id is removed, so that the entries
// acknowledged under it, which the new directory lacks, no longer count towards a quorum.
func (m *Members) replaceDisk(q *Request) Action {
	if m.changes.proposing {
		return Action{}
	}
	if member, _ := m.roster.Member(q.Server); unclaimed(member) {
		next, ok := m.roster.Claim(member.Raft, q.Disk)
		if !ok {
			return Action{}
		}
		return m.proposeRoster(next, fmt.Sprintf("node %d came online", q.Server))
	}
	m.deps.Log.Warn("a node returned with an empty data directory; assigning it a new raft id", "node", q.Server)
	return m.proposeRoster(m.roster.Replace(q.Server, q.Disk), fmt.Sprintf("node %d returned with a different disk", q.Server))
}
