package ensemble

import (
	"errors"
	"fmt"
	"io"

	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
)

// corruptLog is the error for a log that cannot be repaired from this node's own files.
type corruptLog struct {
	cause   error            // wraps a raftlog.CorruptError
	salvage *raftlog.Salvage // nil if entries from other nodes cannot repair the log
}

func (c *corruptLog) Error() string { return c.cause.Error() }

func (c *corruptLog) Unwrap() error { return c.cause }

// openLog opens the log in the ensemble's directory, and loads the tree from the newest snapshot.
// It repairs corruption from local files where possible, and otherwise returns a corruptLog error.
func openLog(cfg Config, deps Deps) (*raftlog.Log, *raftlog.Recovered, *znode.Tree, error) {
	logConfig := raftlog.Config{
		Dir: cfg.Dir, SegmentBytes: cfg.Limits.LogSegmentBytes, Correct: true,
		PayloadBytesMax: cfg.Limits.ProposalBytesMax + originBytes, BallastBytes: cfg.Limits.BallastBytes,
	}
	logDeps := raftlog.Deps{FS: deps.FS, Clock: deps.Runtime.Clock(), Observer: deps.Observer}
	log, recovered, tree, err := restoreLog(logConfig, logDeps)
	if !errors.Is(err, raftlog.ErrCorrupt) {
		return log, recovered, tree, err
	}
	salvage, salvageErr := raftlog.NewSalvage(logConfig, logDeps)
	if errors.Is(salvageErr, raftlog.ErrUnsalvageable) {
		return nil, nil, nil, &corruptLog{cause: fmt.Errorf("%w; %w", err, salvageErr)}
	}
	if salvageErr != nil {
		return nil, nil, nil, errors.Join(err, salvageErr)
	}
	if _, missing := salvage.Missing(); missing {
		return nil, nil, nil, &corruptLog{cause: err, salvage: salvage}
	}
	reports, salvageErr := salvage.Commit("its intact records and the newest valid snapshot")
	if salvageErr != nil {
		return nil, nil, nil, &corruptLog{cause: fmt.Errorf("%w; %w", err, salvageErr)}
	}
	if log, recovered, tree, err = restoreLog(logConfig, logDeps); err == nil {
		recovered.Repairs = append(reports, recovered.Repairs...)
	}
	return log, recovered, tree, err
}

func restoreLog(cfg raftlog.Config, deps raftlog.Deps) (*raftlog.Log, *raftlog.Recovered, *znode.Tree, error) {
	var tree *znode.Tree
	log, recovered, err := raftlog.Open(cfg, deps, func(_ raftlog.SnapshotMeta, r io.Reader) (err error) {
		tree, err = znode.Restore(r)
		return err
	})
	if err != nil {
		return nil, nil, nil, fmt.Errorf("open the znodes in %s: %w", cfg.Dir, err)
	}
	// If the log was recovered without a snapshot, start from an empty tree. The callback above may
	// still have built a tree, but from a snapshot that then proved corrupt and that the log did
	// not need.
	if recovered.Snapshot.Index == 0 {
		tree = znode.New()
	}
	return log, recovered, tree, nil
}
