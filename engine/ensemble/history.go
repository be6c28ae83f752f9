package ensemble

import (
	"encoding/binary"
	"io"
	"math"
	"path"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
	"cairn/engine/storage/quarantine"
)

// forkTerms is the least number of terms that a voter skips when it stops waiting for the other
// voters' logs. It skips up to twice as many, at random. That has three effects:
//
//   - The next leader's term is not one that the voters have used before and forgotten, so entries
//     with the same index and term remain equal.
//   - The new history wins elections against the log of the absent voter.
//   - The log shows where an absent voter's entries may have been lost (quorum.Fork).
const forkTerms = 1024

// recordPause is the delay before a failed write of forks or incidents is retried.
const recordPause = time.Second

// history records forks and incidents in the tree, where they outlive this node's log, and where
// all nodes see them.
type history struct {
	*loop
	writes *writes

	appliedTerm uint64       // the term of the last applied entry
	forks       quorum.Forks // applied forks that the tree may not have yet
	writing     bool
	retryAt     time.Duration
}

func forksIn(t *znode.Tree) quorum.Forks {
	data, _, _ := t.Peek(quorum.PathForks)
	return quorum.ParseForks(data)
}

// skipTerms raises this node's term if the next election may lose entries.
func (h *history) skipTerms() {
	if !h.members.Comparison.Forks() {
		return
	}
	var random [2]byte
	_, _ = io.ReadFull(h.e.deps.Random, random[:]) // any number will do after an error
	term := h.node.BasicStatus().HardState.GetTerm() + forkTerms + uint64(binary.BigEndian.Uint16(random[:]))%forkTerms
	// Raft adopts the term of any message, and a follower then ignores this one.
	_ = h.node.Step(&pb.Message{Type: pb.MsgAppResp.Enum(), From: new(raft.LocalApplyThread), Term: &term})
}

// noteApplied finds the forks among entries that have been applied.
func (h *history) noteApplied(entries []*pb.Entry) {
	for _, e := range entries {
		if e.GetTerm() >= h.appliedTerm+forkTerms {
			h.forks = h.forks.With(quorum.Forks{{Index: e.GetIndex(), Term: e.GetTerm()}})
		}
		h.appliedTerm = e.GetTerm()
	}
}

// keepReplaced is called before the entries from the given index on are replaced by those of a
// leader. None of them is known to be committed. But a node saves the commit index only with the next
// entry, so after a fork, they may include acknowledged writes.
func (h *history) keepReplaced(from uint64) {
	last := h.raft.Log.Last()
	entries, err := h.disk.Entries(from, last+1, math.MaxUint64)
	if err != nil || !slices.ContainsFunc(entries, func(e *pb.Entry) bool { return len(e.GetData()) > 0 }) {
		return
	}
	dir := h.e.cfg.Dir
	kept, err := quarantine.Copy(h.e.deps.FS, dir, path.Join(dir, raftlog.Directories[0], h.log.Synced().File))
	h.e.deps.Observer.Log.Warn("replacing raft entries that may have been acknowledged; the leader was elected without comparing its log with this node's",
		"first", from, "last", last, "kept", kept, "error", err)
	h.members.Incidents.Report(quorum.IncidentUnconfirmed, from, last, kept)
}

// beforeAppend is called with the entries that raft is about to append.
func (h *history) beforeAppend(entries []*pb.Entry) {
	if len(entries) == 0 || entries[0].GetIndex() > h.raft.Log.Last() {
		return
	}
	if first := entries[0]; first.GetTerm() >= h.termAt(first.GetIndex())+forkTerms {
		h.keepReplaced(first.GetIndex())
	}
}

// beforeInstall is called with the tree and the term of a snapshot that is about to replace the log.
func (h *history) beforeInstall(tree *znode.Tree, term uint64) {
	if from, excluded := forksIn(tree).Excludes(h.raft.Log.Last(), h.raft.LastTerm); excluded {
		h.keepReplaced(from)
	}
	h.appliedTerm, h.forks = term, nil
}

// record writes what the tree lacks: forks on the leader, and each node's own incidents.
func (h *history) record() {
	if h.writing || h.now.Mono < h.retryAt {
		return
	}
	if h.raft.Ready && len(h.forks) > 0 {
		known := forksIn(h.e.tree)
		all := known.With(h.forks)
		if slices.Equal(all, known) {
			h.forks = nil
			return
		}
		h.write(quorum.PathForks, all.Marshal(), func() {})
		return
	}
	if own := h.members.Incidents.Unreported(); len(own) > 0 && h.e.serving.Load() {
		data, _, _ := h.e.tree.Peek(quorum.PathIncidents)
		h.write(quorum.PathIncidents, quorum.ParseIncidents(data).With(own...).Marshal(), func() { h.members.Incidents.Reported(len(own)) })
	}
}

// write replaces the data of a znode, unless another node has changed it in the meantime.
func (h *history) write(path string, data []byte, written func()) {
	_, stat, _ := h.e.tree.Peek(path)
	ops := []jute.Op{{Type: znode.OpEnsure, Path: path}, {Type: jute.OpSetData, Path: path, Data: data, Version: stat.Version}}
	h.writing = true
	h.writes.internal(znode.Entry{Kind: znode.KindMulti, Ops: ops}, func(out Applied, err error) {
		h.writing = false
		if err != nil || out.Err != jute.OK {
			h.retryAt = h.now.Mono + recordPause
			return
		}
		written()
	})
}
