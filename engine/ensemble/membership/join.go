package membership

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"cairn/engine/ensemble/quorum"
)

// A node with an empty directory cannot tell whether it is bootstrapping a new ensemble, joining an
// existing ensemble, or replacing a lost disk. It polls the other servers, and takes no part in
// raft until one of the following happens:
//
//   - A running server tells it which raft id to use. That is the id of an initial member (a
//     founder) if this directory was present at bootstrap, or else an id that the leader has
//     assigned.
//   - No server has started raft, and either all servers are empty, or a majority of the voters is
//     empty and has no evidence of an existing ensemble (existing.go). The ensemble then bootstraps
//     with the configured voters, whose raft ids equal their server ids (incarnation 0). Every
//     responding server has first saved the random name that identifies this directory, so the
//     directory is recognized as a founder even after a crash.
//
// An empty directory never gets a raft id that was used before, because the node would vote as if
// that id had never acknowledged any entry.

// Timing of membership requests.
const (
	pollInterval    = 100 * time.Millisecond
	pollIntervalMax = 500 * time.Millisecond
	// bootstrapWait is how long a majority of empty voters waits for unreachable servers before it
	// bootstraps without them. One of those servers might hold an existing ensemble's data.
	bootstrapWait = 3 * time.Second
	// outsideWait is how long a member waits without a leader before it polls the other servers.
	// The poll detects two possible causes: the member belongs to a different ensemble than the
	// other servers, or it lacks the ensemble id that it needs in order to connect to them.
	outsideWait = 500 * time.Millisecond
	// removedWait is how long a member must have had no leader before it believes another server's
	// response that it was removed from the ensemble.
	removedWait = 5 * time.Second
)

// joining is the state of a node that is polling the other servers for its membership status.
type joining struct {
	since     time.Duration
	next      time.Duration
	pause     time.Duration
	inFlight  map[uint64]bool // servers with an outstanding request
	responses map[uint64]Response
	more      []uint64 // additional servers learned from responses
	version   int64    // newest configuration version seen in a response
	reported  State
	refusal   string // the latest Response.Refusal
	older     string // explanation if this build is too old to join
	foreign   string // explanation if a server belongs to another ensemble
	// misplaced is true if the polled servers belong to another ensemble, and that ensemble has a
	// leader. This node then concludes that its own data directory is the one that does not belong
	// here.
	misplaced bool
	listed    bool // this node's raft id came from the roster
	answered  bool // a server that is not empty has responded
	advised   bool // see logExisting

	emptySince map[uint64]time.Duration // when each server first responded that it is empty
}

// Beginning holds the parameters with which a node starts taking part in raft.
type Beginning struct {
	ID               uint64   // this node's raft id
	Voters, Learners []uint64 // raft ids of the log's initial membership
}

// Limbo reports whether this node stays out of raft, because it has not joined yet or its log is
// corrupt.
func (m *Members) Limbo() bool { return !m.disk.Begun && m.deps.Request != nil || m.cfg.Salvaging }

// Poll polls the other servers when a poll is due. A node that has already joined polls only if it
// has had no leader for a while, or does not know its ensemble's id.
func (m *Members) Poll() Action {
	m.pollAbsent()
	if m.deps.Request == nil || m.cfg.Salvaging || !m.Limbo() && !m.outside() && !m.nameless() {
		m.joining = joining{}
		return Action{}
	}
	j := &m.joining
	if j.responses == nil {
		*j = joining{
			since: m.raft.Now, pause: pollInterval,
			inFlight: map[uint64]bool{}, responses: map[uint64]Response{}, emptySince: map[uint64]time.Duration{},
		}
	}
	if m.Limbo() {
		if a, decided := m.decide(); decided {
			return a
		}
	}
	if m.raft.Now < j.next {
		return Action{}
	}
	j.next, j.pause = m.raft.Now+j.pause, min(2*j.pause, pollIntervalMax)
	request := m.EncodedRequest(false)
	for _, server := range m.others() {
		if !j.inFlight[server] && (!m.nameless() || server == m.raft.Leader()) {
			j.inFlight[server] = true
			m.deps.Request(server, ForState, request)
		}
	}
	return Action{}
}

