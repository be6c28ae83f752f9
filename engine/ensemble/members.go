package ensemble

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
	"cairn/platform/observe"
)

// Membership errors that stop a node's ensemble.
var (
	// ErrRejoin means that the caller must close the ensemble and call Open again. The node then
	// moves its log out of the way, and rejoins with an empty log as a new raft member.
	ErrRejoin = membership.ErrRejoin
	// ErrSuperseded is an error of Deps.Request.
	ErrSuperseded = membership.ErrSuperseded
	// ErrTLSRequired is an error of Deps.Request.
	ErrTLSRequired = membership.ErrTLSRequired
	// ErrRemoved means that this node was removed from the ensemble.
	ErrRemoved = membership.ErrRemoved
	// ErrForgot means that the log lacks entries that this node has acknowledged.
	ErrForgot = membership.ErrForgot
)

// directory returns the directory that stores this node's identity.
func directory(cfg Config, deps Deps) membership.Directory {
	return membership.Directory{FS: deps.FS, Path: cfg.Dir, Random: deps.Random, Log: deps.Observer.Log}
}

// Discard makes this node abandon its log at the next start: the node moves the log out of the way,
// and rejoins with an empty log as a new raft member. The node must be stopped.
func Discard(cfg Config, deps Deps) error {
	if deps.Observer == nil {
		deps.Observer = observe.Discard()
	}
	disk, err := membership.ReadDisk(directory(cfg, deps))
	if err != nil {
		return err
	}
	return disk.Discard()
}

// ReportFenced is membership.Members.ReportFenced, for a server whose requests the transport rejects.
// It does not block.
func (e *Ensemble) ReportFenced(server uint64, ensemble string, split bool, committed uint64) {
	e.onLoop(func(o *owner) { o.members.ReportFenced(server, ensemble, split, committed) })
}

// newMembers creates the membership state machine. When it sends a request to another server, the
// response is posted to the raft loop's mailbox.
func (o *owner) newMembers(disk membership.Disk) *membership.Members {
	cfg, deps := &o.e.cfg, &o.e.deps
	d := membership.Deps{Log: deps.Observer.Log, Random: deps.Random, Named: deps.Named, Peers: deps.Peers}
	if deps.Request != nil {
		d.Request = func(server uint64, purpose membership.Purpose, request []byte) {
			deps.Request(server, request, func(b []byte, err error) {
				o.e.inbox.Post(message{kind: msgResponse, nodeID: server, err: err, extras: &extras{response: b, purpose: purpose}})
			})
		}
	}
	if deps.Rack != nil {
		d.Rack = func(server int64) (string, bool) { return deps.Rack(o.e.tree, server) }
	}
	if deps.Paused != nil {
		d.Paused = func() bool { return deps.Paused(o.e.tree) }
	}
	if deps.Duty != nil {
		d.Duty = func(server int64) quorum.Duty { return deps.Duty(o.e.tree, server) }
	}
	return membership.New(membership.Config{
		Server: cfg.NodeID, Dir: cfg.Dir, Voters: cfg.Voters, Learners: cfg.Learners, Servers: cfg.Servers, Admit: cfg.Admit, AwayMax: cfg.VoterAwayMax,
		VotersMin: cfg.VotersMin, Rules: cfg.Rules, Build: cfg.Build, Heartbeat: cfg.HeartbeatInterval, Beat: cfg.stateInterval(), Unnamed: cfg.unnamed,
		Salvaging: o.e.salvaging, Origin: cfg.Origin, NoBroker: cfg.NoBroker, VoterWait: cfg.VoterWait,
	}, d, &o.raft, disk)
}

// do carries out an action returned by the membership state machine.
func (o *owner) do(a membership.Action) {
	switch {
	case a.End != nil:
		o.fail(a.End)
	case a.Begin != nil:
		o.begin(a.Begin)
	case a.Propose != nil:
		o.writes.internal(*a.Propose, func(out Applied, err error) {
			if o.members.Proposed(); a.Act != "" && err == nil && out.Err == jute.OK {
				o.acted(a.Act)
			}
		})
	case a.Resign:
		o.elections.resign(func() {})
	case a.Yield != 0:
		o.elections.startTransfer(a.Yield, func() {})
	case a.Claim:
		o.e.deps.Transport.Send(o.raft.Leader(), append(words(frameClaim, o.raft.ID), o.members.Disk()...), false)
	case !a.Change.Empty():
		o.change(a.Change)
	}
}

