package ensemble

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"

	"go.etcd.io/raft/v3"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/storage/smallfile"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

// Open recovers this node's ensemble state from its directory and starts the raft loop. It returns
// before the ensemble is serving; use ReadIndex to wait for that. A standalone node needs at most
// two log flushes to elect itself.
func Open(cfg Config, deps Deps) (*Ensemble, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(deps); err != nil {
		return nil, err
	}
	if deps.Observer == nil {
		deps.Observer = observe.Discard()
	}
	e := &Ensemble{cfg: cfg, deps: deps, attached: make(map[int64]*attachment)}
	if deps.Transport != nil {
		e.withdrawal.Transport, e.deps.Transport = deps.Transport, &e.withdrawal
	}
	e.metrics = newMetricSet(deps.Observer.Metrics)
	e.watches = newWatches(cfg.Limits.WatchesMax, cfg.Limits.WatchesPerConnectionMax)
	if err := e.seedLocalIDs(); err != nil {
		return nil, err
	}
	e.verifier.files = smallfile.NewDir(deps.FS, cfg.Dir, deps.Observer.Log)
	var disk membership.Disk
	if deps.Request != nil {
		var err error
		in := directory(cfg, deps)
		in.Files = e.verifier.files
		if disk, err = membership.ReadDisk(in); err != nil {
			return nil, fmt.Errorf("open the znodes in %s: %w", cfg.Dir, err)
		}
	}
	began := deps.Runtime.Clock().Now().Mono
	log, recovered, salvager, err := e.openEitherLog(&disk)
	if err != nil {
		return nil, err
	}
	if first, diverged := divergedAtStart(recovered, e.tree); diverged {
		if err := abandonDiverged(cfg, log, recovered, first, &disk); err != nil {
			return nil, fmt.Errorf("open the znodes in %s: %w", cfg.Dir, err)
		}
		return Open(cfg, deps) // quarantines the log, and continues with an empty one
	}
	e.metrics.opened.Add((deps.Runtime.Clock().Now().Mono - began).Milliseconds())
	e.metrics.loaded.Add(int64(len(recovered.Entries)))
	o, err := e.start(log, recovered, disk)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	deps.Observer.Log.Info("opened the znodes", "node", cfg.NodeID, "snapshot", recovered.Snapshot.Index,
		"entries", len(recovered.Entries), "commit", recovered.HardState.Commit)
	if c := recovered.Cut; c.File != "" {
		deps.Observer.Log.Info("truncated a torn write at the end of the raft log", "file", c.File, "at", c.At, "bytes", c.Bytes, "reason", c.Reason)
	}
	e.report(recovered.Repairs...)
	if salvager != nil {
		o.salvager, salvager.loop = salvager, o.loop
	}
	e.log = log
	e.measureSpace()
	e.inbox = mailbox.New(deps.Runtime, "ensemble", cfg.Limits.MailboxMax, o)
	e.inbox.Wake()
	return e, nil
}

// openEitherLog opens the raft log. If the log is corrupt, it opens a temporary empty log instead.
// It then also returns a salvager, which repairs the real log with the help of other nodes.
func (e *Ensemble) openEitherLog(disk *membership.Disk) (log *raftlog.Log, r *raftlog.Recovered, s *salvager, err error) {
	if err := e.finishSalvage(); err != nil {
		return nil, nil, nil, fmt.Errorf("open the znodes in %s: %w", e.cfg.Dir, err)
	}
	log, r, e.tree, err = openLog(e.cfg, e.deps)
	if corrupt := (*corruptLog)(nil); errors.As(err, &corrupt) {
		if s, err = e.openSalvaging(corrupt, disk); err != nil {
			return nil, nil, nil, err
		}
		scratch := e.cfg
		scratch.Dir, scratch.Limits.BallastBytes = path.Join(e.cfg.Dir, salvageDir), 0
		log, r, e.tree, err = openLog(scratch, e.deps)
	}
	if e.salvaging || disk.Corrupt {
		e.keptKeys = disk.Keys
	}
	return log, r, s, err
}

