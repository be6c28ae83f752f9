package membership

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/engine/ensemble/quorum"
)

// A node whose directory is empty does not know whether it is one of those who begin an ensemble, a
// new server of one that exists, or an old server whose disk was lost. It asks the others, again
// and again, and takes no part in raft until it knows:
//
//   - A server that has begun names the raft id under which this disk may begin: as a founder, when
//     this disk was there at the founding, or as a member that the leader has given an id to.
//   - When all the others are as empty as this one, or a majority of the voters is, for a while,
//     and nobody has begun, the ensemble begins: with the voters that every server's configuration
//     names, under incarnation 0. Every server that answered has written down this disk's name
//     first, so that it is known as a founder's whatever happens next.
//
// An empty disk under an old raft id would vote as if it had never acknowledged anything: so it
// never gets the old one.

// Times of asking.
const (
	askInterval    = 100 * time.Millisecond
	askIntervalMax = 500 * time.Millisecond
	// foundingWait is how long an empty majority waits for the servers that do not answer, before
	// it begins without them: one of them might hold an ensemble's data.
	foundingWait = 3 * time.Second
	// outsideWait is how long a node that has begun hears of no leader before it asks the others.
	// It may be a stranger, or not know its ensemble's id: nobody lets it in before it does.
	outsideWait = 500 * time.Millisecond
	// removedWait is how long it hears of none before it believes that it has no place any more.
	removedWait = 5 * time.Second
)

// joining is the state of asking.
type joining struct {
	since   time.Duration
	next    time.Duration
	pause   time.Duration
	asked   map[uint64]bool // without an answer yet
	answers map[uint64]Answer
	more    []uint64 // servers that answers have named
	version int64    // of the configuration that they were taken from, as far as it is known
	said    Standing
	older   string // why this build is too old
	foreign string // that a server belongs to another ensemble
	// stranger: that one has a leader, so that it is this node that does not belong here.
	stranger bool
}

// Beginning is how a node begins to take part in raft.
type Beginning struct {
	ID               uint64   // raft's, of this node
	Voters, Learners []uint64 // the raft ids that its log begins with
}

// Limbo tells whether this node takes no part in raft yet.
func (m *Members) Limbo() bool { return !m.disk.Begun && m.deps.Ask != nil || m.cfg.Salvaging }

// Ask asks the others when it is time. A node that has begun asks only when nobody leads for long,
// or when it does not know its ensemble's id.
func (m *Members) Ask() Action {
	if m.deps.Ask == nil || m.cfg.Salvaging || !m.Limbo() && !m.outside() && !m.nameless() {
		m.joining = joining{}
		return Action{}
	}
	j := &m.joining
	if j.answers == nil {
		*j = joining{since: m.raft.Now, pause: askInterval, asked: map[uint64]bool{}, answers: map[uint64]Answer{}}
	}
	if m.Limbo() {
		if a, decided := m.decide(); decided {
			return a
		}
	}
	if m.raft.Now < j.next {
		return Action{}
	}
	j.next, j.pause = m.raft.Now+j.pause, min(2*j.pause, askIntervalMax)
	question := m.Question(false)
	for _, server := range m.others() {
		if !j.asked[server] && (!m.nameless() || server == m.raft.Leader()) {
			j.asked[server] = true
			m.deps.Ask(server, ForStanding, question)
		}
	}
	return Action{}
}

// Question is what this node asks: how it stands, or how the ensemble does.
func (m *Members) Question(cluster bool) []byte { return encode(m.question(cluster)) }

func (m *Members) question(cluster bool) Question {
	q := Question{Server: m.cfg.Server, Disk: m.disk.Name, Raft: m.disk.Raft, Rules: m.cfg.Rules, Cluster: cluster}
	if q.Ensemble = m.disk.Ensemble; q.Ensemble == "" && q.Raft != 0 {
		q.Kin = m.kin()
	}
	if s, ok := m.cfg.Servers.Server(int64(q.Server)); ok && m.cfg.Admit {
		q.Line = s.Text()
	}
	return q
}

// outside tells whether this node has begun and is alone with it.
func (m *Members) outside() bool {
	return m.raft.LeaderlessFor(outsideWait) && len(m.cfg.Servers.Servers) > 1
}

