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

// Errors with which a node's ensemble ends because of who belongs to it.
var (
	// ErrRejoin: opened once more, the ensemble sets this node's log aside and joins the others
	// anew.
	ErrRejoin = membership.ErrRejoin
	// ErrRemoved: the others have gone on without this node.
	ErrRemoved = membership.ErrRemoved
	// ErrForgot: the log ends before what this node has acknowledged.
	ErrForgot = membership.ErrForgot
)

// directory is where this node keeps who it is.
func directory(cfg Config, deps Deps) membership.Directory {
	return membership.Directory{FS: deps.FS, Path: cfg.Dir, Random: deps.Random, Log: deps.Observer.Log}
}

// Discard has this node's log set aside at its next start, which joins the others anew. The node
// must not run.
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

// newMembers makes the rules of who belongs. What they ask is answered by a message.
func (o *owner) newMembers(disk membership.Disk) *membership.Members {
	cfg, deps := &o.e.cfg, &o.e.deps
	d := membership.Deps{Log: deps.Observer.Log, Random: deps.Random, Named: deps.Named, Peers: deps.Peers}
	if deps.Ask != nil {
		d.Ask = func(server uint64, purpose membership.Purpose, question []byte) {
			deps.Ask(server, question, func(b []byte, err error) {
				o.e.box.Post(message{kind: msgAnswer, box: server, err: err, occasion: &occasion{answer: b, purpose: purpose}})
			})
		}
	}
	if deps.Rack != nil {
		d.Rack = func(server int64) (string, bool) { return deps.Rack(o.e.tree, server) }
	}
	if deps.Paused != nil {
		d.Paused = func() bool { return deps.Paused(o.e.tree) }
	}
	return membership.New(membership.Config{
		Server: cfg.Box, Dir: cfg.Dir, Voters: cfg.Voters, Learners: cfg.Learners, Servers: cfg.Servers, Admit: cfg.Admit, AwayMax: cfg.VoterAwayMax,
		VotersMin: cfg.VotersMin, Rules: cfg.Rules, Build: cfg.Build, Heartbeat: cfg.HeartbeatInterval, Beat: cfg.stateBeat(), Unnamed: cfg.unnamed,
		Salvaging: o.e.salvaging,
	}, d, &o.raft, disk)
}

// members are asked by their rules; do does what they want.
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
	case a.Claim:
		o.e.deps.Transport.Send(o.raft.Leader(), append(words(frameClaim, o.raft.ID), o.members.Disk()...), false)
	case !a.Change.Empty():
		o.change(a.Change)
	}
}

// Act is something that the leader has done about who belongs, of its own accord.
type Act struct {
	At   time.Time `json:"at"`
	What string    `json:"what"` // and why
}

// actsMax is how many a leader remembers.
const actsMax = 10

// acted notes an act of this leader's.
func (o *owner) acted(what string) {
	o.e.metrics.acts.Inc()
	o.acts = append(o.acts[max(0, len(o.acts)-actsMax+1):], Act{o.now.Wall, what})
}

// begin takes part in raft from now on, under an id and from the membership that the log begins
// with.
func (o *owner) begin(b *membership.Beginning) {
	conf := raftlog.ConfState{Voters: b.Voters, Learners: b.Learners}
	if err := o.log.Append(raftlog.Batch{ConfState: &conf}); err != nil {
		o.fail(err)
		return
	}
	o.flushes.unsynced = true
	if err := o.become(b.ID, &raftlog.Recovered{ConfState: conf}); err != nil {
		o.fail(err)
		return
	}
	o.members.Began(b)
	if len(b.Voters) == 1 && b.Voters[0] == b.ID || b.ID == slices.Min(b.Voters) {
		_ = o.node.Campaign() // the others are in the same moment: one of them goes first
	}
	o.again = true
}

