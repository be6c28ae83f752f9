package membership

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"cairn/engine/ensemble/quorum"
)

// Raft assumes that a member never forgets what it has acknowledged. A node that starts cannot know
// that: its disk may have returned to an older state, even to one from a clean stop. Together with a
// voter that merely lagged, it could elect a leader that lacks committed entries. So a starting node
// compares logs first:
//
//  1. It exchanges a LogState with the other servers, and takes no part in elections until enough
//     voters have responded that one of them has every committed entry (compared).
//  2. It then votes only for a candidate whose log is as up to date as the best of those logs, and
//     campaigns only if its own log is.
//  3. The comparison ends once its own log is that up to date, or it has caught up with a leader.
//  4. If a voter stays absent, or the best log wins no election, the node continues after
//     Config.VoterWait. Entries that only the absent voter has are then lost if this node or another
//     was rolled back. That voter finds out when it returns. The wait is short if a running voter has
//     seen the others' processes end: the site has power then, and that voter has received all that
//     was sent to it.
//
// The comparison only withholds votes, so no response can make a node discard anything.

// DefaultVoterWait is the default of Config.VoterWait. Two voters of three must serve within 30 s.
// After this wait, the brokers need about 4 s, and clients' retries up to 8 s.
const DefaultVoterWait = 18 * time.Second

// attendedWait replaces Config.VoterWait after a response with LogState.Attended. It is also the longest
// time for which a leader stays without a quorum.
const attendedWait = 3 * time.Second

// electionWait is the time that is left for an election after the last response.
const electionWait = 2 * time.Second

// LogState describes a member's log to another member.
type LogState struct {
	Raft  uint64 `json:"raft"`
	Votes bool   `json:"votes,omitempty"`
	// Term and Index identify the last entry.
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// Complete means that the sender has been running since a time when no quorum was possible
	// without it, so that its log has every committed entry.
	Complete bool `json:"complete,omitempty"`
	// Attended means that the sender has lost its quorum because connections closed, and not because
	// they fell silent.
	Attended bool `json:"attended,omitempty"`
	// Abstains means that waiting will not make the sender campaign: it is fenced, or its log has lost
	// entries.
	Abstains bool `json:"abstains,omitempty"`
	// Promised has the highest committed index that each of the recipient's raft ids has
	// acknowledged, as far as the sender knows.
	Promised map[uint64]uint64 `json:"promised,omitempty"`
}

// logEnd identifies the last entry of a log.
type logEnd struct{ term, index uint64 }

// before reports whether a log is less up to date than another, by raft's rule.
func (e logEnd) before(other logEnd) bool {
	return cmp.Or(cmp.Compare(e.term, other.term), cmp.Compare(e.index, other.index)) < 0
}

// Comparison is a starting node's comparison of logs. It also responds to those of other nodes.
type Comparison struct {
	m *Members

	// ReachedAt is when a majority was first reachable and the wait of step 4 began, or 0.
	ReachedAt time.Duration

	began, over bool
	since       time.Duration // when the first requests were sent
	next, pause time.Duration // when to repeat the requests, and the backoff
	until       time.Duration // when to stop waiting; 0 until a majority has been reachable
	expired     bool
	attendedAt  time.Duration // when a voter responded with LogState.Attended, or 0
	closedAt    time.Duration // when a working connection that the quorum used last closed, or 0
	forks       bool          // an election may now lose entries, and the caller has not been told yet

	pending  map[uint64]bool  // servers with an outstanding request
	tried    map[uint64]bool  // servers to which a request has ended, even with an error
	known    map[uint64]bool  // servers whose log is known, or that have none to compare
	complete bool             // see LogState.Complete
	bounds   map[uint64]bound // by server

	contactAt map[uint64]time.Duration // when each server last sent a request or a response
}

// bound is what one server's response requires of a candidate's log.
type bound struct {
	end      logEnd // the end of the server's log, if it votes
	promised uint64 // the highest committed index that this node has acknowledged
	diverged bool   // the server's log contradicts this node's, so it requires nothing
}

// required returns the highest of the bounds.
func (c *Comparison) required() (all bound) {
	for _, b := range c.bounds {
		if b.diverged {
			continue
		}
		if all.end.before(b.end) {
			all.end = b.end
		}
		all.promised = max(all.promised, b.promised)
	}
	return all
}

// Disregard is called when a server's log contradicts this node's committed entries. This node cannot
// follow that server, so it must be free to elect another.
func (c *Comparison) Disregard(server uint64) {
	c.begin(c.m.raft.Now)
	c.bounds[server] = bound{diverged: true}
}

// Mute reports whether this node must not campaign yet, because its log may lack entries that it
// has acknowledged. The first call starts the comparison with the other servers' logs.
func (m *Members) Mute() bool {
	c := &m.Comparison
	if m.Fenced() {
		return true
	}
	if c.over || m.deps.Request == nil || m.Limbo() || m.raft.Alone() {
		return false
	}
	c.requestLogs()
	c.over = c.MayVoteFor(m.raft.LastTerm, m.raft.Log.Last())
	if c.over && m.raft.Log.Last() < c.required().promised {
		c.forks = true // the only voter continues without entries that it has lost
	}
	return !c.over
}

