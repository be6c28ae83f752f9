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

// Config identifies this node and gives the ensemble's initial membership.
type Config struct {
	// Server is this node's server id. Dir is the ensemble's directory, used only in messages.
	Server uint64
	Dir    string
	// Voters and Learners are the raft ids of a new ensemble, and Servers is its initial
	// configuration.
	Voters, Learners []uint64
	Servers          quorum.Config
	// Admit enables automatic membership: the leader adds authenticated servers that ask to join, and
	// chooses the voters (quorum.Roles). AwayMax is how long a voter may be unreachable before it is
	// replaced.
	Admit   bool
	AwayMax time.Duration
	// VotersMin is the minimum number of voters after a reconfig.
	VotersMin int
	// Rules is the highest version of the tree's apply semantics (the rules version) that this node
	// supports. Build is the node's cairn version, used in messages.
	Rules uint32
	Build string
	// Heartbeat is the length of a raft tick. Beat is the interval at which members report their
	// cairn version to the leader.
	Heartbeat, Beat time.Duration
	// VoterWait is how long a starting node waits for absent voters before it votes without having
	// compared its log with theirs. 0 selects DefaultVoterWait.
	VoterWait time.Duration
	// Origin becomes part of the quorum.Identity if this node bootstraps the ensemble.
	Origin quorum.Origin
	// Unnamed leaves the ensemble without an id. Only tests set it.
	Unnamed bool
	// Salvaging means that the log is corrupt. The node takes no part in raft, and the caller polls
	// the other servers for a repair.
	Salvaging bool
	// NoBroker means that this node cannot run the Kafka controller (see yield.go).
	NoBroker bool
}

// Deps holds the dependencies of Members. None of the functions may block.
type Deps struct {
	Log    *slog.Logger
	Random io.Reader
	// Request sends a request to another server. The caller passes the response to
	// Members.HandleResponse with the same purpose. If Request is nil, a node with an empty
	// directory bootstraps from its configuration without contacting other servers.
	Request func(server uint64, purpose Purpose, request []byte)
	// Named is called with the id of the ensemble that this node's data directory belongs to,
	// whenever the id is learned or changes.
	Named func(ensemble string)
	// Peers is called with the servers' addresses. The changed argument reports whether the
	// configuration was modified since bootstrap.
	Peers func(c quorum.Config, changed bool)
	// Rack returns a server's rack, if the server has reported one. Paused reports whether an
	// operator has paused automatic changes of voters. If Rack is nil, all servers are in one rack;
	// if Paused is nil, nothing is paused.
	Rack   func(server int64) (name string, known bool)
	Paused func() bool
	// Duty returns a server's part in Kafka. It may be nil.
	Duty func(server int64) quorum.Duty
}

// Action tells the ensemble's raft loop what to do. The zero value means do nothing. At most one
// field is set, except that the Act field may accompany the Propose field.
type Action struct {
	End     error        // stop this node's ensemble with this error
	Begin   *Beginning   // start taking part in raft, then call Began
	Propose *znode.Entry // propose this entry, and call Proposed when it completes or fails
	Change  quorum.Step  // change raft's membership; call Unchanged if raft rejects that
	Resign  bool         // transfer leadership, because this node is being demoted or removed
	Yield   uint64       // transfer leadership to this raft id, because this node has no broker
	Claim   bool         // tell the leader which data directory uses this node's raft id

	Act string // describes an automatic change and its reason, for operators
}