// nameless tells whether this node follows a leader and does not know the ensemble's id. It would
// know it by the log, but may hear no more than the leader's heartbeats: what connects two nodes
// lasts when one of them learns the id, and nothing new is connected until both know it.
func (m *Members) nameless() bool { return m.disk.Ensemble == "" && m.raft.Follows() && !m.cfg.Unnamed }

// others are the servers to ask.
func (m *Members) others() []uint64 {
	var ids []uint64
	for _, s := range slices.Concat(m.cfg.Servers.Servers, m.servers.Servers, m.recalled.Servers) {
		ids = append(ids, uint64(s.ID))
	}
	ids = append(ids, m.joining.more...)
	slices.Sort(ids)
	ids = slices.Compact(ids)
	return slices.DeleteFunc(ids, func(id uint64) bool { return id == m.cfg.Server })
}

// Answered takes a server's answer. What does not decode is none.
func (m *Members) Answered(server uint64, purpose Purpose, b []byte, err error) Action {
	if purpose == ForPromises {
		return m.promised(server, b, err)
	}
	j := &m.joining
	if j.answers == nil {
		return Action{}
	}
	delete(j.asked, server)
	delete(j.answers, server)
	var a Answer
	if err != nil || json.Unmarshal(b, &a) != nil || m.nameless() && !a.Kin {
		return Action{}
	}
	if !m.Limbo() && m.estranged(server, &a) {
		return Action{} // where its servers are is nothing to this one
	}
	j.answers[server] = a
	m.learnServers(&a)
	switch {
	case m.Limbo():
		m.say(server, a)
		act, _ := m.decide()
		return act
	case m.disk.Ensemble == "" && a.Kin:
		m.belong(a.Ensemble)
	case a.Standing == StandingRemoved && a.Given >= quorum.IncarnationOf(m.disk.Raft) && m.raft.LeaderlessFor(removedWait) && m.trusts(&a):
		return m.Rejoin(fmt.Errorf("%w (server %d says so)", ErrRemoved, server))
	}
	return Action{}
}

// learnServers takes the servers that an answer names: whom else to ask, and where they are.
func (m *Members) learnServers(a *Answer) {
	c, err := quorum.ParseConfig(a.Servers)
	if err != nil || len(c.Servers) == 0 {
		return
	}
	j := &m.joining
	j.more = j.more[:0]
	for _, s := range c.Servers {
		j.more = append(j.more, uint64(s.ID))
	}
	if newest := max(j.version, m.servers.Version); c.Version < 0 || c.Version > newest { // who answers may have been away
		j.version = max(j.version, c.Version)
		m.tellPeers(c, a.Changed)
	}
}

// trusts tells whether an answer about this node's log comes from its own ensemble.
func (m *Members) trusts(a *Answer) bool { return a.Kin || m.disk.Ensemble == "" && a.Ensemble == "" }

// say tells people what this node waits for, once for each reason.
func (m *Members) say(server uint64, a Answer) {
	if m.joining.said == a.Standing {
		return
	}
	log := m.deps.Log
	switch a.Standing {
	case StandingStranger:
		if m.cfg.Admit {
			log.Info("this server asks to be taken into the ensemble", "server", m.cfg.Server, "asks", server)
			break
		}
		log.Warn("this server does not belong to the ensemble yet: add it with reconfig", "server", m.cfg.Server, "says", server)
	case StandingOccupied:
		log.Error("another node is this server and is alive: two nodes have the same number", "server", m.cfg.Server, "says", server)
	case StandingOlder:
		m.joining.older = fmt.Sprintf("the tree's rules are version %d and this build (%s) knows up to version %d: start the build that server %d runs (%s)",
			a.Rules, m.cfg.Build, m.cfg.Rules, server, a.Build)
		log.Error("this server cannot join: "+m.joining.older, "server", m.cfg.Server)
	default:
		return
	}
	m.joining.said = a.Standing
}

// Waits is what keeps this node out of its ensemble, for people; empty when nothing does.
func (m *Members) Waits() string {
	if m.cfg.Salvaging {
		return "this server's log is corrupt: it waits for other servers to supply the lost entries, or to elect a leader"
	}
	if m.Limbo() {
		return "this server does not belong to an ensemble yet: " + m.why()
	}
	return m.joining.foreign
}

