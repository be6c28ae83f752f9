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
//     was rolled back. That voter finds out when it returns.
//
// The comparison only withholds votes, so no response can make a node discard anything.

// DefaultVoterWait is the default of Config.VoterWait. It leaves two voters of three enough time to
// serve clients within 30 s.
const DefaultVoterWait = 21 * time.Second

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

// comparison is the state of a starting node's comparison of logs.
type comparison struct {
	began, over bool
	since       time.Duration // when the first requests were sent
	next, pause time.Duration // when to repeat the requests, and the backoff
	until       time.Duration // when to stop waiting; 0 until a majority has been reachable
	expired     bool
	forks       bool // an election may now lose entries, and the caller has not been told yet

	pending  map[uint64]bool // servers with an outstanding request
	tried    map[uint64]bool // servers to which a request has ended, even with an error
	answered map[uint64]bool // servers whose log is known, or that have none to compare
	complete bool            // see LogState.Complete
	best     logEnd          // the most up-to-date log of a voter
	promised uint64          // the highest committed index that this node has acknowledged
}

// Mute reports whether this node must not campaign yet, because its log may lack entries that it
// has acknowledged. The first call starts the comparison with the other servers' logs.
func (m *Members) Mute() bool {
	c := &m.comparison
	if c.over || m.deps.Ask == nil || m.Limbo() || m.raft.Alone() {
		return false
	}
	m.askForLogs()
	c.over = m.MayVoteFor(m.raft.LastTerm, m.raft.Log.Last())
	if c.over && m.raft.Log.Last() < c.promised {
		c.forks = true // the only voter continues without entries that it has lost
	}
	return !c.over
}

// MayVoteFor reports whether this node may vote for a candidate with the given last entry.
func (m *Members) MayVoteFor(term, index uint64) bool {
	c := &m.comparison
	switch {
	case c.over || m.deps.Ask == nil || m.raft.Alone():
		return true
	case index < c.promised && !m.raft.VotesAlone():
		return false // no timeout applies, because the entries would certainly be lost
	case c.expired:
		return true
	}
	return m.compared() && !(logEnd{term, index}).before(c.best)
}

// CaughtUp is called once this node has applied everything that a leader has committed.
func (m *Members) CaughtUp() { m.comparison.over, m.comparison.forks = true, false }

// Forks reports, once, that this node has stopped waiting for a log that may be more complete than
// the next leader's.
func (m *Members) Forks() bool {
	forks := m.comparison.forks
	m.comparison.forks = false
	return forks && m.raft.Lead == 0 && m.raft.Votes()
}

// compared reports whether one of the known logs has every committed entry, provided that all other
// nodes are intact. Such an entry is on a majority of the voters, which may include this node.
func (m *Members) compared() bool {
	c := &m.comparison
	if !c.began || (m.raft.Now-c.since < PromiseWait && len(c.tried) < len(m.others())) {
		return false // any server may know of a promise
	}
	enough := func(voters []uint64) bool {
		return len(m.unanswered(voters)) < max(quorum.Majority(len(voters))-1, 1)
	}
	return c.complete || (enough(m.raft.Conf.Voters) && enough(m.raft.Conf.VotersOutgoing))
}

// unanswered returns the servers of the other voters whose logs are not known.
func (m *Members) unanswered(voters []uint64) []uint64 {
	return slices.DeleteFunc(each(voters), func(server uint64) bool { return server == m.cfg.Server || m.comparison.answered[server] })
}

func (c *comparison) begin(now time.Duration) {
	if !c.began {
		c.began, c.since, c.pause = true, now, askInterval
		c.pending, c.tried, c.answered = map[uint64]bool{}, map[uint64]bool{}, map[uint64]bool{}
	}
}

// askForLogs repeats the requests that are due, and ends the wait when its time has come.
func (m *Members) askForLogs() {
	c, now := &m.comparison, m.raft.Now
	c.begin(now)
	if c.until == 0 && m.majorityReachable() {
		// Counting from the start would not do: if the network comes up late, all nodes would have
		// stopped waiting, and the first two to connect would elect a leader.
		c.until = now + cmp.Or(m.cfg.VoterWait, DefaultVoterWait)
	}
	if c.until != 0 && now >= c.until && !c.expired {
		c.expired, c.forks = true, true
		m.deps.Log.Warn("stopped waiting for the other voters; if a node has lost its latest writes, they may be lost for good",
			"not_responding", m.unanswered(m.raft.Conf.Voters))
	}
	if now < c.next {
		return
	}
	c.next, c.pause = now+c.pause, min(2*c.pause, askIntervalMax)
	for _, server := range m.others() {
		if !c.pending[server] && !c.answered[server] {
			c.pending[server] = true
			m.deps.Ask(server, ForPromises, m.LogQuestion(server))
		}
	}
}