// Act is a membership change that the leader made automatically.
type Act struct {
	At   time.Time `json:"at"`
	What string    `json:"what"` // the change and its reason
}

// actsMax is how many automatic changes a leader remembers.
const actsMax = 10

// acted records an automatic membership change.
func (o *owner) acted(what string) {
	o.e.metrics.acts.Inc()
	o.acts = append(o.acts[max(0, len(o.acts)-actsMax+1):], Act{o.now.Wall, what})
}

// begin starts taking part in raft, with the raft id and the initial membership in b.
func (o *owner) begin(b *membership.Beginning) {
	conf := raftlog.ConfState{Voters: b.Voters, Learners: b.Learners}
	if err := o.log.Append(raftlog.Batch{ConfState: &conf}); err != nil {
		o.fail(err)
		return
	}
	o.flushes.unsynced = true
	if err := o.startRaft(b.ID, &raftlog.Recovered{ConfState: conf}); err != nil {
		o.fail(err)
		return
	}
	o.members.Began(b)
	if len(b.Voters) == 1 && b.Voters[0] == b.ID || b.ID == slices.Min(b.Voters) {
		// The initial members start at about the same time. To avoid a split vote, only the voter
		// with the lowest id campaigns immediately.
		_ = o.node.Campaign()
	}
	o.again = true
}

// startRaft creates the raft node with the given id from the recovered state.
func (o *owner) startRaft(id uint64, r *raftlog.Recovered) error {
	disk, err := newStorage(r)
	if err != nil {
		return err
	}
	node, err := raft.NewRawNode(o.e.raftConfig(id, disk, r.Snapshot.Index))
	if err != nil {
		return fmt.Errorf("start raft at index %d: %w", r.Snapshot.Index, err)
	}
	o.disk, o.node = disk, node
	o.raft.ID, o.raft.Conf, o.raft.Log = id, r.ConfState, logs{node, disk, o.elections.active}
	o.raft.LastTerm, o.conflicts.committed, o.history.appliedTerm = o.termAt(o.raft.Log.Last()), r.HardState.Commit, r.Snapshot.Term
	o.e.raftID.Store(id)
	return nil
}

// logs implements membership.Log with raft's information about each member's replication progress.
type logs struct {
	node   *raft.RawNode
	disk   *storage
	active func(raftID uint64, pr *tracker.Progress) bool
}

func (l logs) Committed() uint64 { return l.node.BasicStatus().HardState.GetCommit() }

func (l logs) Last() uint64 {
	last, _ := l.disk.LastIndex() // in-memory storage cannot fail
	return last
}

func (l logs) Each(f func(membership.Progress)) {
	l.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		f(membership.Progress{ID: id, Match: pr.Match, Active: l.active(id, &pr), Streams: pr.State == tracker.StateReplicate})
	})
}

// readMembers reloads the membership from the tree after the tree may have changed. Only the
// goroutine that modifies the tree may call it.
func (o *owner) readMembers() error {
	err := o.members.Read(o.e.tree)
	o.again = o.again || o.members.DiskDue()
	return err
}

// reconfigure validates a client's reconfig request on the leader, and rewrites it as the log entry
// that all nodes apply. It skips the reconfig entries that the leader generates itself, which are
// already in that form.
func (w *writes) reconfigure(p *proposal) {
	e := &p.write.Entry
	if e.Kind != znode.KindReconfig || e.Flags&znode.FlagInternal != 0 && len(e.Ops) > 0 {
		return
	}
	if w.members.Reconfigure(e, w.stampNow(), w.reconfiguring()) {
		w.reconfig = p.from
	}
}