// Members is this node's view of the ensemble's membership.
//
// The tree stores the desired membership in two parts: the configuration, which clients change with
// reconfig, and the roster, which lists each server's raft id and data directory. The leader
// reconciles raft's membership with the desired membership, one safe step at a time (quorum.Next).
// If the leader fails midway, the next leader continues.
type Members struct {
	Comparison Comparison
	Incidents  Incidents

	cfg  Config
	deps Deps
	raft *Raft

	disk Disk
	// The next three fields are loaded from the tree.
	identity quorum.Identity
	servers  quorum.Config
	roster   quorum.Roster

	recalled   quorum.Config // from member.json; used while a corrupt log leaves no tree
	peersStale bool          // the servers saved in member.json may be out of date

	joining     joining
	fencing     fencing
	promises    promises
	changes     changes
	applicants  applicants               // non-members that have asked to join
	lastContact map[uint64]time.Duration // time of the last message from each server
	builds      map[uint64]Build         // builds reported to this leader in its term

	addressChecks map[uint64]addressCheck // by server id; only of members

	nextLearn time.Duration // when the Learners method next refreshes its result
	liveness  liveness

	Succession Succession
}

// changes tracks the leader's membership changes in progress.
type changes struct {
	proposing bool          // a membership update of the tree is being proposed
	changing  bool          // a raft configuration change is proposed but not applied
	since     time.Duration // when that change was proposed
	next      time.Duration // when the leader reconciles next
	parts     time.Duration // when to resign because of a demotion or removal, or 0
	claimed   time.Duration
	refused   map[uint64]string // last logged reason for rejecting each server
}

const (
	// LeaveGrace is how long a removed server keeps replicating as an observer, so that it can
	// serve its clients while they move away.
	LeaveGrace = 30 * time.Second
	// changeMax is how long the leader waits for a raft configuration change to be applied before
	// it reconciles again.
	changeMax = 5 * time.Second
	// resignDelayTicks is how many heartbeats a leader waits before it resigns after being demoted
	// or removed. The delay lets the followers apply the configuration change and respond to their
	// clients before the leader changes.
	resignDelayTicks = 3
	// resignPause is the delay before the leader retries a leadership transfer.
	resignPause = time.Second
)

// New returns a Members initialized from member.json. Call Read to load the membership from the
// tree.
func New(cfg Config, deps Deps, raft *Raft, disk Disk) *Members {
	m := &Members{cfg: cfg, deps: deps, raft: raft, disk: disk, lastContact: map[uint64]time.Duration{}, addressChecks: map[uint64]addressCheck{}}
	m.Comparison.m, m.Incidents = m, Incidents{server: cfg.Server, raft: raft, disk: &m.disk}
	m.Succession = Succession{raft: raft, duty: deps.Duty, noBroker: cfg.NoBroker}
	m.named(disk.Ensemble)
	if cfg.Salvaging || disk.Corrupt {
		m.recallPeers()
	}
	return m
}

// Read reloads the membership from the tree. Call it whenever the membership in the tree may have
// changed.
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
	for _, s := range servers.Servers {
		// The server's request to join is fulfilled. It must not add the server again after a removal.
		if a, ok := m.applicants[uint64(s.ID)]; ok {
			m.applicants[uint64(s.ID)] = applicant{at: a.at}
		}
	}
	if m.disk.Corrupt && servers.Version < m.recalled.Version {
		// This node is rejoining after corruption, and its tree is still catching up. Keep using
		// the newer addresses saved in member.json, because the tree may not have the leader's
		// address yet.
		return nil
	}
	m.publishPeers(roster.WithLeavers(servers), roster.Changed)
	return nil
}

// In reads the membership from a tree: the roster (each server's raft id and data directory) and
// the server configuration. The result named known is false until a new ensemble's first leader has
// written the roster.
func In(t *znode.Tree) (roster quorum.Roster, servers quorum.Config, known bool, err error) {
	data, _, code := t.Get(quorum.PathRoster, znode.System())
	if code == jute.NoNode {
		return roster, servers, false, nil
	}
	if roster, err = quorum.ParseRoster(data); err != nil {
		return roster, servers, true, err
	}
	text, _, _ := t.Get(znode.PathConfig, znode.System())
	if servers, err = quorum.ParseConfig(string(text)); err != nil {
		err = fmt.Errorf("%s: %w", znode.PathConfig, err)
	}
	return roster, servers, true, err
}

func (m *Members) publishPeers(c quorum.Config, changed bool) {
	if m.deps.Peers != nil {
		m.deps.Peers(c, changed)
	}
}