// MayVoteFor reports whether this node may vote for a candidate with the given last entry.
func (c *Comparison) MayVoteFor(term, index uint64) bool {
	required := c.required()
	switch {
	case c.over || c.m.deps.Request == nil || c.m.raft.Alone():
		return true
	case index < required.promised && !c.m.raft.VotesAlone():
		return false // no timeout applies, because the entries would certainly be lost
	case c.expired:
		return true
	}
	return c.compared() && !(logEnd{term, index}).before(required.end)
}

// CaughtUp is called once this node has applied everything that a leader has committed.
func (c *Comparison) CaughtUp() { c.over, c.forks = true, false }

// connectionClosed is called when the connection from a server has closed.
func (c *Comparison) connectionClosed(server uint64) {
	if r := c.m.raft; c.over && c.m.IsAlive(server) && (r.Leads() || r.Leader() == server) {
		c.closedAt = max(r.Now, 1)
	}
}

// Forks reports, once, that this node has stopped waiting for a log that may be more complete than
// the next leader's.
func (c *Comparison) Forks() bool {
	forks := c.forks
	c.forks = false
	return forks && c.m.raft.Lead == 0 && c.m.raft.Votes()
}

// compared reports whether one of the known logs has every committed entry, provided that all other
// nodes are intact. Such an entry is on a majority of the voters, which may include this node.
func (c *Comparison) compared() bool {
	if !c.began || (c.m.raft.Now-c.since < PromiseWait && len(c.tried) < len(c.m.others())) {
		return false // any server may know of a promise
	}
	enough := func(voters []uint64) bool {
		return len(c.unknownServers(voters)) < max(quorum.Majority(len(voters))-1, 1)
	}
	return c.complete || (enough(c.m.raft.Conf.Voters) && enough(c.m.raft.Conf.VotersOutgoing))
}

// unknownServers returns the servers of the other voters whose logs are not known.
func (c *Comparison) unknownServers(voters []uint64) []uint64 {
	return slices.DeleteFunc(each(voters), func(server uint64) bool { return server == c.m.cfg.Server || c.known[server] })
}

func (c *Comparison) begin(now time.Duration) {
	if !c.began {
		c.began, c.since, c.pause = true, now, pollInterval
		c.pending, c.tried, c.known = map[uint64]bool{}, map[uint64]bool{}, map[uint64]bool{}
		c.bounds = map[uint64]bound{}
	}
}

// requestLogs repeats the requests that are due, and ends the wait when its time has come.
func (c *Comparison) requestLogs() {
	now := c.m.raft.Now
	c.begin(now)
	if c.until == 0 && c.majorityReachable() {
		// Counting from the start would not do: if the network comes up late, all nodes would have
		// stopped waiting, and the first two to connect would elect a leader.
		c.ReachedAt, c.until = now, now+cmp.Or(c.m.cfg.VoterWait, DefaultVoterWait)
	}
	if c.until != 0 && c.attendedAt != 0 {
		c.until = min(c.until, c.attendedAt+attendedWait)
	}
	if c.until != 0 && now >= c.until && !c.expired {
		c.expired, c.forks = true, true
		c.m.deps.Log.Warn("stopped waiting for the other voters; if a node has lost its latest writes, they may be lost for good",
			"not_responding", c.unknownServers(c.m.raft.Conf.Voters))
	}
	if now < c.next {
		return
	}
	c.next, c.pause = now+c.pause, min(2*c.pause, pollIntervalMax)
	for _, server := range c.m.others() {
		switch {
		case c.pending[server]:
		case !c.known[server]:
			c.pending[server] = true
			c.m.deps.Request(server, ForPromises, c.LogRequest(server))
		case c.m.raft.Lead == 0: // for InContact
			c.pending[server] = true
			c.m.deps.Request(server, ForPromises, c.m.EncodedRequest(false))
		}
	}
}

// InContact reports whether a server is reachable while there is no leader. Nodes that wait for an
// absent voter send no raft messages, so Members.IsAlive would take them for unreachable too.
func (c *Comparison) InContact(server uint64) bool {
	at, ok := c.contactAt[server]
	return ok && c.m.raft.Lead == 0 && c.m.raft.Now-at < contactTimeout
}

// contact records a request or a response from a server.
func (c *Comparison) contact(server uint64) {
	if !slices.Contains(c.m.others(), server) {
		return
	}
	if c.contactAt == nil {
		c.contactAt = map[uint64]time.Duration{}
	}
	c.contactAt[server] = c.m.raft.Now
}

// majorityReachable reports whether a majority of the voters has been in contact since the start.
func (c *Comparison) majorityReachable() bool {
	voters := c.m.raft.Conf.Voters
	silent := slices.DeleteFunc(c.unknownServers(voters), func(server uint64) bool { _, contacted := c.m.lastContact[server]; return contacted })
	return len(voters)-len(silent) >= quorum.Majority(len(voters))
}

