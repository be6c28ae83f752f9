package repair

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
)

// RecoveryZxids is what is added to the zxid when an ensemble is recovered from a single server's
// data. New zxids are then above any zxid that the lost servers may have acknowledged.
const RecoveryZxids = 1 << 32

// gapMin is the least gap of Survivor.Advance. The gap is random, so that two recoveries differ.
const gapMin = 1 << 16

// Recovery describes the result of recovering an ensemble from a single server's data.
type Recovery struct {
	NodeID       uint64   `json:"Box"`
	RaftID       uint64   `json:"RaftID"`
	Zxid         int64    `json:"Zxid"`    // the tree's zxid after the recovery
	Entries      uint64   `json:"Entries"` // log entries that were kept although they may not be committed
	Nodes        int      `json:"Nodes"`
	ServersAway  []uint64 `json:"ServersAway"` // servers that must rejoin with empty directories
	IndexOfStart uint64   `json:"IndexOfStart"`
}

// Survivor is a stopped node from whose disk the ensemble is recovered after the other servers are
// permanently lost.
type Survivor struct {
	Server uint64
	Disk   *membership.Disk
	Log    *raftlog.Log
	Found  *raftlog.Recovered
	Tree   *znode.Tree // loaded from the newest snapshot
	Random io.Reader
	// The Replay function applies an existing log entry to Tree. The Apply function applies a new
	// entry that the recovery generates.
	Replay func(*raftlog.Entry) error
	Apply  func(*znode.Entry) znode.Outcome
	// ChunkBytes is the approximate size of each write to the new snapshot.
	ChunkBytes int
	// Advance, if not nil, returns the operations that raise the counters in the tree by a gap, so that
	// no value is used again that the lost servers may have used.
	Advance func(t *znode.Tree, gap int32) []jute.Op
}

// Recover makes the node the only voter of its ensemble. Nothing on disk changes until the new
// snapshot is complete. Afterwards the caller must save member.json with s.Disk.Write.
func (s *Survivor) Recover() (Recovery, error) {
	if s.Found.Fresh {
		return Recovery{}, errors.New("this directory has no raft log to recover from")
	}
	id := raftlog.SnapshotID{Index: s.Found.Snapshot.Index, Term: max(s.Found.HardState.Term, s.Found.Snapshot.Term)}
	out := Recovery{NodeID: s.Server}
	for i := range s.Found.Entries {
		e := &s.Found.Entries[i]
		id.Index, id.Term = e.Index, max(id.Term, e.Term)
		if e.Index > s.Found.HardState.Commit {
			out.Entries++
		}
		if err := s.Replay(e); err != nil {
			return out, fmt.Errorf("replay entry %d: %w", e.Index, err)
		}
	}
	id.Index++
	id.Term++
	own, err := s.voteAlone(&out, id.Index-1)
	if err != nil {
		return out, err
	}
	out.RaftID, out.Zxid, out.Nodes, out.IndexOfStart = own, s.Tree.Zxid(), s.Tree.NodeCount(), id.Index
	return out, s.writeSnapshot(raftlog.SnapshotMeta{SnapshotID: id, ConfState: raftlog.ConfState{Voters: []uint64{own}}})
}

// voteAlone updates the tree for the recovery: the ensemble gets a new id, and every server gets a
// new raft id, so the other servers must rejoin. It returns this node's new raft id.
func (s *Survivor) voteAlone(out *Recovery, lastIndex uint64) (uint64, error) {
	roster, servers, err := s.alone()
	if err != nil {
		return 0, err
	}
	identity, err := membership.Renamed(s.Tree, s.Random)
	if err != nil {
		return 0, err
	}
	if len(identity.Was) > 0 {
		identity.Ends[identity.Was[0]] = lastIndex
	}
	own, _ := roster.Member(s.Server)
	roster, _ = roster.Claim(own.Raft, s.Disk.Name)
	ops := append(membership.RosterOps(roster), membership.IdentityOps(identity, -1)...)
	advances, err := s.advances()
	if err != nil {
		return 0, err
	}
	for _, entry := range append([]znode.Entry{
		{Kind: znode.KindAdvanceZxid, Flags: znode.FlagInternal, Zxid: s.Tree.Zxid() + RecoveryZxids},
		{Kind: znode.KindReconfig, Flags: znode.FlagInternal, Data: []byte(servers.Lines()), Ops: ops},
	}, advances...) {
		entry.Rules, entry.TimeMs = s.Tree.Rules(), s.Tree.TimeMs()
		if got := s.Apply(&entry); got.Err != jute.OK {
			return 0, fmt.Errorf("apply a recovery entry of kind %d: %w", entry.Kind, got.Err)
		}
	}
	for _, other := range servers.Servers {
		if uint64(other.ID) != s.Server {
			out.ServersAway = append(out.ServersAway, uint64(other.ID))
		}
	}
	s.Disk.Raft, s.Disk.Ensemble = own.Raft, identity.ID
	return own.Raft, nil
}

func (s *Survivor) advances() (entries []znode.Entry, _ error) {
	var random uint16
	if err := binary.Read(s.Random, binary.BigEndian, &random); err != nil || s.Advance == nil {
		return nil, err
	}
	for _, op := range s.Advance(s.Tree, gapMin+int32(random)) {
		entries = append(entries, znode.Entry{Kind: znode.KindMulti, Flags: znode.FlagInternal, Ops: []jute.Op{op}})
	}
	return entries, nil
}

// alone returns the roster (each server's raft id and data directory) and the configuration for the
// recovered ensemble.
func (s *Survivor) alone() (quorum.Roster, quorum.Config, error) {
	roster, servers, known, err := membership.In(s.Tree)
	if err == nil && !known {
		err = errors.New("the tree lists no other nodes: this node is standalone and needs no recovery")
	}
	if err != nil {
		return roster, servers, err
	}
	for i := range servers.Servers {
		if servers.Servers[i].ID == int64(s.Server) {
			servers.Servers[i].Observer = false
		}
	}
	if _, ok := servers.Server(int64(s.Server)); !ok {
		return roster, servers, fmt.Errorf("node %d is no longer a member of the cluster: recover from another node", s.Server)
	}
	return roster.Alone(servers), servers, nil
}

// writeSnapshot writes the tree as a snapshot that replaces the log.
func (s *Survivor) writeSnapshot(meta raftlog.SnapshotMeta) error {
	file, err := s.Log.CreateSnapshot(meta)
	if err != nil {
		return err
	}
	defer file.Abort()
	cut, err := s.Tree.Cut()
	if err != nil {
		return err
	}
	defer cut.Close()
	if err := cut.CopyTo(file, s.ChunkBytes); err != nil {
		return err
	}
	if _, err := file.Commit(); err != nil {
		return err
	}
	hard := raftlog.HardState{Term: meta.Term, Commit: meta.Index}
	if err := s.Log.Append(raftlog.Batch{HardState: &hard}); err != nil {
		return err
	}
	return s.Log.MarkSnapshot(meta.SnapshotID)
}