// Servers returns the configuration stored in the tree.
func (m *Members) Servers() quorum.Config { return m.servers }

// Roster returns the table of each server's raft id and data directory, as stored in the tree.
func (m *Members) Roster() quorum.Roster { return m.roster }

// Ensemble returns the id of the ensemble that this node's data directory belongs to.
func (m *Members) Ensemble() string { return m.disk.Ensemble }

// NoteContact notes the arrival of a message from a server.
func (m *Members) NoteContact(server uint64) { m.lastContact[server] = m.raft.Now }

// Silence returns the time since the last message from a server, or since the start of the
// monotonic clock if there was none.
func (m *Members) Silence(server uint64) time.Duration { return m.raft.Now - m.lastContact[server] }

// contactTimeout is how long after its last message a server counts as alive.
const contactTimeout = 2 * time.Second

// IsAlive reports whether a message arrived from a server within contactTimeout.
func (m *Members) IsAlive(server uint64) bool {
	at, ok := m.lastContact[server]
	return ok && m.raft.Now-at < contactTimeout
}

// Tend returns the leader's next step in reconciling raft's membership with the configuration. The
// stamp argument is the leader's current entry timestamp. The reconfiguring argument is true while
// a client's reconfig is in flight.
func (m *Members) Tend(stamp int64, reconfiguring bool) Action {
	c := &m.changes
	if !m.raft.Ready || len(m.cfg.Servers.Servers) == 0 || c.proposing || m.raft.Now < c.next {
		return Action{}
	}
	c.next = m.raft.Now + TendInterval
	m.sampleLiveness()
	if len(m.roster.Members) == 0 {
		return m.proposeInitial()
	}
	if ops := m.nameOps(quorum.Origin{}); len(ops) > 0 {
		m.deps.Log.Info("assigning an ID to the cluster")
		return m.propose(ops, nil)
	}
	if next, ok := m.servers.WithoutStatic(m.cfg.Servers); ok && !m.roster.Changed {
		m.deps.Log.Info("changing the cluster's configuration", "reason", "removing a static clientPort that an older version published in /zookeeper/config")
		return m.propose(RosterOps(m.roster), []byte(next.Lines()))
	}
	if next, ok := m.roster.Forget(stamp - LeaveGrace.Milliseconds()); ok {
		return m.proposeRoster(next, "the grace period of removed nodes has ended")
	}
	if len(m.raft.Conf.VotersOutgoing) > 0 {
		return c.leaveJoint(m.raft)
	}
	if c.changing && m.raft.Now-c.since < changeMax {
		return Action{}
	}
	if to := m.Succession.yield(m.Goes); to != 0 {
		m.deps.Log.Info("transferring the leadership, because this node runs no Kafka broker", "to", quorum.ServerOf(to))
		return Action{Yield: to}
	}
	if m.cfg.Admit && !reconfiguring && m.Settled() {
		if a := m.admitApplicant(stamp); a.Propose != nil {
			return a
		}
		if a := m.assign(stamp); a.Propose != nil {
			return a
		}
	}
	return m.follow()
}

// follow moves raft's membership one step towards the desired membership in the tree. The leader
// itself is demoted or removed last, after transferring leadership, so that no in-flight write is
// lost to an election.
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
		c.parts = m.raft.Now + resignDelayTicks*m.cfg.Heartbeat
		c.next = min(c.next, c.parts)
	case step.Empty() && m.raft.Now >= c.parts:
		c.parts, c.next = 0, m.raft.Now+resignPause
		return Action{Resign: true}
	}
	if step.Empty() {
		return Action{}
	}
	c.changing, c.since = true, m.raft.Now
	m.deps.Log.Info("changing raft membership", "promote", step.Promote, "demote", step.Demote, "learners", step.Learners, "remove", step.Remove)
	return Action{Change: step}
}

