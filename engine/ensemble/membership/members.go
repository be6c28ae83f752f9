package membership

import (
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
)

// Config says who this node is and how the ensemble began.
type Config struct {
	// Server is this node's number. Dir is the ensemble's directory, for people.
	Server uint64
	Dir    string
	// Voters and Learners are the raft ids that a fresh ensemble begins with, Servers its
	// configuration.
	Voters, Learners []uint64
	Servers          quorum.Config
	// Admit takes servers in that ask, and decides who votes (quorum.Roles). AwayMax is how long a
	// voter may be away before another one votes for it.
	Admit   bool
	AwayMax time.Duration
	// VotersMin is how many servers must vote after a reconfig.
	VotersMin int
	// Rules is the newest version of the tree's rules that this node can run, and Build its name
	// for people.
	Rules uint32
	Build string
	// Heartbeat is raft's tick, and Beat how often members repeat what they are.
	Heartbeat, Beat time.Duration
	// Unnamed leaves the ensemble without an id, as builds did that knew none; tests set it.
	Unnamed bool
	// Salvaging: the log is corrupt. The node takes no part in raft, and its owner asks the others.
	Salvaging bool
}

// Deps are what Members are given. None of the functions may block.
type Deps struct {
	Log    *slog.Logger
	Random io.Reader
	// Ask puts a question to another server. The answer comes by Members.Answered, with the same
	// purpose. Nil: nobody is asked, and a node with an empty directory begins as its configuration
	// says.
	Ask func(server uint64, purpose Purpose, question []byte)
	// Named is told the id of the ensemble that this node's disk belongs to, whenever that is known
	// or changes.
	Named func(ensemble string)
	// Peers is told where the servers are, and whether somebody has changed that since the
	// founding.
	Peers func(c quorum.Config, changed bool)
	// Rack says where a server stands, as far as it has said so, and Paused that a person wants
	// nobody to vote who does not, and nobody to stop. Nil: there is one rack, and nobody pauses.
	Rack   func(server int64) (name string, known bool)
	Paused func() bool
}

// Action is what the owner is to do for the members. The zero value is nothing; at most one field
// is set but for Act.
type Action struct {
	End     error        // this node's ensemble, for that reason
	Begin   *Beginning   // to take part in raft; then Began is to be called
	Propose *znode.Entry // which changes who belongs; Proposed is to be called when it has an outcome, or none
	Change  quorum.Step  // raft's membership; Unchanged is to be called where raft does not take it
	Resign  bool         // the leadership: this node is to go
	Claim   bool         // tell the leader which disk acknowledges under this node's raft id

	Act string // beside Propose: what the leader does of its own accord, and why, for people
}

// Members are who belongs to the ensemble, as this node knows it.
//
// What the tree says is text there: the configuration, which clients change by reconfig, and the
// roster of raft ids and disks. The leader lets raft's membership follow, one safe step at a time
// (quorum.Next). A leader that dies in between leaves the rest to the next one.
type Members struct {
	cfg  Config
	deps Deps
	raft *Raft

	disk Disk
	// What the tree says.
	identity quorum.Identity
	servers  quorum.Config
	roster   quorum.Roster

	recalled   quorum.Config // from the disk's copy, while corruption has left the node without a tree
	peersStale bool          // that copy may differ from the tree

	joining   joining
	promises  promises
	changes   changes
	strangers map[uint64]stranger      // servers that have asked and do not belong
	heard     map[uint64]time.Duration // when each server was heard last
	builds    map[uint64]Build         // what members have told this leader of themselves in its term

	nextLearn time.Duration // when the leader looks at the others again
	watch     watch
}

// changes are what the leader has under way.
type changes struct {
	proposing bool          // a roster, a configuration or an id
	changing  bool          // a change of raft's membership is proposed and not applied
	since     time.Duration // when it was
	next      time.Duration // when the leader compares again
	parts     time.Duration // when this node, which leads and is to go, hands over; 0: it is not to go
	claimed   time.Duration
	refused   map[uint64]string // why servers that asked were not taken in, as it was said
}

const (
	// LeaveGrace is how long a server that left listens on, so that its clients are served while
	// they go.
	LeaveGrace = 30 * time.Second
	// changeMax is how long a change of raft's membership may be without a word before the leader
	// looks at it anew.
	changeMax = 5 * time.Second
	// partBeats is for how many heartbeats a leader that is to go stays after that was decided: the
	// others hear of the decision, and answer their clients, before they hear that there is another
	// leader.
	partBeats = 3
	// resignPause is how long the leader waits before it tries to hand over again.
	resignPause = time.Second
)