// reconfiguring reports whether a client's reconfig is in flight.
func (w *writes) reconfiguring() bool { return w.pending[w.reconfig] != nil }

// change proposes one raft configuration change.
func (o *owner) change(s quorum.Step) {
	var changes []*pb.ConfChangeSingle
	add := func(kind pb.ConfChangeType, ids []uint64) {
		for _, id := range ids {
			changes = append(changes, &pb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id)})
		}
	}
	add(pb.ConfChangeAddNode, s.Promote)
	add(pb.ConfChangeAddLearnerNode, slices.Concat(s.Demote, s.Learners))
	add(pb.ConfChangeRemoveNode, s.Remove)
	if err := o.node.ProposeConfChange(&pb.ConfChangeV2{Changes: changes}); err != nil {
		o.members.Unchanged() // raft dropped the proposal
	}
}

// Caller is what the transport knows about the sender of a membership request.
type Caller = membership.Caller

// HandleRequest handles another node's membership request (a membership.Request). The done callback
// is called once, on the ensemble's goroutine or the caller's, and must not block. Its argument is
// the encoded response, or nil if there is no response.
func (e *Ensemble) HandleRequest(from Caller, request []byte, done func([]byte)) {
	var q membership.Request
	if err := json.Unmarshal(request, &q); err != nil || q.Server != from.Server || len(q.Disk) == 0 || len(q.Disk) > 64 {
		done(nil)
		return
	}
	q.From = from
	if err := e.send(message{kind: msgRequest, nodeID: from.Server, extras: &extras{request: q, reply: done}}); err != nil {
		done(nil)
	}
}

// respond replies to another server's membership request. If that server asked for log entries to
// repair its corrupt log, the reply includes them.
func (o *owner) respond(q *membership.Request, reply func([]byte)) {
	o.members.Restrict(q)
	response := o.membershipResponse(q)
	if q.Entries != nil && !q.Cluster && o.members.MaySupply(q) {
		o.e.supply(*q.Entries, response, reply)
		return
	}
	reply(response)
}

// membershipResponse builds the response to a request for the cluster's status or the requester's
// membership.
func (o *owner) membershipResponse(q *membership.Request) []byte {
	if q.Cluster {
		b, err := json.Marshal(o.describeCluster())
		if err != nil {
			return nil
		}
		return b
	}
	b, a := o.members.HandleRequest(q, membership.Tree{Rules: o.e.tree.Rules(), Serving: o.e.serving.Load(), Wrong: o.diverged(), Isolated: o.isolated()})
	o.do(a)
	return b
}

// Learner describes another server as the leader sees it. As in ZooKeeper, "learner" covers both
// followers and observers.
type Learner = membership.Learner

// Learners returns the other servers in order of id, or nil if this node is not the leader. The
// result is up to about 100 ms old. The slice is shared and must not be modified.
func (e *Ensemble) Learners() []Learner {
	if all := e.learners.Load(); all != nil {
		return *all
	}
	return nil
}

// publishLearners periodically refreshes the list that Ensemble.Learners returns.
func (o *owner) publishLearners() {
	all, due := o.members.Learners()
	switch {
	case !due || slices.Equal(all, o.e.Learners()):
	case all == nil:
		o.e.learners.Store(nil)
	default:
		shared := all
		o.e.learners.Store(&shared)
	}
}

// KeepKeys stores the keys that authenticate the servers, given as JSON, in a file next to the log.
// It does not block.
func (e *Ensemble) KeepKeys(keys []byte) { e.keys.Store(&keys) }

// KeptKeys returns the servers' authentication keys that KeepKeys stored, if corruption has left
// this node without a tree to read the keys from. Otherwise it returns nil.
func (e *Ensemble) KeptKeys() []byte { return e.keptKeys }

// writeDisk updates member.json, the file with this node's identity and its knowledge of the other
// members, if the contents have changed.
func (l *loop) writeDisk() {
	if l.e.serving.Load() {
		var keys []byte
		if p := l.e.keys.Load(); p != nil {
			keys = *p
		}
		l.members.KeepPeers(keys)
	}
	l.members.WriteDisk()
}
