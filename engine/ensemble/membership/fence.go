package membership

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/engine/ensemble/quorum"
)

// A recovery gives the ensemble a new id. The absent members still have the old one, and enough of
// them could form a second quorum. So a member is fenced as soon as it learns of the recovery: it
// keeps its data, and takes no part in raft until it rejoins.
//
// A member contacts the recovered server when it starts (compare.go), while it has no leader
// (join.go), and while it leads without that server (pollAbsent).
//
// Nobody asks a removed machine, so a fenced member that may hold acknowledged writes says so in its
// requests, and the recovered ensemble reports it (ReportFenced).

// absentInterval is the time between a leader's requests to an unreachable server.
const absentInterval = 5 * time.Second

// splitsMax limits the fenced servers that one run reports. A removed server is not authenticated, and
// must not displace the other incidents.
const splitsMax = 8

// ErrSuperseded is the transport's error for a request to a recovered ensemble that has since
// removed this node.
var ErrSuperseded = errors.New("the cluster was recovered without this node")

// Fence records that the ensemble was recovered without this member.
type Fence struct {
	// By is the server that has reported the recovery.
	By uint64 `json:"by"`
	// Split means that the member had a leader when it was fenced. Both halves may then have
	// acknowledged writes, so only an admin can make it rejoin.
	Split bool `json:"split,omitempty"`
	// Removed means that the recovered ensemble no longer accepts the member's key.
	Removed bool `json:"removed,omitempty"`
	// End is the last index that the recovery has kept, or 0. Committed is the member's own.
	End       uint64 `json:"end,omitempty"`
	Committed uint64 `json:"committed,omitempty"`
}

// String explains the fence to an operator. It returns "" for the zero value.
func (f Fence) String() string {
	advice := "it rejoins once the recovered cluster has a leader"
	switch {
	case f.By == 0:
		return ""
	case f.Removed && f.Split:
		advice = "that cluster has removed it, but it may hold acknowledged writes: to read them, run `cairn machine recover` " +
			"in a network without clients, before you erase it and add it as a new node"
	case f.Removed:
		advice = "that cluster has removed it, so switch it off, or erase it and add it as a new node"
	case f.Split:
		advice = "both may have accepted writes since, so set its data aside with `cairn machine rejoin --discard`, " +
			"or keep it as a separate cluster with `cairn machine recover`"
	}
	return fmt.Sprintf("this node is fenced, because node %d belongs to a cluster that was recovered without it; %s", f.By, advice)
}

// fencing is what a member needs in order to learn of a recovery.
type fencing struct {
	ledAt    time.Duration // when this process last had a leader, or 0
	next     time.Duration // when a leader next asks the absent servers
	pending  int           // its outstanding requests
	reported []uint64      // the servers for which ReportFenced has recorded an incident
}

// Fenced reports whether this node must ignore all raft messages.
func (m *Members) Fenced() bool { return m.disk.Fence.By != 0 }

// Fence returns this node's fence, or the zero value.
func (m *Members) Fence() Fence { return m.disk.Fence }

// ReportFenced takes the Fence.Split and Fence.Committed of a server from before a recovery. It records
// an incident, once in each run, if that server may hold writes that this ensemble lacks. A server that
// has restarted since it served is not Split, but has committed more than the recovery has kept.
func (m *Members) ReportFenced(server uint64, ensemble string, split bool, committed uint64) {
	f, end := &m.fencing, m.identity.Ends[ensemble]
	holdsWrites := split || (end != 0 && committed > end)
	if !holdsWrites || !slices.Contains(m.identity.Was, ensemble) || slices.Contains(f.reported, server) || len(f.reported) == splitsMax {
		return
	}
	f.reported = append(f.reported, server)
	m.deps.Log.Error("a node that is fenced since the recovery may hold acknowledged writes that this cluster lacks", "node", server)
	m.disk.report(quorum.Incident{Kind: quorum.IncidentSplit, Server: server, First: end + 1, Last: max(committed, end+1)})
}

func (m *Members) pollAbsent() {
	f, now := &m.fencing, m.raft.Now
	if m.raft.Lead != 0 {
		f.ledAt = max(now, 1)
	}
	if !m.raft.Leads() {
		f.next = now + contactTimeout // a new leader has no message from its followers yet
	}
	if m.deps.Request == nil || now < f.next || f.pending > 0 {
		return
	}
	f.next = now + absentInterval
	for _, s := range m.servers.Servers {
		if server := uint64(s.ID); server != m.cfg.Server && !m.IsAlive(server) {
			f.pending++
			m.deps.Request(server, ForFence, m.EncodedRequest(false))
		}
	}
}

// supersedes reports whether the responder's ensemble was recovered from the one with the given id.
func (a *Response) supersedes(ensemble string) bool {
	return a.Kin && ensemble != "" && a.Ensemble != "" && a.Ensemble != ensemble
}

// checkFence fences this node if a response shows a recovery. A node that may be serving restarts.
func (m *Members) checkFence(server uint64, response []byte, err error) Action {
	var a Response
	removed := errors.Is(err, ErrSuperseded)
	superseded := removed || (err == nil && json.Unmarshal(response, &a) == nil && a.supersedes(m.disk.Ensemble))
	if !superseded || m.Limbo() || m.disk.Fence.Removed || (m.Fenced() && !removed) {
		return Action{}
	}
	served := m.raft.Lead != 0 || (m.fencing.ledAt != 0 && m.raft.Now-m.fencing.ledAt < removedWait)
	m.disk.Fence = Fence{By: server, Split: served || m.disk.Fence.Split, Removed: removed,
		End: max(a.End, m.disk.Fence.End), Committed: m.raft.Log.Committed()}
	m.deps.Log.Warn(m.disk.Fence.String())
	if err := m.disk.Write(); err != nil || !served {
		return Action{End: err}
	}
	return Action{End: errors.Join(ErrRejoin, ErrSuperseded)}
}

// reportUnrecovered reports the committed entries after the last one that a recovery has kept, and
// has the log quarantined.
func (d *Disk) reportUnrecovered(end, committed uint64) {
	if end != 0 && committed > end {
		d.report(quorum.Incident{Kind: quorum.IncidentDiverged, Server: quorum.ServerOf(d.Raft),
			First: end + 1, Last: committed, Recovery: true})
	}
}
