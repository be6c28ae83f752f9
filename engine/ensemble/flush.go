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
	unsynced  bool          // something appended since then needs a flush
	vote      uint64        // from the last appended hard state
	acked     acknowledged
	last      uint64 // index of the last appended entry
	asked     uint64 // value of last when the last flush was requested
	done      flushTimes
}

// flushTimes records when the most recent flushes completed and the last entry that each covered,
// newest first.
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

// sendAfterFlush sends responses once everything appended before them is durable. A new commit
// index alone does not cause a flush, because the leader resends it; it is written with the next
// flush.
func (f *flushes) sendAfterFlush(responses []*pb.Message) {
	switch {
	case f.unsynced:
		f.unflushed = append(f.unflushed, responses...)
	case f.flushing: // the current flush covers everything they acknowledge
		f.inFlight = append(f.inFlight, responses...)
	default:
		f.respond(responses)
	}
}

// flush requests a flush from the syncer. If one is in progress, the next is requested when it
// completes.
func (f *flushes) flush() {
	if f.flushing || !f.unsynced || f.over || f.now.Mono < f.disk.device.retryAt {
		return
	}
	f.flushing, f.unsynced = true, false
	if f.appended > 0 {
		f.e.metrics.flushed.Add(int64(f.appended))
	}
	f.appended, f.flushedAt, f.asked = 0, f.now.Mono, f.last
	f.inFlight, f.unflushed = f.unflushed, f.inFlight[:0]
	inbox := f.e.inbox
	f.e.deps.Syncer.Submit(syncer.Raft, f.log, func(err error) { inbox.Post(message{kind: msgFlushed, err: err}) })
}

// flushed sends the responses that waited for the completed flush.
func (o *owner) flushed(err error) {
	o.flushes.flushing = false
	o.e.metrics.flushes.Add((o.now.Mono - o.flushes.flushedAt).Milliseconds())
	if o.awaitSpace(err) {
		return
	}
	if err != nil {
		o.fail(err)
		return
	}
	o.flushes.done.add(o.flushes.asked, o.now.Mono)
	responses := o.flushes.inFlight
	o.flushes.respond(responses)
	clear(responses)
	o.flushes.inFlight = responses[:0]
}

// respond delivers the responses that were attached to a storage message.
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
		// Raft is relaying a read index request from a node that mistook this one for the leader.
		// Nodes send only their own messages, so drop it; the requester retries.
		return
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

// again reports whether m duplicates an acknowledgement sent within the last half heartbeat, and
// otherwise records m. Raft acknowledges every append, even one that only advances the commit
// index, and under load these are a third of a follower's messages. Dropping a duplicate is safe:
// if the leader missed the original, it retries on every heartbeat and gets a response.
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