// why is what a node in limbo waits for.
func (m *Members) why() string {
	switch said := m.joining.said; {
	case said == StandingStranger && m.cfg.Admit:
		return "it asks to be taken in, and the leader's log says why it is not"
	case said == StandingStranger:
		return "add it with reconfig, or with `cairn cluster add`"
	case said == StandingOccupied:
		return "another node has its number and is alive"
	case said == StandingOlder:
		return m.joining.older
	}
	silent, others := 0, m.others()
	for _, server := range others {
		if _, ok := m.joining.answers[server]; !ok {
			silent++
		}
	}
	return fmt.Sprintf("it asks the others, and %d of %d do not answer", silent, len(others))
}

// decide begins if the answers allow it. It reports whether they did.
func (m *Members) decide() (a Action, decided bool) {
	founder := quorum.RaftID(m.cfg.Server, 0)
	for _, server := range m.others() {
		a := m.joining.answers[server]
		if m.left(&a) {
			continue
		}
		switch a.Standing {
		case StandingFounder:
			return m.begin(Beginning{founder, m.cfg.Voters, m.cfg.Learners}, a.Ensemble), true
		case StandingMember:
			if a.Raft != 0 && quorum.ServerOf(a.Raft) == m.cfg.Server && len(a.Founders) > 0 {
				return m.begin(Beginning{a.Raft, a.Founders, a.Learners}, a.Ensemble), true
			}
		}
	}
	if !m.mayFound() {
		return Action{}, false
	}
	return m.begin(Beginning{founder, m.cfg.Voters, m.cfg.Learners}, ""), true
}

// left tells whether an answer comes from the ensemble whose data this node's operator has
// discarded, while there may be another one to join: that which somebody goes on with instead.
func (m *Members) left(a *Answer) bool {
	if m.disk.Left == "" || a.Ensemble != m.disk.Left {
		return false
	}
	for _, other := range m.joining.answers {
		if other.Ensemble != "" && other.Ensemble != m.disk.Left {
			return true
		}
	}
	return m.raft.Now-m.joining.since < foundingWait
}

// mayFound tells whether the others are as empty as this node, or as many of them as may begin
// without the rest.
func (m *Members) mayFound() bool {
	voters := m.cfg.Voters
	if m.disk.Corrupt || !slices.Contains(voters, m.cfg.Server) {
		return false
	}
	empty, all := 1, true // this node is one
	for _, server := range slices.Concat(m.cfg.Voters, m.cfg.Learners) {
		if server == m.cfg.Server {
			continue
		}
		a, answered := m.joining.answers[server]
		switch {
		case !answered:
			all = false
		case a.Standing != StandingEmpty:
			return false // somebody has begun
		case slices.Contains(voters, server):
			empty++
		}
	}
	return all || empty >= quorum.Majority(len(voters)) && m.raft.Now-m.joining.since >= foundingWait
}

// begin writes down under which id this node takes part from now on. ensemble is the id of the one
// that it joins, empty where that is not known yet.
func (m *Members) begin(b Beginning, ensemble string) Action {
	for server, a := range m.joining.answers {
		if a.Standing == StandingEmpty && a.Disk != "" {
			m.disk.hear(server, a.Disk)
		}
	}
	if quorum.IncarnationOf(b.ID) != 0 {
		m.disk.Heard = nil // whom it met while it waited are no founders of the ensemble that it came to
	}
	m.disk.Raft, m.disk.Begun, m.disk.Ensemble, m.disk.Left = b.ID, true, ensemble, ""
	m.named(ensemble)
	if err := m.disk.Write(); err != nil {
		return Action{End: err}
	}
	return Action{Begin: &b}
}

// Began says that this node takes part in raft.
func (m *Members) Began(b *Beginning) {
	m.joining, m.promises.sure = joining{}, true
	m.deps.Log.Info("takes part in the ensemble", "server", m.cfg.Server, "raft_id", b.ID, "voters", b.Voters)
}

// Rejoin notes that this disk's log is not to be gone on with, and ends this node's ensemble.
func (m *Members) Rejoin(cause error) Action {
	if m.deps.Ask == nil {
		return Action{End: cause}
	}
	m.disk.Rejoin = cause.Error()
	return Action{End: errors.Join(ErrRejoin, cause, m.disk.Write())}
}