// become is raft under an id.
func (o *owner) become(id uint64, r *raftlog.Recovered) error {
	disk, err := newStorage(r)
	if err != nil {
		return err
	}
	node, err := raft.NewRawNode(o.e.raftConfig(id, disk, r.Snapshot.Index))
	if err != nil {
		return fmt.Errorf("start raft at index %d: %w", r.Snapshot.Index, err)
	}
	o.disk, o.node = disk, node
	o.raft.ID, o.raft.Conf, o.raft.Log = id, r.ConfState, logs{node, disk}
	o.e.raftID.Store(id)
	return nil
}

// logs is what raft knows of the members' logs.
type logs struct {
	node *raft.RawNode
	disk *storage
}

func (l logs) Committed() uint64 { return l.node.BasicStatus().HardState.GetCommit() }

func (l logs) Last() uint64 {
	last, _ := l.disk.LastIndex() // memory: it does not fail
	return last
}

func (l logs) Each(f func(membership.Progress)) {
	l.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		f(membership.Progress{ID: id, Match: pr.Match, Heard: pr.RecentActive, Streams: pr.State == tracker.StateReplicate})
	})
}

// readMembers takes what the tree says of who belongs. It is called where the tree may say
// something new, by the goroutine that may change it.
func (o *owner) readMembers() error {
	err := o.members.Read(o.e.tree)
	o.again = o.again || o.members.DiskDue()
	return err
}

// reconfigure works a client's reconfig out. The nodes' own is worked out already.
func (w *writes) reconfigure(p *proposal) {
	e := &p.write.Entry
	if e.Kind != znode.KindReconfig || e.Flags&znode.FlagInternal != 0 && len(e.Ops) > 0 {
		return
	}
	if w.members.Reconfigure(e, w.stampNow(), w.reconfiguring()) {
		w.reconfig = p.from
	}
}

// reconfiguring tells whether a client's reconfig has no outcome yet.
func (w *writes) reconfiguring() bool { return w.pending[w.reconfig] != nil }

// change proposes one step of raft's membership.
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
		o.members.Unchanged() // raft was busy
	}
}

// Answer answers a node that asks how it stands to the ensemble. done is called once, on the
// ensemble's goroutine or the caller's, and must not block; nil is no answer.
func (e *Ensemble) Answer(from uint64, question []byte, done func([]byte)) {
	var q membership.Question
	if err := json.Unmarshal(question, &q); err != nil || q.Server != from || len(q.Disk) == 0 || len(q.Disk) > 64 {
		done(nil)
		return
	}
	if err := e.send(message{kind: msgAsk, box: from, occasion: &occasion{question: q, reply: done}}); err != nil {
		done(nil)
	}
}

// respond responds to another server's question.
func (o *owner) respond(q *membership.Question, reply func([]byte)) {
	response := o.answer(q)
	if q.Entries != nil && !q.Cluster && o.members.MaySupply(q) {
		o.e.supply(*q.Entries, response, reply)
		return
	}
	reply(response)
}

// answer judges one who asks.
func (o *owner) answer(q *membership.Question) []byte {
	if q.Cluster {
		b, err := json.Marshal(o.survey())
		if err != nil {
			return nil
		}
		return b
	}
	b, a := o.members.Answer(q, membership.Tree{Rules: o.e.tree.Rules(), Serving: o.e.serving.Load(), Wrong: o.wrong()})
	o.do(a)
	return b
}

// Learner is another server as the leader sees it; ZooKeeper calls all of them so.
type Learner = membership.Learner

// Learners are the other servers in the order of their numbers, as of some tenth of a second ago.
// Nil on a node that does not lead. The slice is shared: it must not be changed.
func (e *Ensemble) Learners() []Learner {
	if all := e.learners.Load(); all != nil {
		return *all
	}
	return nil
}

// learn looks how the others are, when it is time.
func (o *owner) learn() {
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

// KeepKeys has the keys by which the servers authenticate each other, as JSON, kept beside the log.
// It does not block.
func (e *Ensemble) KeepKeys(keys []byte) { e.keys.Store(&keys) }

// KeptKeys returns the keys that were kept if corruption has left this node without a tree, and
// otherwise nil.
func (e *Ensemble) KeptKeys() []byte { return e.keptKeys }

// writeDisk brings the disk's file up to date.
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
