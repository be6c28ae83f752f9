package ensemble

import (
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/raftlog"
)

// drain processes raft's Ready structs until none is left. Log appends are only queued here: the
// syncer flushes them in the background, and appends that arrive during a flush join the next
// flush.
func (o *owner) drain() {
	for !o.ends() && o.node.HasReady() {
		rd := o.node.Ready()
		if rd.SoftState != nil {
			o.changeRole(rd.SoftState)
		}
		o.writes.up.follow(o.writes)
		for _, state := range rd.ReadStates {
			o.reads.confirmed(state.RequestCtx, state.Index)
		}
		var sent heartbeats
		for _, m := range rd.Messages {
			switch m.GetTo() {
			case raft.LocalAppendThread:
				o.append(m)
			case raft.LocalApplyThread:
				o.apply(m.GetEntries())
				o.flushes.respond(m.GetResponses())
			default:
				if !sent.repeats(m) {
					o.flushes.transmit(m)
				}
			}
		}
		o.completeReads()
	}
	o.flushes.flush()
}

// append queues the snapshot, entries and hard state that raft needs to persist.
func (o *owner) append(m *pb.Message) {
	if m.GetSnapshot() != nil {
		if err := o.install(m); err != nil {
			o.fail(err)
			return
		}
	}
	o.appendedAt = o.now.Mono
	o.history.beforeAppend(m.GetEntries())
	batch := raftlog.Batch{Entries: logEntries(m.GetEntries())}
	for _, e := range m.GetEntries() {
		o.snap.logBytes += int64(len(e.GetData()))
	}
	promised := len(m.GetEntries()) > 0
	o.flushes.appended += len(m.GetEntries())
	if promised {
		last := m.GetEntries()[len(m.GetEntries())-1]
		o.flushes.last, o.raft.LastTerm = last.GetIndex(), last.GetTerm()
		batch.Promises = o.members.Comparison.UnsavedPromises()
	}
	if o.raft.Follows() {
		o.e.metrics.received.Add(len(m.GetEntries()))
	}
	if m.Term != nil {
		batch.HardState = &raftlog.HardState{Term: m.GetTerm(), Vote: m.GetVote(), Commit: m.GetCommit()}
		if m.GetTerm() != o.term {
			o.elections.pace.beganTerm(o.now.Mono, o.elections.foundAt >= o.elections.voted)
		}
		if m.GetTerm() != o.term || m.GetVote() != o.flushes.vote {
			promised, o.elections.voted = true, o.now.Mono
			if v := m.GetVote(); v != raft.None && v != o.raft.ID {
				// This node has just voted for another candidate, so cancel its own campaign. The
				// candidate may be waiting for a flush, and campaigning now would disrupt the
				// election.
				o.elections.campaignAt = 0
			}
		}
		o.term, o.flushes.vote, o.conflicts.committed = m.GetTerm(), m.GetVote(), m.GetCommit()
	}
	if err := o.log.Append(batch); err != nil {
		o.fail(err)
		return
	}
	if err := o.disk.add(m.GetEntries()); err != nil {
		o.fail(err)
		return
	}
	o.flushes.unsynced = o.flushes.unsynced || promised
	o.flushes.sendAfterFlush(m.GetResponses())
}

// logEntries converts raft's entries to raftlog entries without copying their data.
func logEntries(entries []*pb.Entry) []raftlog.Entry {
	out := make([]raftlog.Entry, len(entries))
	for i, e := range entries {
		out[i] = raftlog.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Type: uint8(e.GetType()), Data: e.GetData()}
	}
	return out
}
