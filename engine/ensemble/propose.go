package ensemble

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/znode"
)

// proposal tracks one write from its arrival until it is applied or fails. The leader also creates
// proposals for writes that other nodes forward. Those have no done callback, because the
// forwarding node responds to the client.
type proposal struct {
	write Write
	from  origin
	done  func(Applied, error)
	// The grant callback and the client connection (out) are set only for a write that creates a
	// session. The connection owns the session as soon as the session exists.
	grant  func(Grant, error)
	out    Outbox
	bytes  int64
	growth int64
	// offered is when this node proposed the write as leader.
	offered time.Duration
	// kept is the time at which the write became durable on this node, or 0 if the write was
	// committed before this node had flushed it.
	kept time.Duration
	// sent is when the write was forwarded to the leader, or 0 if this node proposed it.
	sent time.Duration
	// own is true for a write of the raft loop itself, for which no caller waits.
	own bool
}

// writes tracks this node's in-flight writes and, on the leader, those forwarded by other nodes.
type writes struct {
	*loop

	// The gathered field below holds the entries for the next log append, and the pending field
	// holds all in-flight proposals.
	incarnation   uint64 // distinguishes this process's request ids from earlier processes'
	nextRequest   uint64
	gathered      []*pb.Entry
	gathering     gathering
	pending       map[origin]*proposal
	pendingBytes  int64
	pendingGrowth int64 // how much the pending writes may grow the tree
	time          leaderTime

	parked   []*proposal // writes waiting for a leader, in order of arrival
	paused   bool        // a leadership transfer is in progress, so new writes are queued
	held     held
	ledTerm  uint64 // last term in which this node was the leader
	reconfig origin // the most recently proposed client reconfig
	settling []settling

	up      uplink              // the writes that this node forwards to the leader
	streams map[uint64]*inbound // the writes that other nodes forward here, by node id
}

// Each entry in the raft log starts with a header of originBytes that identifies the write's
// origin. The header holds a version byte, the node id, a random id of the node's process (the
// incarnation) and the request id. A node uses the header to find the local proposal, if any, that
// waits for the entry's outcome.
const (
	originVersion = 1
	originBytes   = 1 + 3*8
)

type origin struct{ nodeID, incarnation, request uint64 }

func (o origin) append(dst []byte) []byte {
	dst = append(dst, originVersion)
	dst = binary.BigEndian.AppendUint64(dst, o.nodeID)
	dst = binary.BigEndian.AppendUint64(dst, o.incarnation)
	return binary.BigEndian.AppendUint64(dst, o.request)
}

// decodeOrigin decodes the origin header of a log entry.
func decodeOrigin(b []byte) (origin, error) {
	if len(b) < originBytes || b[0] != originVersion {
		return origin{}, fmt.Errorf("entry of length %d does not start with a version %d origin header", len(b), originVersion)
	}
	return origin{binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:]), binary.BigEndian.Uint64(b[17:])}, nil
}

// decodeProposal decodes a log entry's origin and write. The returned entry may alias b.
func decodeProposal(b []byte) (origin, *znode.Entry, error) {
	o, err := decodeOrigin(b)
	if err != nil {
		return o, nil, err
	}
	e := &znode.Entry{}
	return o, e, e.Unmarshal(b[originBytes:])
}

// propose routes a write that originated on this node. The leader proposes it, and a follower
// forwards it. If there is no leader but one is expected soon, the write is queued.
func (w *writes) propose(p *proposal) {
	if err := w.admit(p); err != nil {
		w.abandon(p, err)
		return
	}
	p.from = origin{w.e.cfg.NodeID, w.incarnation, w.nextRequest}
	w.nextRequest++
	switch w.route() {
	case routeLead:
		if err := w.offer(p); err != nil {
			w.abandon(p, err)
		}
	case routeForward:
		if err := w.forward(p); err != nil {
			w.abandon(p, err)
		}
	case routePark:
		w.park(p)
	default:
		w.abandon(p, ErrNoQuorum)
	}
}

// park queues a write until there is a leader to propose it.
func (w *writes) park(p *proposal) {
	p.bytes = int64(entrySize(&p.write.Entry))
	w.pendingBytes += p.bytes
	w.parked = append(w.parked, p)
}

// route says how a write is handled in this node's current state.
type route uint8

const (
	routeNone    route = iota // reject: no leader is known or expected
	routeLead                 // propose: this node is the leader and is caught up
	routeForward              // forward: another node is the leader
	routePark                 // queue: a leader is expected soon
)

func (w *writes) route() route {
	switch {
	case w.diverged():
		return routeNone
	case w.paused:
		return routePark
	case w.raft.Ready:
		return routeLead
	case w.raft.Follows():
		return routeForward
	case w.raft.Leads() || w.e.serving.Load():
		return routePark // an election is in progress, and clients are still connected
	}
	return routeNone
}

