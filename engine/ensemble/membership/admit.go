package membership

import (
	"fmt"

	"cairn/engine/ensemble/quorum"
)

// admitApplicant proposes adding one server that has asked to join, as an observer. Only
// applicants that may join have a line (statusOfApplicant).
func (m *Members) admitApplicant(stamp int64) Action {
	for server, s := range m.applicants {
		if s.line == "" || m.raft.Now-s.at > applicantTimeout {
			continue
		}
		next, err := m.servers.Admit(int64(server), s.line)
		if err != nil {
			m.logRejection(server, err.Error())
			continue
		}
		delete(m.applicants, server)
		return m.proposeServers(next, stamp, fmt.Sprintf("node %d joins the cluster", server))
	}
	return Action{}
}

// logRejection logs why a server cannot join, once per server and reason. The attributes are slog's.
func (m *Members) logRejection(server uint64, why string, attributes ...any) {
	c := &m.changes
	if c.refused == nil || len(c.refused) > quorum.ServersMax {
		c.refused = map[uint64]string{}
	}
	if c.refused[server] != why {
		c.refused[server] = why
		m.deps.Log.With(attributes...).Warn("rejected a node's request to join the cluster", "node", server, "error", why)
	}
}

// proposeServers proposes a new server configuration. The same entry updates the roster, the table
// of each server's raft id and data directory, to match.
func (m *Members) proposeServers(c quorum.Config, stamp int64, why string) Action {
	m.deps.Log.Info("changing the cluster's configuration", "reason", why)
	a := m.propose(RosterOps(m.roster.Follow(m.servers, c, stamp)), []byte(c.Lines()))
	a.Act = why
	return a
}
