package ensemble

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// Errors that callers can test for with errors.Is. A write that the tree rejects, for example with
// NoNode, is reported in Outcome.Err instead.
var (
	// ErrNotLeader means that this node is not the leader. The write was not proposed.
	ErrNotLeader = errors.New("not the leader")
	// ErrNoQuorum means that this node cannot confirm that its tree is up to date: either it has no
	// leader, or it has not yet caught up with the leader since it started. Nothing was proposed.
	ErrNoQuorum = errors.New("no quorum")
	// ErrUncertain means that the write was in flight when leadership was lost or the node stopped,
	// so it may or may not be committed. A client sees this as a connection loss.
	ErrUncertain = errors.New("the outcome of the write is unknown")
	// ErrFull means that a limit on in-flight requests was reached. Nothing was proposed. The
	// caller should apply backpressure or retry.
	ErrFull = errors.New("the node is busy")
	// ErrTreeFull means that the write would grow the tree beyond its size limit. Nothing was
	// proposed.
	ErrTreeFull = errors.New("no space left for the replicated tree")
	// ErrTooLarge means that the encoded write exceeds the size limit. Nothing was proposed.
	ErrTooLarge = errors.New("write too large")
	// ErrSessionExpired means that the session does not exist or the password is wrong.
	ErrSessionExpired = errors.New("session expired")
	// ErrSessionMoved means that another connection now owns the session. The requesting connection
	// must be closed.
	ErrSessionMoved = errors.New("session moved")
	// ErrClosed means that the ensemble was closed.
	ErrClosed = errors.New("the node has stopped")
	// ErrFailed means that the raft log failed, and that this node has stopped taking part in the
	// ensemble until the process restarts. Ensemble.Failed returns the cause.
	ErrFailed = errors.New("the node has failed")
)

// Config identifies this node in the ensemble and sets its behaviour.
type Config struct {
	// Dir is the ensemble's directory, which contains the wal and snap subdirectories. It must be
	// on a real file system.
	Dir string
	// NodeID is this node's server id; 0 is treated as 1. The raft id is derived from it (see
	// package quorum).
	NodeID uint64
	// Voters lists the voters of a new ensemble; empty means this node alone. It is ignored once a
	// log exists.
	Voters []uint64
	// Learners lists the non-voting members (ZooKeeper's observers) of a new ensemble.
	Learners []uint64
	// Servers is the initial configuration of a new ensemble, as /zookeeper/config will show it.
	// The configuration stored in the tree takes precedence. If Servers is empty, there is no
	// dynamic configuration and the membership never changes.
	Servers quorum.Config
	// Admit enables automatic membership. An authenticated server (see Caller) that asks to join and
	// supplies its server.N configuration line is added as an observer, and the leader chooses which
	// members vote (quorum.Roles). All servers of an ensemble must use the same value. Without Admit,
	// only reconfig changes the membership.
	Admit bool
	// VoterAwayMax is how long a voter may be unreachable before an observer is promoted to replace
	// it. It applies only if Admit is set. The promotion copies no data. The default of 5 minutes
	// is longer than a small machine needs for a restart, or for an upgrade with a disk check.
	VoterAwayMax time.Duration
	// VoterWait is how long a starting node waits for absent voters, in order to compare logs with
	// them, before it votes anyway. The wait begins once a majority is reachable. Default 18 s.
	VoterWait time.Duration
	// VotersMin is the minimum number of voters after a reconfig; 0 means 1. ZooKeeper requires 2
	// if standaloneEnabled is true, because a single remaining server would restart in standalone
	// mode (PrepRequestProcessor).
	VotersMin int
	// Limits are this package's resource limits. The zero value selects the limits for the smallest
	// supported amount of memory.
	Limits limits.ZooKeeper
	// TickTime is ZooKeeper's tickTime, the granularity of session expiry. Default 2 s.
	TickTime time.Duration
	// SessionTimeoutMin and SessionTimeoutMax bound the negotiated session timeout. They default to
	// 2 and 20 ticks, as in ZooKeeper.
	SessionTimeoutMin, SessionTimeoutMax time.Duration
	// HeartbeatInterval is the length of a raft tick. The election timeout is ten ticks, and
	// grows up to 16-fold while nodes are slow (pace.go). The leader sends a heartbeat on every
	// tick, or on every second tick while it is idle. Default 50 ms. A standalone node does not tick.
	HeartbeatInterval time.Duration
	// FlushDelay is the longest time that a write waits for writes from other recently active
	// sessions, so that they share one append and one flush (ZooKeeper's flushDelay). A negative
	// value disables the delay. Default 1 ms.
	FlushDelay time.Duration
	// LeaderlessMax is how long this node keeps serving reads and queuing writes without a leader.
	// It then disconnects its clients so that they try another node. The default of 20 heartbeats
	// allows a few election rounds, and leaves the clients of a partitioned node most of their
	// session timeout to reconnect.
	LeaderlessMax time.Duration
	// ReapInterval is how often container and TTL znodes are checked for expiry
	// (znode.container.checkIntervalMs). Default 60 s.
	ReapInterval time.Duration
	// ReapPerMinuteMax limits how many expired znodes are deleted per minute
	// (znode.container.maxPerMinute). Default 10000.
	ReapPerMinuteMax int
	// ContainerNeverUsedMax is the age at which a container that never had a child is deleted. The
	// default, 0, means never.
	ContainerNeverUsedMax time.Duration
	// LocalSessions makes every session start as a local session (localSessionsEnabled). Until it
	// is upgraded, a local session is not replicated, cannot move to another node, and is lost when
	// the process exits.
	LocalSessions bool
	// ReadOnlyMode lets a node that has had no leader for LeaderlessMax serve clients that accept a
	// read-only connection (readonlymode.enabled).
	ReadOnlyMode bool
	// Flags are the options that the leader sets on every client write: extended types, quota
	// enforcement and skipACL. FlagInternal is not allowed.
	Flags znode.Flags
	// ClientAddress is this server's ZooKeeper client address. Cluster shows it if the
	// configuration does not include one.
	ClientAddress string
	// Build is the version of this binary, truncated to 64 bytes. It is shown to operators, so that
	// they can see which node still needs an upgrade before the cluster can raise its rules version
	// (see Rules).
	Build string
	// Rules is the highest version of the tree's apply semantics (the rules version) that this node
	// supports. 0 selects this build's version; only tests set another value.
	Rules uint32
	// Origin becomes part of the quorum.Identity if this node bootstraps the ensemble.
	Origin quorum.Origin
	// NoBroker means that this node cannot run the Kafka controller. As the leader, it transfers the
	// leadership to a voter with a registered broker (Deps.Duty) once that voter has caught up.
	NoBroker bool

	// unnamed makes a new ensemble start without an ensemble id. Only tests set it.
	unnamed bool
	// apply applies an entry to the tree. It is (*znode.Tree).Apply except in tests.
	apply func(*znode.Tree, *znode.Entry) znode.Outcome
}