// unpark proposes or forwards, in order, the writes that were waiting for a leader. If no leader is
// expected any longer, it rejects them.
func (w *writes) unpark() {
	if len(w.parked) == 0 || w.route() == routePark {
		return
	}
	parked := w.parked
	w.parked = nil
	for _, p := range parked {
		w.pendingBytes -= p.bytes
		if p.from.nodeID == w.e.cfg.NodeID {
			w.propose(p)
		} else if err := w.offer(p); err != nil {
			w.refuseForward(p.from, err)
		}
	}
}

// dropParkedForwards drops the queued writes that other nodes forwarded, because this node can no
// longer propose them.
func (w *writes) dropParkedForwards() {
	w.parked = slices.DeleteFunc(w.parked, func(p *proposal) bool {
		if p.from.nodeID == w.e.cfg.NodeID {
			return false
		}
		w.pendingBytes -= p.bytes
		return true
	})
}

// admit returns an error if the in-flight limits are reached or the requesting connection no longer
// owns its session.
func (w *writes) admit(p *proposal) error {
	if n := len(w.pending) + len(w.parked); n >= w.e.cfg.Limits.ProposalsMax {
		return fmt.Errorf("too many proposals in flight (%d): %w", n, ErrFull)
	}
	if size := int64(entrySize(&p.write.Entry)); w.pendingBytes+size > w.e.cfg.Limits.ProposalsBytesMax {
		return fmt.Errorf("too much data in flight (%d bytes of proposals): %w", w.pendingBytes, ErrFull)
	}
	return w.holds(&p.write)
}

// offer runs on the leader. It validates and timestamps a local or forwarded write, and adds it to
// the batch for the next append.
func (w *writes) offer(p *proposal) error {
	w.reconfigure(p)
	if err := w.checkLimits(p); err != nil {
		return err
	}
	w.stamp(p)
	data, err := w.encode(p, p.from.append(make([]byte, 0, originBytes+entrySize(&p.write.Entry))))
	if err != nil {
		return err
	}
	w.keepPending(p, len(data))
	w.gathered = append(w.gathered, &pb.Entry{Data: data})
	waited := time.Duration(0)
	if p.from.nodeID != w.e.cfg.NodeID {
		waited = w.gathering.delay
	}
	w.gathering.add(w.now.Mono, waited, p.write.Entry.Session, len(data))
	p.offered = w.now.Mono
	w.e.metrics.proposals.Inc()
	if !p.write.Entry.WritesSecret() { // any client can read the sizes with srvr
		w.e.metrics.proposalSize(len(data))
	}
	return nil
}

// encode appends the encoded write to the header bytes in head. Every node must be able to apply
// every entry in the log, so a write that does not decode is rejected here.
func (w *writes) encode(p *proposal, head []byte) ([]byte, error) {
	data := p.write.Entry.Marshal(head)
	if len(data) > w.e.cfg.Limits.ProposalBytesMax {
		return nil, fmt.Errorf("write of %d bytes: %w", len(data), ErrTooLarge)
	}
	if err := new(znode.Entry).Unmarshal(data[len(head):]); err != nil {
		return nil, fmt.Errorf("the encoded write cannot be decoded: %w: %w", ErrTooLarge, err)
	}
	return data, nil
}

func (w *writes) keepPending(p *proposal, bytes int) {
	p.bytes = int64(bytes)
	w.pending[p.from] = p
	w.pendingBytes += p.bytes
	w.pendingGrowth += p.growth
}

// checkLimits returns an error if a write would exceed the leader's limits on proposals, sessions,
// disk space or tree size.
func (w *writes) checkLimits(p *proposal) error {
	if len(w.pending) >= w.e.cfg.Limits.ProposalsMax {
		return fmt.Errorf("too many proposals in flight (%d): %w", len(w.pending), ErrFull)
	}
	entry := &p.write.Entry
	if entry.Kind == znode.KindCreateSession {
		if n := w.e.tree.SessionCount() + len(w.pending); n >= w.e.cfg.Limits.SessionsMax {
			return fmt.Errorf("session limit reached (%d open or pending): %w", n, ErrFull)
		}
		return nil // allowed even if the tree is full: a client needs a session to delete znodes
	}
	p.growth = w.e.tree.WouldGrow(entry)
	if err := w.checkSpace(entry, p.growth); err != nil || p.growth == 0 {
		return err
	}
	budget, used := w.e.cfg.Limits.TreeBytesMax, w.e.tree.Bytes()+w.pendingGrowth
	switch {
	case entry.Kind == znode.KindStage:
		// This entry belongs to a restore, which builds a new tree that will replace the current
		// tree. So count the size of the new tree instead of the current one.
		used += w.e.tree.StagedBytes() - w.e.tree.Bytes()
	case entry.Flags&znode.FlagInternal != 0:
		// Internal writes get extra headroom, so that a tree filled by clients cannot block updates
		// to cluster metadata.
		budget += budget / 8
	}
	if used+p.growth > budget {
		return fmt.Errorf("%d of %d bytes are used, and the write needs %d more: %w", used, budget, p.growth, ErrTreeFull)
	}
	return nil
}