// LogRequest returns an encoded request that describes this node's log, and asks for the server's.
func (c *Comparison) LogRequest(server uint64) []byte {
	q := c.m.newRequest(false)
	q.Log = c.logState(server)
	return encode(q)
}

func (c *Comparison) logState(recipient uint64) *LogState {
	if c.m.Limbo() {
		return nil
	}
	return &LogState{
		Raft: c.m.raft.ID, Votes: c.m.raft.Votes(), Term: c.m.raft.LastTerm, Index: c.m.raft.Log.Last(),
		Complete: c.m.promises.indispensable, Promised: c.m.promises.of(recipient), Abstains: c.m.Fenced() || (c.expired && !c.over),
		Attended: c.closedAt != 0 && c.m.raft.Leaderless != 0 && c.m.raft.Leaderless-c.closedAt < attendedWait,
	}
}

// exchangeLogs handles the LogState in a request, and returns the one for the response.
func (c *Comparison) exchangeLogs(q *Request) *LogState {
	own := c.logState(q.Server)
	if own == nil || c.m.relation(q) == relationForeign {
		return nil
	}
	if c.m.raft.Lead != 0 {
		c.m.promises.indispensable = false // the requester may soon form a quorum without this node
	}
	if q.Ensemble == c.m.disk.Ensemble && slices.Contains(c.m.others(), q.Server) {
		c.compare(q.Server, q.Log)
	}
	return own
}

// onLogResponse handles the response to a LogRequest.
func (c *Comparison) onLogResponse(server uint64, b []byte, err error) {
	c.begin(c.m.raft.Now)
	delete(c.pending, server)
	c.tried[server] = true
	var a Response
	if err != nil || json.Unmarshal(b, &a) != nil {
		return
	}
	if !c.m.trusts(&a) && a.Ensemble != c.m.disk.Ensemble {
		a = Response{}
	} else {
		c.contact(server)
	}
	if a.Log == nil && c.known[server] {
		return
	}
	if a.Log == nil && a.Raft == c.m.raft.ID {
		c.checkPromise(server, a.Promised, true) // an older release
	}
	c.compare(server, a.Log)
}

// compare takes another server's log into account. The log is nil if the server has none that
// belongs to this ensemble, or runs a release that does not describe it.
func (c *Comparison) compare(server uint64, log *LogState) {
	c.begin(c.m.raft.Now)
	first := !c.known[server]
	c.tried[server], c.known[server] = true, true
	if log == nil {
		return
	}
	// A server whose log ends in an earlier term may be left over from a history that was lost.
	c.checkPromise(server, log.Promised[c.m.raft.ID], log.Term >= c.m.raft.LastTerm)
	if !first || (!log.Votes && !slices.Contains(c.m.raft.Conf.Voters, log.Raft)) {
		return
	}
	c.complete = c.complete || log.Complete
	if log.Attended {
		c.attendedAt = max(c.m.raft.Now, 1)
	}
	b := c.bounds[server]
	b.end = logEnd{log.Term, log.Index}
	c.bounds[server] = b
	if c.until != 0 {
		c.until = max(c.until, c.m.raft.Now+electionWait)
	}
}

// checkPromise reports this node as rolled back if its log ends before an index that it has
// acknowledged. If the promise is binding, the node never votes for a log without that index.
//
// The current end of the log counts, because the promise may cover entries that this node has
// acknowledged since it started.
func (c *Comparison) checkPromise(server, promised uint64, binding bool) {
	last := c.m.raft.Log.Last()
	if promised <= last {
		return
	}
	if b := c.bounds[server]; binding {
		b.promised = max(b.promised, promised)
		c.bounds[server] = b
	}
	c.m.deps.Log.Error("this node's raft log has lost entries that it had acknowledged; its disk has returned to an older state",
		"last", last, "acknowledged", promised, "says", server, "dir", c.m.cfg.Dir)
	c.m.Incidents.Report(quorum.IncidentRolledBack, last+1, promised, "")
}

// comparing explains why this node keeps out of elections, or returns "" if it does not.
func (c *Comparison) comparing() string {
	switch {
	case !c.began || c.over || c.m.raft.Lead != 0 || c.until == 0:
		return ""
	case c.expired:
		return fmt.Sprintf("this node's log has lost entries up to %d that it had acknowledged, and no reachable voter has them; "+
			"bring the other nodes back online, or see `cairn cluster recover --help`", c.required().promised)
	case c.compared():
		return ""
	}
	return fmt.Sprintf("this node has restarted, and waits up to %v more to compare its log with nodes %v before it votes",
		(c.until - c.m.raft.Now).Round(time.Second), c.unknownServers(c.m.raft.Conf.Voters))
}

// LeadsInTerm reports whether the response to a LogRequest comes from this ensemble's leader in the
// given term. Such a leader has committed an entry in that term, so a majority has its log.
func (c *Comparison) LeadsInTerm(response []byte, term uint64) bool {
	var a Response
	return json.Unmarshal(response, &a) == nil && c.m.LeadsOwnEnsemble(&a) && (a.Log == nil || a.Log.Term == term)
}