// EncodedRequest returns this node's encoded request to another server. If cluster is true, it asks
// for the state of the whole ensemble; otherwise it asks for this node's membership status.
func (m *Members) EncodedRequest(cluster bool) []byte { return encode(m.newRequest(cluster)) }

func (m *Members) newRequest(cluster bool) Request {
	q := Request{Server: m.cfg.Server, Disk: m.disk.Name, Raft: m.disk.Raft, Rules: m.cfg.Rules, Cluster: cluster, Split: m.disk.Fence.Split}
	if q.Ensemble = m.disk.Ensemble; q.Ensemble == "" && q.Raft != 0 {
		q.Kin = m.knownDisks()
	}
	if s, ok := m.cfg.Servers.Server(int64(q.Server)); ok && m.cfg.Admit {
		q.Line = s.Text()
	}
	return q
}

// outside reports whether this node is one of several servers and has had no leader for
// outsideWait.
func (m *Members) outside() bool {
	return m.raft.LeaderlessFor(outsideWait) && len(m.others()) > 0
}

// nameless reports whether this node follows a leader but does not know the ensemble's id. Such a
// node must ask the leader for the id, because the log entry with the id might never reach it. A
// leader that has an id refuses new connections from nodes without the id. So the node might be
// left with a connection for heartbeats but none for log entries.
func (m *Members) nameless() bool { return m.disk.Ensemble == "" && m.raft.Follows() && !m.cfg.Unnamed }

// others returns the ids of the servers to poll.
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

// HandleResponse handles a server's response. A malformed response is treated as no response.
func (m *Members) HandleResponse(server uint64, purpose Purpose, b []byte, err error) Action {
	if purpose == ForAddress {
		m.onAddressResponse(server, b, err)
		return Action{}
	}
	if purpose == ForFence {
		m.fencing.pending--
	}
	if act := m.checkFence(server, b, err); act.End != nil || purpose == ForFence {
		return act
	}
	if purpose == ForPromises {
		m.Comparison.onLogResponse(server, b, err)
		return Action{}
	}
	j := &m.joining
	if j.responses == nil {
		return Action{}
	}
	delete(j.inFlight, server)
	delete(j.responses, server)
	if errors.Is(err, ErrTLSRequired) {
		return Action{End: m.noteExisting()}
	}
	var a Response
	if err != nil || json.Unmarshal(b, &a) != nil || m.nameless() && !a.Kin {
		return Action{}
	}
	if !m.Limbo() && m.fromOtherEnsemble(server, &a) {
		return Action{} // ignore a response, and its addresses, from another ensemble
	}
	if a.Existing {
		a.State = StateEmpty
	}
	j.responses[server] = a
	m.learnServers(&a)
	switch {
	case m.Limbo():
		return m.onJoinResponse(server, a)
	case m.disk.Ensemble == "" && a.Kin:
		m.setEnsemble(a.Ensemble)
	case m.disk.Fence.Split:
	case a.State == StateRemoved && a.Given >= quorum.IncarnationOf(m.disk.Raft) && m.raft.LeaderlessFor(removedWait) && m.trusts(&a):
		m.disk.reportUnrecovered(a.End, m.raft.Log.Committed())
		return m.Rejoin(fmt.Errorf("%w (reported by node %d)", ErrRemoved, server))
	}
	return Action{}
}

// onJoinResponse handles a response to a node that has not joined yet.
func (m *Members) onJoinResponse(server uint64, a Response) Action {
	j := &m.joining
	j.logStatus(&m.cfg, m.deps.Log, server, a)
	if a.State != StateEmpty {
		j.answered = true
	} else if _, known := j.emptySince[server]; !known {
		j.emptySince[server] = m.raft.Now
	}
	if a.State != StateEmpty || a.Existing {
		if err := m.noteExisting(); err != nil {
			return Action{End: err}
		}
	}
	act, _ := m.decide()
	return act
}