// Deps holds the ensemble's dependencies.
type Deps struct {
	Runtime mailbox.Runtime
	// FS must be backed by the operating system's file system, because the WAL library opens files
	// by path.
	FS vfs.FS
	// Syncer schedules the flushes (fsync) of the device that holds Config.Dir.
	Syncer   *syncer.Syncer
	Observer *observe.Observer
	// Random generates the secret for session passwords, and the nonce that distinguishes this
	// process from earlier runs. It is crypto/rand.Reader in production.
	Random io.Reader
	// Transport sends messages to other nodes. It is nil on a standalone node.
	Transport Transport
	// Request sends a membership request to another server, which handles it in
	// Ensemble.HandleRequest. It never blocks. It calls the done callback once, with an error if
	// the server does not respond. If Request is nil, a node with an empty directory bootstraps
	// from its configuration without contacting other servers.
	Request func(server uint64, request []byte, done func(response []byte, err error))
	// Named is called with the id of the ensemble that this node's data directory belongs to. It is
	// called during Open if the id is on disk, and whenever the id is learned or changes. Named
	// must not block, and may be nil.
	//
	// The transport uses the id to keep different ensembles apart. It must connect two nodes only
	// if their ids are equal or neither node has an id. An existing connection stays open until
	// both nodes have an id and the ids differ.
	Named func(ensemble string)
	// Peers is called with the servers' addresses whenever they may have changed. The changed
	// argument reports whether the ensemble's configuration was modified since bootstrap. If it was
	// not, the addresses in a server's own configuration file may be more accurate than those in c.
	// Peers must not block, and may be nil.
	Peers func(c quorum.Config, changed bool)
	// Rack reads a server's rack from the tree; its second result is false if no rack is recorded.
	// Paused reads whether an operator has paused automatic cluster changes. If Rack is nil, all
	// servers are in one rack; if Paused is nil, nothing is paused. Both are used only if
	// Config.Admit is set.
	Rack   func(t *znode.Tree, server int64) (name string, known bool)
	Paused func(t *znode.Tree) bool
	// Duty reads a server's part in Kafka from the tree. It may be nil.
	Duty func(t *znode.Tree, server int64) quorum.Duty
	// UpdateKept, if not nil, is closed once this node can no longer roll back to its previous
	// version. Until then, the tree's rules version is not raised.
	UpdateKept <-chan struct{}
	// Advance is repair.Survivor.Advance.
	Advance func(t *znode.Tree, gap int32) []jute.Op
}