// session returns the id of the requesting session, whether local or global.
func (w *Write) session() int64 {
	if w.Local != 0 {
		return w.Local
	}
	return w.Entry.Session
}

// holds returns ErrSessionMoved if the requesting connection no longer owns the session. A write
// from a closed session passes this check, and is rejected later, when it is applied to the tree.
func (w *writes) holds(write *Write) error {
	session, from := write.session(), write.From
	if from == nil {
		return nil
	}
	w.e.mu.RLock()
	defer w.e.mu.RUnlock()
	if a := w.e.attached[session]; a != nil && a.out == from && !a.refused {
		a.requested = w.nextRequest
		return nil
	}
	if _, open := w.e.tree.Session(session); !open && write.Local == 0 {
		return nil
	}
	return fmt.Errorf("session 0x%x: %w", session, ErrSessionMoved)
}

// stamp sets the entry's fields that the leader is responsible for.
func (w *writes) stamp(p *proposal) {
	e := &p.write.Entry
	e.TimeMs = w.timeOf(e)
	if e.Kind != znode.KindSetRules {
		e.Rules = w.e.tree.Rules()
	}
	if e.Kind != znode.KindExpireSession && e.Kind != znode.KindExpireNode {
		e.NodeID = p.from.nodeID
	}
	e.Flags |= w.e.cfg.Flags
}

// stampNow returns the timestamp for a new entry, in Unix milliseconds.
func (w *writes) stampNow() int64 { return w.time.now(w.now, w.e.tree.TimeMs()) }

// entrySize estimates the encoded size of an entry.
func entrySize(e *znode.Entry) int {
	n := 96 + len(e.Data)
	for i := range e.Ops {
		n += 48 + len(e.Ops[i].Path) + len(e.Ops[i].Data) + 48*len(e.Ops[i].ACL)
	}
	return n + 64*len(e.Auth)
}

// submit passes the batched writes to raft or to the leader, unless the batch is still waiting for
// more. Writes that raft drops were never appended, and fail with ErrNotLeader.
func (w *writes) submit(f *flushes) {
	if len(w.gathered) > 0 && (w.route() != routeLead || w.submitAt(f) <= w.now.Mono) {
		w.submitNow()
	}
	w.up.submit(w)
}

// submitAt returns the time at which the leader's batch is due.
func (w *writes) submitAt(f *flushes) time.Duration {
	if f.flushing && !w.raft.VotesAlone() {
		return w.gathering.untilFlushed(w.now.Mono, f.flushedAt)
	}
	return w.gathering.until(w.now.Mono)
}

func (w *writes) submitNow() {
	if len(w.gathered) == 0 || w.over {
		return
	}
	entries := w.gathered
	w.gathered = nil
	w.gathering.startBatch()
	if err := w.node.Step(&pb.Message{Type: pb.MsgProp.Enum(), From: new(w.raft.ID), Entries: entries}); err == nil {
		return
	}
	for _, entry := range entries {
		from, err := decodeOrigin(entry.GetData())
		if p := w.removePending(from); err == nil && p != nil {
			w.decline(p, ErrNotLeader)
		}
	}
}

// internal proposes a write on behalf of the node itself rather than a client. The done callback
// may be nil.
func (w *writes) internal(e znode.Entry, done func(Applied, error)) {
	if done == nil {
		done = func(Applied, error) {}
	}
	e.Flags |= znode.FlagInternal
	w.propose(&proposal{write: Write{Entry: e}, done: done, own: true})
}

// ensureSecret gives a new tree the secret from which session passwords are derived.
func (o *owner) ensureSecret() {
	if o.secretRun || o.e.tree.HasSecret() {
		return
	}
	secret := make([]byte, 32)
	if _, err := io.ReadFull(o.e.deps.Random, secret); err != nil {
		o.fail(fmt.Errorf("generate the cluster's session secret: %w", err))
		return
	}
	o.secretRun = true
	o.writes.internal(znode.Entry{Kind: znode.KindSetSecret, Data: secret}, func(Applied, error) { o.secretRun = false })
}