// learnServers takes the server ids and addresses from a response, so that those servers are polled
// too.
func (m *Members) learnServers(a *Response) {
	c, err := quorum.ParseConfig(a.Servers)
	if err != nil || len(c.Servers) == 0 {
		return
	}
	j := &m.joining
	j.more = j.more[:0]
	for _, s := range c.Servers {
		j.more = append(j.more, uint64(s.ID))
	}
	// The responder's configuration may be stale. Use its addresses only if it is newer than every
	// configuration that this node has seen, or if it has no version.
	if newest := max(j.version, m.servers.Version); c.Version < 0 || c.Version > newest {
		j.version = max(j.version, c.Version)
		m.publishPeers(c, a.Changed)
	}
}

// trusts reports whether a response comes from this node's own ensemble.
func (m *Members) trusts(a *Response) bool { return a.Kin || m.disk.Ensemble == "" && a.Ensemble == "" }

// logStatus logs why this node cannot join yet, once for each reason.
func (j *joining) logStatus(cfg *Config, log *slog.Logger, server uint64, a Response) {
	if a.Refusal != "" {
		j.logRefusal(cfg, log, server, a.Refusal)
		return
	}
	if j.reported == a.State {
		return
	}
	switch a.State {
	case StateUnknownServer:
		if cfg.Admit {
			log.Info("waiting to be admitted to the cluster", "node", cfg.Server, "asks", server)
			break
		}
		log.Warn("this node is not a member of the cluster yet: add it with reconfig", "node", cfg.Server, "says", server)
	case StateOccupied:
		log.Error("cannot join: another running node has the same ID", "node", cfg.Server, "says", server)
	case StateOlder:
		j.older = fmt.Sprintf("the tree has rules version %d, and this build (%s) supports up to version %d: start the build that node %d runs (%s)",
			a.Rules, cfg.Build, cfg.Rules, server, a.Build)
		log.Error("this node cannot join: "+j.older, "node", cfg.Server)
	default:
		return
	}
	j.reported, j.refusal = a.State, ""
}

func (j *joining) logRefusal(cfg *Config, log *slog.Logger, server uint64, why string) {
	if j.refusal != why {
		j.refusal = why
		log.Warn("this node is not a member of the cluster yet", "reason", why, "node", cfg.Server, "says", server)
	}
}

// Waits returns a message for operators that explains what keeps this node out of its ensemble, or
// "" if nothing does.
func (m *Members) Waits() string {
	if m.cfg.Salvaging {
		return "this node's log is corrupt: it is waiting for the other nodes to supply the lost entries or to elect a leader"
	}
	if m.Limbo() {
		return "this node does not belong to a cluster yet: " + m.whyNotJoined()
	}
	return cmp.Or(m.disk.Fence.String(), m.joining.foreign, m.Comparison.comparing())
}

// Applying reports whether this node has not joined yet, and a member has responded to it.
func (m *Members) Applying() bool { return m.Limbo() && m.joining.answered }

// whyNotJoined explains what a node that has not joined is waiting for.
func (m *Members) whyNotJoined() string {
	j, others := &m.joining, m.others()
	switch reported := j.reported; {
	case j.refusal != "":
		return j.refusal
	case reported == StateUnknownServer && m.cfg.Admit:
		return "this node has asked to join; the leader's log output says why it was not admitted"
	case reported == StateUnknownServer:
		return "add it with reconfig, or with `cairn cluster add`"
	case reported == StateOccupied:
		return "another running node has the same ID"
	case reported == StateOlder:
		return j.older
	case m.disk.Existing && !m.disk.Corrupt:
		return m.existingAdvice()
	}
	silent := 0
	for _, server := range others {
		if _, ok := j.responses[server]; !ok {
			silent++
		}
	}
	return fmt.Sprintf("this node is asking the other nodes whether it is a member (not responding: %d of %d)", silent, len(others))
}