// start creates the raft loop's state from the recovered log.
func (e *Ensemble) start(log *raftlog.Log, r *raftlog.Recovered, disk membership.Disk) (*owner, error) {
	if r.ShorterThanPromised {
		return nil, fmt.Errorf("open the znodes in %s: the log ends at record %d, but later records were acknowledged: %w",
			e.cfg.Dir, r.LastSeq, raftlog.ErrCorrupt)
	}
	if err := e.cfg.checkRules(e.tree); err != nil {
		return nil, fmt.Errorf("open the znodes in %s: %w", e.cfg.Dir, err)
	}
	id, err := e.initialRaftID(log, r, &disk)
	if err != nil {
		return nil, err
	}
	var nonce [8]byte
	if _, err := io.ReadFull(e.deps.Random, nonce[:]); err != nil {
		return nil, fmt.Errorf("generate the process incarnation: %w", err)
	}
	keep, err := newReaper(e.cfg)
	if err != nil {
		return nil, err
	}
	o := newOwner(e, log, r, keep)
	o.writes.incarnation = binary.BigEndian.Uint64(nonce[:])
	o.members = o.newMembers(disk)
	o.members.Comparison.RecallPromises(r.Promises)
	o.snap.last = startedFrom(r.Snapshot.Index, e.tree)
	e.appliedIndex = o.applied
	if err := o.startRaft(id, r); err != nil {
		return nil, err
	}
	if r.Distrusted {
		e.deps.Observer.Log.Error("this node's tree had diverged before the restart; not serving until it has the leader's snapshot")
		o.distrust(0, 0, true)
	}
	if err := o.readMembers(); err != nil {
		return nil, err
	}
	if o.raft.Alone() {
		if err := o.node.Campaign(); err != nil {
			return nil, fmt.Errorf("campaign: %w", err)
		}
	}
	o.publish()
	return o, nil
}

// initialRaftID returns this node's raft id. A new log is initialized with the configured
// membership, unless the node must first contact the other servers (Deps.Request). In that case the
// log stays empty and has no voters yet.
func (e *Ensemble) initialRaftID(log *raftlog.Log, r *raftlog.Recovered, disk *membership.Disk) (uint64, error) {
	id := quorum.RaftID(e.cfg.NodeID, 0)
	if e.salvaging {
		return id, nil
	}
	if e.deps.Request != nil {
		begun, err := disk.Recall(e.cfg.NodeID, r.Fresh)
		if err != nil || !begun {
			return id, err
		}
		return disk.Raft, nil
	}
	if r.Fresh {
		r.ConfState = raftlog.ConfState{Voters: e.cfg.Voters, Learners: e.cfg.Learners}
		if err := log.Append(raftlog.Batch{ConfState: &r.ConfState}); err != nil {
			return id, fmt.Errorf("initialize the raft log: %w", err)
		}
	}
	return id, nil
}

func (e *Ensemble) raftConfig(id uint64, disk *storage, applied uint64) *raft.Config {
	return &raft.Config{
		ID: id, ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks, Storage: disk, Applied: applied,
		AsyncStorageWrites: true,
		MaxSizePerMsg:      e.cfg.Limits.RaftMessageBytesMax,
		// This limits how many entries are applied at once, and thus how long the write lock is
		// held.
		MaxCommittedSizePerReady: 4 << 20,
		// No limit here, because writes.admit limits proposals before they reach raft.
		MaxUncommittedEntriesSize: 0,
		MaxInflightMsgs:           e.cfg.Limits.RaftInflightMax,
		MaxInflightBytes:          uint64(e.cfg.Limits.RaftInflightMax) * e.cfg.Limits.RaftMessageBytesMax,
		CheckQuorum:               true, PreVote: true, StepDownOnRemoval: true,
		// The leader must timestamp each entry. A proposal that the raft library forwarded would
		// bypass that step, so followers forward writes themselves (forward.go).
		DisableProposalForwarding: true,
		ReadOnlyOption:            raft.ReadOnlySafe,
		Logger:                    raftLogger{e.deps.Observer.Log},
	}
}

// Close stops this node's ensemble. Writes that are not yet proposed are rejected, in-flight writes
// fail with ErrUncertain, and the log is closed after the current flush. The syncer must keep
// running until Close returns.
func (e *Ensemble) Close() error {
	if e.ended.Swap(true) {
		return nil
	}
	e.inbox.Post(message{kind: msgClose})
	e.inbox.Close()
	// This waits for a running file verification, which ends early once the log is closed.
	defer e.verifier.close()
	return e.log.Close()
}