// majorityReachable reports whether a majority of the voters has been in contact since the start.
func (m *Members) majorityReachable() bool {
	voters := m.raft.Conf.Voters
	silent := slices.DeleteFunc(m.unanswered(voters), func(server uint64) bool { _, heard := m.heard[server]; return heard })
	return len(voters)-len(silent) >= quorum.Majority(len(voters))
}

// LogQuestion returns an encoded request that describes this node's log, and asks for the server's.
func (m *Members) LogQuestion(server uint64) []byte {
	q := m.question(false)
	q.Log = m.logState(server)
	return encode(q)
}

func (m *Members) logState(recipient uint64) *LogState {
	if m.Limbo() {
		return nil
	}
	return &LogState{
		Raft: m.raft.ID, Votes: m.raft.Votes(), Term: m.raft.LastTerm, Index: m.raft.Log.Last(),
		Complete: m.promises.indispensable, Promised: m.promises.of(recipient),
	}
}

// exchangeLogs handles the LogState in a request, and returns the one for the response.
func (m *Members) exchangeLogs(q *Question) *LogState {
	own := m.logState(q.Server)
	if own == nil || m.relation(q) == relationForeign {
		return nil
	}
	if m.raft.Lead != 0 {
		m.promises.indispensable = false // the requester may soon form a quorum without this node
	}
	if q.Ensemble == m.disk.Ensemble && slices.Contains(m.others(), q.Server) {
		m.compare(q.Server, q.Log)
	}
	return own
}

// logAnswered handles the response to a LogQuestion.
func (m *Members) logAnswered(server uint64, b []byte, err error) {
	c := &m.comparison
	c.begin(m.raft.Now)
	delete(c.pending, server)
	c.tried[server] = true
	var a Answer
	if err != nil || json.Unmarshal(b, &a) != nil {
		return
	}
	if !m.trusts(&a) && a.Ensemble != m.disk.Ensemble {
		a = Answer{}
	}
	if a.Log == nil && a.Raft == m.raft.ID {
		m.checkPromise(server, a.Promised, true) // an older release
	}
	m.compare(server, a.Log)
}

// compare takes another server's log into account. The log is nil if the server has none that
// belongs to this ensemble, or runs a release that does not describe it.
func (m *Members) compare(server uint64, log *LogState) {
	c := &m.comparison
	c.begin(m.raft.Now)
	first := !c.answered[server]
	c.tried[server], c.answered[server] = true, true
	if log == nil {
		return
	}
	// A server whose log ends in an earlier term may be left over from a history that was lost.
	m.checkPromise(server, log.Promised[m.raft.ID], log.Term >= m.raft.LastTerm)
	if !first || (!log.Votes && !slices.Contains(m.raft.Conf.Voters, log.Raft)) {
		return
	}
	c.complete = c.complete || log.Complete
	if end := (logEnd{log.Term, log.Index}); c.best.before(end) {
		c.best = end
	}
	if c.until != 0 {
		c.until = max(c.until, m.raft.Now+electionWait)
	}
}

// checkPromise reports this node as rolled back if its log ends before an index that it has
// acknowledged. If the promise is binding, the node never votes for a log without that index.
//
// The current end of the log counts, because the promise may cover entries that this node has
// acknowledged since it started.
func (m *Members) checkPromise(server, promised uint64, binding bool) {
	last := m.raft.Log.Last()
	if promised <= last {
		return
	}
	if binding {
		m.comparison.promised = max(m.comparison.promised, promised)
	}
	m.deps.Log.Error("this node's raft log has lost entries that it had acknowledged; its disk has returned to an older state",
		"last", last, "acknowledged", promised, "says", server, "dir", m.cfg.Dir)
	m.Report(quorum.IncidentRolledBack, last+1, promised, "")
}

// comparing explains why this node keeps out of elections, or returns "" if it does not.
func (m *Members) comparing() string {
	c := &m.comparison
	switch {
	case !c.began || c.over || m.raft.Lead != 0 || c.until == 0:
		return ""
	case c.expired:
		return fmt.Sprintf("this server's log has lost entries up to %d that it had acknowledged, and no reachable voter has them; "+
			"bring the other servers back online, or see `cairn cluster recover --help`", c.promised)
	case m.compared():
		return ""
	}
	return fmt.Sprintf("this server has restarted, and waits up to %v more to compare its log with servers %v before it votes",
		(c.until - m.raft.Now).Round(time.Second), m.unanswered(m.raft.Conf.Voters))
}
