package ensemble

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"cairn/engine/ensemble/znode"
)

// forwardWaitMax is how long a forwarded write waits for its outcome while the leader stays the
// same. After that the leader's response is assumed lost, and the outcome is unknown.
const forwardWaitMax = 5 * time.Second

// streamTermShift is the bit position of the raft term in a stream id. A stream is the ordered
// sequence of writes that a follower forwards to the leader. A leader accepts a stream only in the
// term that the id contains. Older builds number their streams from 1, without a term, and such
// streams are accepted in any term.
const streamTermShift = 32

// uplink is the ordered stream of writes that this node forwards to the leader of one term.
type uplink struct {
	to, term     uint64
	stream, next uint64
	waiting      []origin // forwarded writes in send order; may include completed ones
	gathered     [][]byte // encoded writes not sent yet, batched into one message
	gathering    gathering
}

// forward queues a write for the leader. The write stays pending until this node applies it.
func (w *writes) forward(p *proposal) error {
	u := &w.up
	if u.to == 0 {
		// Open a new stream of forwarded writes. Use w.term rather than the raft library's current
		// term, which may already be a later term whose leader is not the one that w.raft.Leader
		// returns.
		u.to, u.term = w.raft.Leader(), w.term
		u.stream, u.next = max(u.stream+1, u.term<<streamTermShift), 0
	}
	head := binary.BigEndian.AppendUint64(make([]byte, 0, forwardHead+entrySize(&p.write.Entry)), p.from.request)
	data, err := w.encode(p, head[:forwardHead])
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(data[8:], uint32(len(data)-forwardHead))
	p.sent = w.now.Mono
	w.keepPending(p, len(data))
	u.waiting = append(u.waiting, p.from)
	u.gathered = append(u.gathered, data)
	u.gathering.add(w.now.Mono, 0, p.write.Entry.Session, len(data))
	return nil
}

// submit sends the current batch of forwarded writes to the leader, unless the batch is still
// waiting for more writes.
func (u *uplink) submit(w *writes) {
	if len(u.gathered) == 0 || u.gathering.until(w.now.Mono) > w.now.Mono {
		return
	}
	for rest := u.gathered; len(rest) > 0; {
		n, bytes := 0, 0
		for n < min(len(rest), gatherEntriesMax) && (n == 0 || bytes+len(rest[n]) <= gatherBytesMax) {
			bytes += len(rest[n])
			n++
		}
		b := append(make([]byte, 0, 1+3*8+bytes), words(frameForward, u.stream, u.next, w.incarnation)...)
		for _, write := range rest[:n] {
			b = append(b, write...)
		}
		w.e.deps.Transport.Send(u.to, b, false)
		u.next += uint64(n)
		rest = rest[n:]
	}
	u.forget()
}

// forget clears the batch of writes that have not been sent to the leader yet.
func (u *uplink) forget() {
	clear(u.gathered)
	u.gathered = u.gathered[:0]
	u.gathering.startBatch()
}

// follow closes the stream of forwarded writes (see suspend) if the leader or the term has changed.
// The writes already sent on the stream may or may not be committed.
func (u *uplink) follow(w *writes) {
	if u.to != 0 && (u.to != w.raft.Leader() || u.term != w.node.BasicStatus().HardState.GetTerm()) {
		u.suspend(w)
	}
}

// expire closes the stream of forwarded writes, and fails the sent writes, if the oldest write has
// waited for its outcome for forwardWaitMax. It also drops completed writes from the front of the
// queue.
func (u *uplink) expire(w *writes) {
	for len(u.waiting) > 0 {
		p := w.pending[u.waiting[0]]
		if p != nil && w.now.Mono-p.sent < w.e.extend(forwardWaitMax) {
			return
		}
		if p != nil {
			u.end(w)
			return
		}
		u.waiting = u.waiting[1:]
	}
}

// suspend closes the stream of forwarded writes without failing them. Writes that were sent but
// have no outcome yet keep waiting until their outcome is known or they can be retried safely (see
// type held).
func (u *uplink) suspend(w *writes) { w.hold(u.closeStream(w), u.term) }