// New makes the members of what this node's disk knows. Read has them know what the tree says.
func New(cfg Config, deps Deps, raft *Raft, disk Disk) *Members {
	m := &Members{cfg: cfg, deps: deps, raft: raft, disk: disk, heard: map[uint64]time.Duration{}}
	m.named(disk.Ensemble)
	if cfg.Salvaging || disk.Corrupt {
		m.recallPeers()
	}
	return m
}

// Read takes what the tree says. It is called where the tree may say something new.
func (m *Members) Read(t *znode.Tree) error {
	if err := m.readIdentity(t); err != nil {
		return err
	}
	roster, servers, known, err := In(t)
	if err != nil || !known {
		return err
	}
	m.roster, m.servers, m.peersStale = roster, servers, true
	m.changes.next = 0
	if m.disk.Corrupt && servers.Version < m.recalled.Version {
		return nil // the tree is still catching up, and may not know the leader yet
	}
	m.tellPeers(roster.WithLeavers(servers), roster.Changed)
	return nil
}

// In is what a tree says; known is false before the founding was written down.
func In(t *znode.Tree) (roster quorum.Roster, servers quorum.Config, known bool, err error) {
	data, _, code := t.Get(quorum.PathRoster, znode.Box())
	if code == jute.NoNode {
		return roster, servers, false, nil
	}
	if roster, err = quorum.ParseRoster(data); err != nil {
		return roster, servers, true, err
	}
	text, _, _ := t.Get(znode.PathConfig, znode.Box())
	if servers, err = quorum.ParseConfig(string(text)); err != nil {
		err = fmt.Errorf("%s: %w", znode.PathConfig, err)
	}
	return roster, servers, true, err
}

func (m *Members) tellPeers(c quorum.Config, changed bool) {
	if m.deps.Peers != nil {
		m.deps.Peers(c, changed)
	}
}

// Servers is the configuration that the tree holds, Roster the raft ids and disks, and Ensemble the
// id of the ensemble that this node's disk belongs to.
func (m *Members) Servers() quorum.Config { return m.servers }

// Roster: see Servers.
func (m *Members) Roster() quorum.Roster { return m.roster }

// Ensemble: see Servers.
func (m *Members) Ensemble() string { return m.disk.Ensemble }

// Hear notes that a server lives.
func (m *Members) Hear(server uint64) { m.heard[server] = m.raft.Now }

// Silence is how long ago a server was heard: since the clock began if it never was.
func (m *Members) Silence(server uint64) time.Duration { return m.raft.Now - m.heard[server] }

// hearMax is how long ago a server may have been heard that counts as alive.
const hearMax = 2 * time.Second

// Hears tells whether a server was heard lately.
func (m *Members) Hears(server uint64) bool {
	at, ok := m.heard[server]
	return ok && m.raft.Now-at < hearMax
}

// Tend does the leader's next step. stamp is its time as entries bear it; reconfiguring says that a
// client's reconfig has no outcome yet.
func (m *Members) Tend(stamp int64, reconfiguring bool) Action {
	c := &m.changes
	if !m.raft.Ready || len(m.cfg.Servers.Servers) == 0 || c.proposing || m.raft.Now < c.next {
		return Action{}
	}
	c.next = m.raft.Now + TendInterval
	m.lookOut()
	if len(m.roster.Members) == 0 {
		return m.found()
	}
	if ops := m.nameOps(); len(ops) > 0 {
		m.deps.Log.Info("the ensemble gets an id")
		return m.propose(ops, nil)
	}
	if next, ok := m.servers.WithoutStatic(m.cfg.Servers); ok && !m.roster.Changed {
		m.deps.Log.Info("configuration changes", "reason", "one server's clientPort is nothing for all clients")
		return m.propose(RosterOps(m.roster), []byte(next.Lines()))
	}
	if next, ok := m.roster.Forget(stamp - LeaveGrace.Milliseconds()); ok {
		return m.proposeRoster(next, "servers that left are let go")
	}
	if c.changing && m.raft.Now-c.since < changeMax || len(m.raft.Conf.VotersOutgoing) > 0 {
		return Action{}
	}
	if m.cfg.Admit && !reconfiguring && m.Settled() {
		if a := m.takeIn(stamp); a.Propose != nil {
			return a
		}
		if a := m.assign(stamp); a.Propose != nil {
			return a
		}
	}
	return m.follow()
}

