package ensemble

import (
	"fmt"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"cairn/engine/ensemble/quorum"
	"cairn/platform/syncer"
)

// flushes holds the raft responses that wait for the current log flush or the next one.
type flushes struct {
	*loop

	flushing  bool
	inFlight  []*pb.Message
	unflushed []*pb.Message
	appended  int           // entries appended since the last flush was requested
	flushedAt time.Duration // when the last flush was requested
	unsynced  bool          // an append since the last flush request needs a flush
	vote      uint64        // the vote in the last appended hard state
	acked     acknowledged
	last      uint64 // index of the last appended entry
	requested uint64 // index of the last entry that the latest flush request covers
	done      flushTimes
}

// flushTimes is the history of recent flushes, newest first. Each element holds a flush's
// completion time and the index of the last entry that it covered.
type flushTimes [32]struct {
	index uint64
	at    time.Duration
}

// add records a completed flush.
func (t *flushTimes) add(index uint64, at time.Duration) {
	copy(t[1:], t[:])
	t[0].index, t[0].at = index, at
}

// when returns the time at which the entry at index became durable, or 0 if it is not durable yet.
// For an entry older than the history, it returns the oldest recorded time.
func (t *flushTimes) when(index uint64) (at time.Duration) {
	for i := range t {
		if t[i].index < index {
			break
		}
		at = t[i].at
	}
	return at
}

// sendAfterFlush sends raft responses once everything appended before them is durable. A hard state
// that changes only the commit index does not cause a flush, because the leader resends the commit
// index anyway. Such a hard state reaches the disk with the next flush.
func (f *flushes) sendAfterFlush(responses []*pb.Message) {
	if len(f.unflushed)+len(f.inFlight) >= unflushedMax {
		responses = f.withoutRepeatable(responses)
	}
	switch {
	case f.unsynced:
		f.unflushed = append(f.unflushed, responses...)
	case f.flushing: // the running flush covers all that these responses acknowledge
		f.inFlight = append(f.inFlight, responses...)
	default:
		f.respond(responses)
	}
}

// flush asks the syncer to flush the log. If a flush is already running, flush does nothing, and
// the raft loop calls it again after the running flush completes.
func (f *flushes) flush() {
	if f.flushing || !f.unsynced || f.over || f.now.Mono < f.disk.device.retryAt {
		return
	}
	f.flushing, f.unsynced = true, false
	if f.appended > 0 {
		f.e.metrics.flushed.Add(int64(f.appended))
	}
	f.appended, f.flushedAt, f.requested = 0, f.now.Mono, f.last
	f.inFlight, f.unflushed = f.unflushed, f.inFlight[:0]
	inbox := f.e.inbox
	f.e.deps.Syncer.Submit(syncer.Raft, f.log, func(err error) { inbox.Post(message{kind: msgFlushed, err: err}) })
}

// flushed is called when a log flush has completed. It sends the raft responses that waited for the
// flush.
func (o *owner) flushed(err error) {
	o.flushes.flushing = false
	o.e.metrics.flushes.Add((o.now.Mono - o.flushes.flushedAt).Milliseconds())
	o.elections.flushed(o.now.Mono - o.flushes.flushedAt)
	if o.awaitSpace(err) {
		return
	}
	if err != nil {
		o.fail(err)
		return
	}
	o.flushes.done.add(o.flushes.requested, o.now.Mono)
	responses := o.flushes.inFlight
	o.flushes.respond(responses)
	clear(responses)
	o.flushes.inFlight = responses[:0]
}

// respond delivers the responses that raft attached to a local append or apply request, either to
// this node's raft or to another node.
func (f *flushes) respond(responses []*pb.Message) {
	for _, m := range responses {
		if m.GetTo() == f.raft.ID {
			_ = f.node.Step(m)
		} else {
			f.transmit(m)
		}
	}
}

// transmit passes a raft message to the transport.
func (f *flushes) transmit(m *pb.Message) {
	transport := f.e.deps.Transport
	if transport == nil {
		return
	}
	if m.GetFrom() != f.raft.ID {
		// Raft is relaying a read index request from a node that mistook this node for the leader.
		// Nodes never relay messages, so drop the request; the requester retries.
		return
	}
	if m.GetType() == pb.MsgPreVote && f.members.Mute() {
		return // raft's own timeout has started this campaign
	}
	if m.GetType() == pb.MsgAppResp && f.acked.again(f, m) {
		return
	}
	b, err := proto.Marshal(m)
	if err != nil {
		f.failLater(fmt.Errorf("encode a raft message of type %v: %w", m.GetType(), err))
		return
	}
	to := quorum.ServerOf(m.GetTo())
	switch m.GetType() {
	case pb.MsgSnap:
		index := m.GetSnapshot().GetMetadata().GetIndex()
		f.e.metrics.sent.Inc()
		f.disk.sending[to], f.disk.catchingUp[m.GetTo()] = m.GetTo(), index
		f.disk.awaited = nothingHeld
		transport.SendSnapshot(to, index, append([]byte{frameRaft}, b...))
	case pb.MsgHeartbeat, pb.MsgHeartbeatResp, pb.MsgVote, pb.MsgVoteResp, pb.MsgPreVote, pb.MsgPreVoteResp, pb.MsgTimeoutNow,
		pb.MsgReadIndex, pb.MsgReadIndexResp:
		transport.Send(to, append([]byte{frameRaft}, b...), true)
	default:
		transport.Send(to, append([]byte{frameRaft}, b...), false)
	}
}

// acknowledged is the last append acknowledgement sent to the leader.
type acknowledged struct {
	to, term, index uint64
	at              time.Duration
}

// again reports whether the append response m duplicates an acknowledgement that was sent within
// the last half heartbeat. If it does not, again remembers m.
//
// Raft acknowledges every append, even an append that only advances the commit index, and under
// load such duplicates are a third of a follower's messages. Dropping a duplicate is safe: if the
// leader missed the original, it retries on every heartbeat and gets a response.
func (a *acknowledged) again(f *flushes, m *pb.Message) bool {
	if m.GetReject() {
		*a = acknowledged{}
		return false
	}
	now := acknowledged{m.GetTo(), m.GetTerm(), m.GetIndex(), f.now.Mono}
	if now.to == a.to && now.term == a.term && now.index == a.index && now.at-a.at < f.e.cfg.HeartbeatInterval/2 {
		return true
	}
	*a = now
	return false
}
