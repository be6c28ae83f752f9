package membership

import (
	"encoding/json"
	"errors"
	"slices"

	"cairn/engine/ensemble/quorum"
)

// A node that detects an incident may be unable to write to the tree for a long time, and may have
// to give up its log first. So it keeps the incident in member.json until the tree has it.

// ErrDiverged means that this node has committed entries that the leader's log does not contain.
var ErrDiverged = errors.New("this node has committed entries that the other nodes have lost")

// Report records an incident about this node's entries from first to last. The kept argument is the
// path of a copy of those entries, if there is one.
func (m *Members) Report(kind quorum.IncidentKind, first, last uint64, kept string) {
	if m.deps.Ask == nil {
		return // there is no member.json
	}
	others := slices.DeleteFunc(m.raft.Voters(), func(server uint64) bool { return server == m.cfg.Server })
	m.disk.report(quorum.Incident{Kind: kind, Server: m.cfg.Server, First: first, Last: last, Others: others, Kept: kept})
}

func (d *Disk) report(i quorum.Incident) {
	d.Incidents, d.unwritten = d.Incidents.With(i), true
}

// Unreported returns the incidents that the tree may not have yet.
func (m *Members) Unreported() quorum.Incidents { return m.disk.Incidents }

// Reported is called once the tree has the first n incidents that Unreported returned.
func (m *Members) Reported(n int) {
	m.disk.Incidents, m.disk.unwritten = m.disk.Incidents[min(n, len(m.disk.Incidents)):], true
}

// RejoinAfter is like Rejoin, and also reports an incident about the entries from first to last. The
// ensemble exists, so the node will not take part in bootstrapping another.
func (m *Members) RejoinAfter(kind quorum.IncidentKind, first, last uint64, cause error) Action {
	m.Report(kind, first, last, "")
	return m.RejoinCorrupt(cause)
}

// Diverged makes the next ReadDisk quarantine the log, and report that the entries from first to
// last are lost. The log must be closed.
func (d *Disk) Diverged(server, first, last uint64, cause error) error {
	var others []uint64
	for _, s := range d.keptServers().Servers {
		if uint64(s.ID) != server && !s.Observer {
			others = append(others, uint64(s.ID))
		}
	}
	d.report(quorum.Incident{Kind: quorum.IncidentDiverged, Server: server, First: first, Last: last, Others: others})
	d.Rejoin, d.Corrupt = cause.Error(), true
	return d.Write()
}

// LeadsInTerm reports whether the response to a LogQuestion comes from this ensemble's leader in the
// given term. Such a leader has committed an entry in that term, so a majority has its log.
func (m *Members) LeadsInTerm(response []byte, term uint64) bool {
	var a Answer
	return json.Unmarshal(response, &a) == nil && m.LeadsOwnEnsemble(&a) && (a.Log == nil || a.Log.Term == term)
}