// follow lets raft's membership follow the roster by one step. The leader goes last, and hands over
// first: what is in flight is not lost to an election.
func (m *Members) follow() Action {
	c := &m.changes
	step := quorum.Next(m.servers, m.roster, m.raft.membership(), m.peers())
	self := func(id uint64) bool { return id == m.raft.ID }
	parts := slices.ContainsFunc(step.Demote, self) || slices.ContainsFunc(step.Remove, self)
	step.Demote, step.Remove = slices.DeleteFunc(step.Demote, self), slices.DeleteFunc(step.Remove, self)
	switch {
	case !parts:
		c.parts = 0
	case c.parts == 0:
		c.parts = m.raft.Now + partBeats*m.cfg.Heartbeat
		c.next = min(c.next, c.parts)
	case step.Empty() && m.raft.Now >= c.parts:
		c.parts, c.next = 0, m.raft.Now+resignPause
		return Action{Resign: true}
	}
	if step.Empty() {
		return Action{}
	}
	c.changing, c.since = true, m.raft.Now
	m.deps.Log.Info("membership changes", "promote", step.Promote, "demote", step.Demote, "learners", step.Learners, "remove", step.Remove)
	return Action{Change: step}
}

// found writes down what the ensemble began with.
func (m *Members) found() Action {
	disks := map[uint64]string{m.cfg.Server: m.disk.Name}
	for server, disk := range m.disk.Heard {
		disks[server] = disk
	}
	roster := quorum.Found(m.raft.Conf.Voters, m.raft.Conf.Learners, disks)
	return m.propose(append(RosterOps(roster), m.nameOps()...), []byte(m.cfg.Servers.Lines()))
}

// proposeRoster proposes another roster for the same configuration.
func (m *Members) proposeRoster(r quorum.Roster, why string) Action {
	m.deps.Log.Info("roster changes", "reason", why)
	return m.propose(RosterOps(r), nil)
}

// propose proposes what ops write, and a configuration unless that is nil.
func (m *Members) propose(ops []jute.Op, lines []byte) Action {
	m.changes.proposing = true
	return Action{Propose: &znode.Entry{Kind: znode.KindReconfig, Data: lines, Ops: ops}}
}

// RosterOps write the roster into the tree.
func RosterOps(r quorum.Roster) []jute.Op {
	return []jute.Op{
		{Type: znode.OpEnsure, Path: quorum.PathRoster},
		{Type: jute.OpSetData, Path: quorum.PathRoster, Data: r.Marshal(), Version: -1},
	}
}

// Proposed says that what the leader had proposed has an outcome, or will have none.
func (m *Members) Proposed() { m.changes.proposing = false }

// Changed says that a change of raft's membership was applied.
func (m *Members) Changed() { m.changes.changing, m.changes.next = false, 0 }

// Unchanged says that raft did not take a change: the next look finds the same.
func (m *Members) Unchanged() { m.changes.changing = false }

// Deposed says that this node leads no more.
func (m *Members) Deposed() { m.changes.changing, m.changes.proposing = false, false }

// ChangeRole says that the role of this node or the leader has changed.
func (m *Members) ChangeRole() { m.builds, m.nextLearn = nil, 0 }

// Goes tells whether a voter is to vote no more.
func (m *Members) Goes(id uint64) bool {
	return len(m.roster.Members) > 0 && !slices.Contains(m.roster.Voters(m.servers), id)
}

// Settled tells whether raft's voters are those of the configuration, or fewer.
func (m *Members) Settled() bool {
	return quorum.Settled(m.servers, m.roster, m.raft.Conf.Voters, m.raft.Conf.VotersOutgoing)
}

// StandForDisk tells the leader which disk acknowledges under this node's raft id, until the roster
// knows. Where the roster names another disk, this one is a copy, and its part ends.
func (m *Members) StandForDisk() Action {
	own, ok := m.roster.Member(m.cfg.Server)
	if m.deps.Ask == nil || m.Limbo() || !ok || own.Raft != m.raft.ID || own.Disk == m.disk.Name {
		return Action{}
	}
	if own.Disk != "" {
		return m.Rejoin(fmt.Errorf("%w: %s is a copy of another disk's", ErrRemoved, m.cfg.Dir))
	}
	if m.raft.Now < m.changes.claimed {
		return Action{}
	}
	m.changes.claimed = m.raft.Now + time.Second
	if m.raft.Ready {
		return m.Claimed(m.raft.ID, m.disk.Name)
	}
	return Action{Claim: m.raft.Follows()}
}

// Claimed takes the name of the disk that acknowledges under a raft id.
func (m *Members) Claimed(id uint64, disk string) Action {
	next, ok := m.roster.Claim(id, disk)
	if !ok || !m.raft.Ready || m.changes.proposing {
		return Action{}
	}
	return m.proposeRoster(next, fmt.Sprintf("server %d named its disk", quorum.ServerOf(id)))
}

// Disk is the name of this node's disk.
func (m *Members) Disk() string { return m.disk.Name }
