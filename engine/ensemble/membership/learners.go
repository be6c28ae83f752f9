package membership

import (
	"slices"
	"time"

	"cairn/engine/ensemble/quorum"
)

// Learner describes another server as the leader sees it. As in ZooKeeper, "learner" covers both
// followers and observers.
type Learner struct {
	Server uint64
	// Votes reports whether the server is a raft voter. A configured voter does not vote until it
	// has caught up.
	Votes bool
	// Observer reports whether the server is configured as an observer.
	Observer bool
	// Active reports whether a message arrived from the server recently.
	Active bool
	// Synced reports whether the server is in sync: reachable, replicating, and close to the commit
	// index.
	Synced bool
}

// Learners returns the other servers in order of id, or nil if this node is not the leader. It
// computes the list at most once per TendInterval. In between it returns nil and false, and the
// caller keeps the previous list.
func (m *Members) Learners() (all []Learner, due bool) {
	if !m.raft.Leads() || m.raft.Alone() {
		return nil, true
	}
	if m.raft.Now < m.nextLearn {
		return nil, false
	}
	m.nextLearn = m.raft.Now + TendInterval
	return m.look(), true
}

func (m *Members) look() (all []Learner) {
	committed := m.raft.Log.Committed()
	m.raft.Log.Each(func(p Progress) {
		if p.ID == m.raft.ID {
			return
		}
		server := quorum.ServerOf(p.ID)
		l := Learner{Server: server, Votes: slices.Contains(m.raft.Conf.Voters, p.ID), Observer: m.Observes(p.ID), Active: m.IsAlive(server)}
		l.Synced = l.Active && p.Streams && p.Match+nearEntries >= committed
		if i := slices.IndexFunc(all, func(other Learner) bool { return other.Server == server }); i >= 0 {
			// Raft briefly has two ids for a server whose data directory was replaced. Keep the
			// newer id, which is higher and so comes later.
			all[i] = l
		} else {
			all = append(all, l)
		}
	})
	slices.SortFunc(all, func(a, b Learner) int { return int(int64(a.Server) - int64(b.Server)) })
	return all
}

// Observes reports whether a raft id belongs to a configured observer. If the configuration does
// not list the server, raft's membership decides.
func (m *Members) Observes(id uint64) bool {
	if s, ok := m.servers.Server(int64(quorum.ServerOf(id))); ok {
		return s.Observer
	}
	return slices.Contains(m.raft.Conf.Learners, id)
}

// Build is the version information that a member has reported to this leader.
type Build struct {
	Rules uint32 // highest supported version of the apply semantics
	Name  string
	at    time.Duration
}

// buildReportIntervals is the number of reporting intervals for which a member's version report
// stays valid. Reports expire because a silent member may come back with a different build.
const buildReportIntervals = 4

// ReportBuild stores the build that a member has reported, and returns true if it differs from the
// previous report.
func (m *Members) ReportBuild(server uint64, rules uint32, name string) bool {
	old, ok := m.builds[server]
	if m.builds == nil {
		m.builds = map[uint64]Build{}
	}
	m.builds[server] = Build{Rules: rules, Name: name, at: m.raft.Now}
	return !ok || old.Rules != rules || old.Name != name
}

// Build returns the build that a server reported in this term, or the zero value.
func (m *Members) Build(server uint64) Build { return m.builds[server] }

// Gone forgets the build of a disconnected server, because the server may restart with a different
// build.
func (m *Members) Gone(server uint64) {
	m.Comparison.connectionClosed(server)
	delete(m.builds, server)
}

// Rules returns the highest rules version (the version of the semantics with which entries are
// applied) that every member supports. It returns 0 unless every member has reported its version
// recently in this term. The tree's version therefore cannot be raised while a member is offline,
// so that member can still apply the log when it returns.
func (m *Members) Rules() uint32 {
	rules := m.cfg.Rules
	for _, server := range m.raft.Members() {
		if server == m.cfg.Server {
			continue
		}
		b, ok := m.builds[server]
		if !ok || m.raft.Now-b.at > buildReportIntervals*m.cfg.Beat {
			return 0
		}
		rules = min(rules, b.Rules)
	}
	return rules
}