// end closes the stream of forwarded writes. Writes that were sent but have no outcome yet fail
// with ErrUncertain.
func (u *uplink) end(w *writes) {
	for _, from := range u.closeStream(w) {
		if p := w.removePending(from); p != nil {
			w.abandon(p, ErrUncertain)
		}
	}
}

// closeStream closes the stream of forwarded writes and returns the writes that were sent on it.
// Unsent writes are queued until there is a leader. The next forwarded write opens a new stream.
func (u *uplink) closeStream(w *writes) []origin {
	sent := max(len(u.waiting)-len(u.gathered), 0)
	waiting, unsent := u.waiting[:sent], u.waiting[sent:]
	u.to, u.waiting = 0, nil
	u.forget()
	for _, from := range unsent {
		if p := w.removePending(from); p != nil {
			p.sent = 0
			w.park(p)
		}
	}
	return waiting
}

// refused is called when the leader has rejected a forwarded write without proposing it.
func (w *writes) refused(from origin, reason error) {
	if p := w.pending[from]; p != nil && (reason != ErrNotLeader || !p.holdable()) {
		w.abandon(w.removePending(from), reason)
	}
	if reason == ErrNotLeader && slices.Contains(w.up.waiting, from) {
		w.up.suspend(w) // retry with the current or the next leader
	}
}

// inbound is the stream of writes that another node forwards to this one.
type inbound struct {
	incarnation  uint64
	stream, next uint64
	first        uint64 // request id of the stream's first write
	broken       bool   // a write is missing, so all later writes are rejected
}

// takeForward proposes the writes forwarded by another node, in stream order.
func (w *writes) takeForward(f *peerFrame) {
	s := w.streams[f.from.nodeID]
	if s == nil || s.incarnation != f.from.incarnation || f.stream > s.stream {
		s = &inbound{incarnation: f.from.incarnation, stream: f.stream}
		if len(f.writes) > 0 {
			s.first = f.writes[0].request
		}
		if w.streams == nil {
			w.streams = make(map[uint64]*inbound)
		}
		w.streams[f.from.nodeID] = s
	}
	for i, write := range f.writes {
		from := origin{f.from.nodeID, f.from.incarnation, write.request}
		if err := w.takeWrite(s, f.stream, f.sequence+uint64(i), from, write.entry); err != nil {
			w.refuseForward(from, err)
		}
	}
}

// takeWrite accepts one forwarded write, or returns the reason for rejecting it.
func (w *writes) takeWrite(s *inbound, stream, sequence uint64, from origin, entry *znode.Entry) error {
	switch {
	case stream == s.stream && sequence < s.next:
		return nil // a duplicate
	case stream>>streamTermShift != 0 && stream>>streamTermShift != w.node.BasicStatus().HardState.GetTerm():
		// The follower sent this write to the leader of another term. The follower may have retried
		// the write since, so proposing it now could apply it twice.
		return ErrNotLeader
	case stream < s.stream || s.broken || sequence != s.next || !w.raft.Leads() || w.diverged():
		s.broken = s.broken || stream == s.stream
		return ErrNotLeader
	}
	s.next++
	if entry.Kind == znode.KindSetRules {
		// Followers may not forward this kind of entry, which switches the tree to a newer version
		// of the apply semantics. Only the leader proposes it, after checking that every member's
		// build supports that version.
		return ErrNotLeader
	}
	p := &proposal{write: Write{Entry: *entry}, from: from}
	if w.route() == routePark {
		return w.parkForward(p)
	}
	return w.offer(p)
}

// parkForward queues a forwarded write until this node, as the new leader, has applied every entry
// committed before its term.
func (w *writes) parkForward(p *proposal) error {
	if err := w.admit(p); err != nil {
		return err
	}
	w.park(p)
	return nil
}

// refuseForward tells the forwarding node that its write was not proposed. After ErrNotLeader, the
// later writes of the same stream (the node's ordered sequence of forwarded writes) are rejected
// too, so that they cannot overtake the rejected write.
func (w *writes) refuseForward(from origin, err error) {
	s := w.streams[from.nodeID]
	if s != nil && s.incarnation == from.incarnation && from.request >= s.first && errors.Is(err, ErrNotLeader) {
		s.broken = true
	}
	w.e.deps.Transport.Send(from.nodeID, append(words(frameRefused, from.incarnation, from.request), refusalNumber(err)), false)
}
