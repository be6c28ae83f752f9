package ensemble

import (
	"time"

	"go.etcd.io/raft/v3"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/raftlog"
)

// Status is the ensemble's state as of the raft loop's last step. The four-letter words, the admin
// server and `cairn doctor` show it.
type Status struct {
	NodeID  uint64
	Role    string // leader, follower, candidate
	Leader  uint64 // the leader's node id, or 0 if unknown
	Term    uint64
	Applied uint64 // raft index of the last applied entry
	Zxid    int64
	Rules   uint32
	Voters  []uint64
	// Learners are ZooKeeper's observers.
	Learners []uint64
	Serving  bool
	// Several reports whether this node is configured for a multi-server ensemble, whether or not
	// the other servers are still members.
	Several bool
	// LeadsSince is the monotonic time at which this node became the leader, or 0 if it is not the
	// leader.
	LeadsSince time.Duration
	// Uncommitted is true if this node is the leader, and its log has entries that it has not applied.
	Uncommitted bool
	// ReadOnly reports whether the node is in read-only mode.
	ReadOnly bool
	// Differs is true if this node's tree has diverged from the other nodes' trees. The node serves
	// again once it has received the leader's snapshot.
	Differs bool
	// LeftBehind means that the other nodes have committed entries for which this node's log has no
	// space. The node then serves no clients, but keeps its own session unless it withdraws.
	LeftBehind bool
	Failed     error
	// TimeoutFactor is the result of Ensemble.TimeoutFactor.
	TimeoutFactor int

	Nodes, Ephemerals, Containers, TTLs int
	Sessions                            int
	// DataSize is ZooKeeper's approximate_data_size. TreeBytes is the tree's memory use, and
	// TreeBytesMax is its limit.
	DataSize, TreeBytes, TreeBytesMax int64

	// InFlight counts in-flight proposals, and ReadsWaiting counts waiting read index requests,
	// including syncs. ProposalLast, ProposalMin and ProposalMax are encoded proposal sizes, and -1
	// before the first proposal.
	InFlight, ReadsWaiting                   int
	ProposalLast, ProposalMin, ProposalMax   int
	Snapshot                                 SnapshotStatus
	LogBytesSinceSnapshot, EntriesSinceStart int64
	// ReachedAt is membership.Comparison.ReachedAt.
	ReachedAt time.Duration
	// RolledBack means that this run has had a quorum.IncidentRolledBack of its own to report.
	RolledBack bool
	// Fence is set if the cluster was recovered without this node.
	Fence membership.Fence
}

// SnapshotStatus is the last snapshot that this process wrote or started from.
type SnapshotStatus struct {
	Index uint64
	Zxid  int64
	// At is when the snapshot was started or, for a loaded snapshot, the time of its last entry. It
	// is zero if there is no snapshot.
	At    time.Time
	Bytes int64
	Took  time.Duration
	// Err is the error of the last attempt, if that failed. Failed snapshots are retried.
	Err error
}

// Status returns the current status. It never blocks.
func (e *Ensemble) Status() Status {
	s := *e.status.Load()
	s.ReadsWaiting, s.TimeoutFactor = int(e.readsWaiting.Load()), e.TimeoutFactor()
	s.LeftBehind = e.leftBehind.Load()
	return s
}

// LogSynced returns the position up to which this node's log is durable. Tests that simulate a
// power cut may discard anything after it in the last segment.
func (e *Ensemble) LogSynced() raftlog.Position { return e.log.Synced() }

// publish updates the result of Ensemble.Status at the end of a step. It reads the tree without the
// lock, which is safe because it runs on the only goroutine that modifies the tree.
func (o *owner) publish() {
	t := o.e.tree
	o.e.readsWaiting.Store(int64(o.reads.waiting()))
	old := o.e.status.Load()
	uncommitted := o.raft.Leads() && o.flushes.last > o.applied
	rolledBack := o.members.Incidents.RolledBack()
	if old != nil && !o.over && old.Applied == o.applied && old.InFlight == len(o.writes.pending) && old.Leader == o.raft.Leader() &&
		old.Differs == o.diverged() && old.Uncommitted == uncommitted && old.RolledBack == rolledBack && old.Fence == o.members.Fence() &&
		old.Role == roleName(o.elections.role) && old.Serving == o.e.serving.Load() && old.ReadOnly == o.e.readOnly.Load() && old.Snapshot.Index == o.snap.last.Index &&
		(old.Snapshot.Err == nil) == (o.snap.last.Err == nil) {
		return
	}
	s := &Status{
		NodeID: o.e.cfg.NodeID, Role: roleName(o.elections.role), Leader: o.raft.Leader(), Term: o.term, Applied: o.applied, Zxid: t.Zxid(),
		Rules: t.Rules(), Several: len(o.e.cfg.Servers.Servers) > 0 || !o.raft.Alone(), LeadsSince: o.leadsSince(), Voters: membership.Servers(o.raft.Conf.Voters), Learners: membership.Servers(o.raft.Conf.Learners), Serving: o.e.serving.Load(), ReadOnly: o.e.readOnly.Load(), Differs: o.diverged(), Failed: o.e.Failed(),
		Nodes: t.NodeCount(), Ephemerals: t.EphemeralsCount(), Containers: t.ContainersCount(), TTLs: t.TTLCount(),
		Sessions: t.SessionCount(), DataSize: t.DataSize(), TreeBytes: t.Bytes(), TreeBytesMax: o.e.cfg.Limits.TreeBytesMax,
		InFlight: len(o.writes.pending), Snapshot: o.snap.last, LogBytesSinceSnapshot: o.snap.logBytes,
		EntriesSinceStart: int64(o.e.metrics.commits.Get()), Uncommitted: uncommitted, ReachedAt: o.members.Comparison.ReachedAt, RolledBack: rolledBack, Fence: o.members.Fence(),
	}
	s.ProposalLast, s.ProposalMin, s.ProposalMax = o.e.metrics.last, o.e.metrics.min, o.e.metrics.max
	o.e.status.Store(s)
}

// leadsSince returns the time at which this node became the leader and caught up, or 0 if it is not
// a caught-up leader.
func (o *owner) leadsSince() time.Duration {
	if !o.raft.Ready {
		return 0
	}
	return o.raft.ReadySince
}

func roleName(r raft.StateType) string {
	switch r {
	case raft.StateLeader:
		return "leader"
	case raft.StateFollower:
		return "follower"
	default:
		return "candidate"
	}
}

// RaftID returns this node's raft id. The low 32 bits are the server id.
func (e *Ensemble) RaftID() uint64 { return e.raftID.Load() }