// Transport sends messages to other nodes asynchronously. Messages may be lost, duplicated or
// reordered, with one exception: after a node restarts, messages from its old process must not
// arrive after messages from the new one.
type Transport interface {
	// Send queues a message and takes ownership of its bytes. It never blocks. Urgent messages
	// (heartbeats and votes) must not queue behind other messages. The loss of a non-urgent message
	// is reported through Ensemble.Unreachable.
	Send(to uint64, message []byte, urgent bool)
	// SendSnapshot sends a lagging node the snapshot with the given index (see
	// Ensemble.OpenSnapshot) and an accompanying message. That node passes both to
	// Ensemble.ReceiveSnapshot. SendSnapshot never blocks. The result is always reported through
	// Ensemble.SnapshotSent.
	SendSnapshot(to uint64, index uint64, message []byte)
}

// Raft's timeouts in ticks, and the largest session timeout.
const (
	electionTicks     = 10
	heartbeatTicks    = 1
	readRetryTicks    = 20
	sessionTimeoutCap = 1<<31 - 1 // in milliseconds; the protocol's field is an int32
)

// silenceMax returns the longest time that a partitioned node normally takes to notice that it has
// no leader.
func (c Config) silenceMax() time.Duration { return 2 * electionTicks * c.HeartbeatInterval }

// partitionedMax returns how long a partitioned node can keep serving clients: it takes up to
// silenceMax to notice that it has no leader, and then serves for another LeaderlessMax. For slow
// nodes, see contact.go.
func (c Config) partitionedMax() time.Duration { return c.silenceMax() + c.LeaderlessMax }

func (c Config) withDefaults() Config {
	if c.NodeID == 0 {
		c.NodeID = 1
	}
	if len(c.Voters) == 0 {
		c.Voters = []uint64{c.NodeID}
	}
	if c.Limits == (limits.ZooKeeper{}) {
		c.Limits = limits.Derive(0).ZooKeeper
	}
	if c.TickTime <= 0 {
		c.TickTime = 2 * time.Second
	}
	if c.SessionTimeoutMin <= 0 {
		c.SessionTimeoutMin = 2 * c.TickTime
	}
	if c.SessionTimeoutMax <= 0 {
		c.SessionTimeoutMax = 20 * c.TickTime
	}
	if c.HeartbeatInterval <= 0 {
		c.HeartbeatInterval = 50 * time.Millisecond
	}
	if c.LeaderlessMax <= 0 {
		c.LeaderlessMax = c.silenceMax()
	}
	if c.VoterAwayMax <= 0 {
		c.VoterAwayMax = 5 * time.Minute
	}
	if c.FlushDelay == 0 {
		c.FlushDelay = time.Millisecond
	}
	if c.ReapInterval <= 0 {
		c.ReapInterval = time.Minute
	}
	if c.ReapPerMinuteMax <= 0 {
		c.ReapPerMinuteMax = 10000
	}
	if c.Rules == 0 {
		c.Rules = znode.RulesVersion
	}
	c.Build = BuildName(c.Build)
	if c.apply == nil {
		c.apply = (*znode.Tree).Apply
	}
	return c
}

// validate returns an error if the Config or Deps are invalid. Defaults must already be applied.
func (c Config) validate(d Deps) error {
	switch {
	case c.Dir == "":
		return errors.New("ensemble: no directory given")
	case c.SessionTimeoutMin > c.SessionTimeoutMax:
		return fmt.Errorf("minimum session timeout %v exceeds maximum session timeout %v", c.SessionTimeoutMin, c.SessionTimeoutMax)
	case c.SessionTimeoutMax.Milliseconds() > sessionTimeoutCap:
		return fmt.Errorf("maximum session timeout %v exceeds the protocol's limit of 2^31-1 ms", c.SessionTimeoutMax)
	case c.Flags&znode.FlagInternal != 0:
		return errors.New("ensemble: Config.Flags must not include FlagInternal")
	case d.Runtime == nil || d.FS == nil || d.Syncer == nil || d.Random == nil:
		return errors.New("ensemble: Deps.Runtime, FS, Syncer and Random are required")
	case len(c.Voters)+len(c.Learners) > 1 && d.Transport == nil:
		return fmt.Errorf("ensemble: more than one member requires a transport (voters: %d, learners: %d)", len(c.Voters), len(c.Learners))
	case d.Request == nil && !slices.Contains(c.Voters, c.NodeID) && !slices.Contains(c.Learners, c.NodeID):
		return fmt.Errorf("ensemble: node %d is neither among the voters %v nor the learners %v", c.NodeID, c.Voters, c.Learners)
	}
	return nil
}