// decide joins or bootstraps the ensemble if the other servers' responses allow it. The decided
// result is false if the node must keep polling.
func (m *Members) decide() (a Action, decided bool) {
	founder := quorum.RaftID(m.cfg.Server, 0)
	for _, server := range m.others() {
		a := m.joining.responses[server]
		if m.joining.left(&m.disk, &a, m.raft.Now) {
			continue
		}
		switch a.State {
		case StateFounder:
			return m.begin(Beginning{founder, m.cfg.Voters, m.cfg.Learners}, a.Ensemble), true
		case StateMember:
			if a.Raft != 0 && quorum.ServerOf(a.Raft) == m.cfg.Server && len(a.Founders) > 0 {
				m.joining.listed = true
				return m.begin(Beginning{a.Raft, a.Founders, a.Learners}, a.Ensemble), true
			}
		}
	}
	if !m.mayBootstrap() {
		return Action{}, false
	}
	return m.begin(Beginning{founder, m.cfg.Voters, m.cfg.Learners}, ""), true
}

// left reports whether to ignore a response because it comes from the ensemble that this node has
// left: the operator discarded this node's copy of that ensemble's data. Such responses are ignored
// as long as there may be a different ensemble to join, such as a recovered ensemble.
func (j *joining) left(disk *Disk, a *Response, now time.Duration) bool {
	if disk.Left == "" || a.Ensemble != disk.Left {
		return false
	}
	for _, other := range j.responses {
		if other.Ensemble != "" && other.Ensemble != disk.Left {
			return true
		}
	}
	return now-j.since < bootstrapWait
}

// mayBootstrap reports whether this node may bootstrap a new ensemble. That requires either of the
// following:
//
//   - All configured servers have empty data directories.
//   - A majority of the voters have had empty data directories for bootstrapWait, the other servers
//     do not respond, and there is no evidence of an existing ensemble.
func (m *Members) mayBootstrap() bool {
	voters := m.cfg.Voters
	if m.disk.Corrupt || !slices.Contains(voters, m.cfg.Server) {
		return false
	}
	empty, all := 1, true // count this node
	for _, server := range slices.Concat(m.cfg.Voters, m.cfg.Learners) {
		if server == m.cfg.Server {
			continue
		}
		a, responded := m.joining.responses[server]
		switch {
		case !responded:
			all = false
		case a.State != StateEmpty:
			return false // an ensemble already exists
		case slices.Contains(voters, server) && m.raft.Now-m.joining.emptySince[server] >= bootstrapWait:
			empty++
		}
	}
	switch {
	case all:
		return true
	case empty < quorum.Majority(len(voters)) || m.raft.Now-m.joining.since < bootstrapWait:
		return false
	case m.disk.Existing:
		m.logExisting()
		return false
	}
	return true
}

// begin durably records this node's raft id, and returns the action that starts raft. The ensemble
// argument is the id of the ensemble being joined, or empty if that is not known yet.
func (m *Members) begin(b Beginning, ensemble string) Action {
	for server, a := range m.joining.responses {
		if a.State == StateEmpty && a.Disk != "" {
			m.disk.addEmptyPeer(server, a.Disk)
		}
	}
	if quorum.IncarnationOf(b.ID) != 0 {
		// This node was given its raft id after bootstrap, so it is joining an existing ensemble.
		// The other empty servers that it met while polling are therefore not initial members;
		// forget them.
		m.disk.EmptyPeers = nil
	}
	m.disk.Raft, m.disk.Begun, m.disk.Ensemble, m.disk.Left = b.ID, true, ensemble, ""
	m.disk.Existing = false
	m.named(ensemble)
	if err := m.disk.Write(); err != nil {
		return Action{End: err}
	}
	return Action{Begin: &b}
}

// Began is called once this node has started taking part in raft.
func (m *Members) Began(b *Beginning) {
	// A node that the roster already listed compares logs like any starting node. Its directory may
	// be a copy from just before it first used the raft id.
	m.Comparison = Comparison{m: m, over: !m.joining.listed}
	m.joining = joining{}
	m.deps.Log.Info("joined the cluster", "node", m.cfg.Server, "raft_id", b.ID, "voters", b.Voters)
}

// Rejoin records in member.json that this node must abandon its log and rejoin as a new member at
// the next start. It returns the action that stops this node's ensemble.
func (m *Members) Rejoin(cause error) Action {
	if m.deps.Request == nil {
		return Action{End: cause}
	}
	m.disk.Rejoin = cause.Error()
	return Action{End: errors.Join(ErrRejoin, cause, m.disk.Write())}
}