// proposeInitial proposes the first membership data of a new ensemble: the table of raft ids and
// data directories (the roster), the configuration, and the ensemble id.
func (m *Members) proposeInitial() Action {
	disks := map[uint64]string{m.cfg.Server: m.disk.Name}
	for server, disk := range m.disk.EmptyPeers {
		disks[server] = disk
	}
	roster := quorum.Found(m.raft.Conf.Voters, m.raft.Conf.Learners, disks)
	return m.propose(append(RosterOps(roster), m.nameOps(m.cfg.Origin)...), []byte(m.cfg.Servers.Lines()))
}

// proposeRoster proposes a change to the table of the servers' raft ids and data directories, and
// leaves the server configuration unchanged.
func (m *Members) proposeRoster(r quorum.Roster, why string) Action {
	m.deps.Log.Info("updating the nodes' raft ids and disk names", "reason", why)
	return m.propose(RosterOps(r), nil)
}

// propose returns an action that proposes the given znode operations. Unless lines is nil, the same
// entry replaces the configuration with those server lines.
func (m *Members) propose(ops []jute.Op, lines []byte) Action {
	m.changes.proposing = true
	return Action{Propose: &znode.Entry{Kind: znode.KindReconfig, Data: lines, Ops: ops}}
}

// RosterOps returns the operations that write the roster (each server's raft id and data directory)
// to the tree.
func RosterOps(r quorum.Roster) []jute.Op {
	return []jute.Op{
		{Type: znode.OpEnsure, Path: quorum.PathRoster},
		{Type: jute.OpSetData, Path: quorum.PathRoster, Data: r.Marshal(), Version: -1},
	}
}

// Proposed is called when the entry from Action.Propose has been applied or has failed.
func (m *Members) Proposed() { m.changes.proposing = false }

// Changed is called when a raft configuration change has been applied.
func (m *Members) Changed() { m.changes.changing, m.changes.next = false, 0 }

// Unchanged is called when raft has rejected a configuration change. A later call to Tend retries
// the change.
func (m *Members) Unchanged() { m.changes.changing = false }

// Deposed is called when this node stops being the leader.
func (m *Members) Deposed() { m.changes.changing, m.changes.proposing = false, false }

// ChangeRole is called when this node's role or the leader has changed.
func (m *Members) ChangeRole() {
	m.builds, m.nextLearn = nil, 0
	m.Succession.changeRole()
}

// Goes reports whether a voter is about to be demoted or removed.
func (m *Members) Goes(id uint64) bool {
	return len(m.roster.Members) > 0 && !slices.Contains(m.roster.Voters(m.servers), id)
}

// Settled reports whether every raft voter is also a voter in the configuration, and no joint
// change is in progress.
func (m *Members) Settled() bool {
	return quorum.Settled(m.servers, m.roster, m.raft.Conf.Voters, m.raft.Conf.VotersOutgoing)
}

// StandForDisk makes sure that the tree records this node's data directory as the user of this
// node's raft id. While no directory is recorded for the id, it asks the leader once per second to
// record this one. If a different directory is recorded, two directories have been using the same
// raft id. This directory then counts as a copy, and the node must rejoin as a new member.
func (m *Members) StandForDisk() Action {
	own, ok := m.roster.Member(m.cfg.Server)
	if m.deps.Request == nil || m.Limbo() || !ok || own.Raft != m.raft.ID || own.Disk == m.disk.Name {
		return Action{}
	}
	if own.Disk != "" {
		return m.Rejoin(fmt.Errorf("%w: %s is a copy, and a different disk owns its raft id", ErrRemoved, m.cfg.Dir))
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

// Claimed runs on the leader when a node reports which data directory uses its raft id. It proposes
// recording that in the tree. The disk argument is the random name that identifies the directory.
func (m *Members) Claimed(id uint64, disk string) Action {
	next, ok := m.roster.Claim(id, disk)
	if !ok || !m.raft.Ready || m.changes.proposing {
		return Action{}
	}
	return m.proposeRoster(next, fmt.Sprintf("node %d reported which data directory uses its raft id", quorum.ServerOf(id)))
}

// Disk returns the random name that identifies this node's data directory.
func (m *Members) Disk() string { return m.disk.Name }
