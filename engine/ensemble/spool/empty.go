package spool

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/platform/vfs"
)

// ErrNotEmpty means that the data directory already contains znodes that clients created.
var ErrNotEmpty = errors.New("the data directory is not empty")

// aloneWait is how long to wait for a standalone node to elect itself. The election needs two log
// flushes, which can be slow on a busy disk.
const aloneWait = time.Minute

// Fill restores a backup into a standalone node in which clients have not created any znodes yet.
// It returns the tree's zxid after the restore.
func (s *Spool) Fill(b *znode.Backup) (zxid int64, err error) {
	if err := s.HoldsNothing(); err != nil {
		return 0, err
	}
	file, err := s.create("restore.backup")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.drop()) }()
	if err := dump.Write(vfs.Appender(file.f), b); err != nil {
		return 0, err
	}
	r, err := file.reader()
	if err != nil {
		return 0, err
	}
	return s.propose(dump.Frames(r))
}

// awaitAlone waits until the node has elected itself and is serving.
func (s *Spool) awaitAlone() error {
	late := time.NewTimer(aloneWait)
	defer late.Stop()
	e := s.cfg.Ensemble()
	for !e.Serving() {
		recent := make(chan error, 1)
		e.ReadIndex(func(_ uint64, err error) { recent <- err })
		select {
		case err := <-recent:
			if err != nil {
				return err
			}
		case <-late.C:
			return errors.New("this node cannot serve alone because it is one of several nodes; start them all, and restore into the running cluster")
		}
	}
	return nil
}

// HoldsNothing returns ErrNotEmpty if a standalone node's tree contains znodes that clients
// created.
func (s *Spool) HoldsNothing() error {
	if err := s.awaitAlone(); err != nil {
		return err
	}
	nodes := 0
	err := s.cfg.Ensemble().View(func(t *znode.Tree, _ *ensemble.Watches) {
		t.Walk("/", func(path string, _ []byte, _ jute.Stat) bool {
			own := path == "/" || path == "/zookeeper" || path == "/zookeeper/quota" || path == znode.PathConfig ||
				path == znode.PathCairn || strings.HasPrefix(path, znode.PathCairn+"/")
			if !own {
				nodes++
			}
			return true
		})
	})
	if err == nil && nodes > 0 {
		err = fmt.Errorf("%w (znodes: %d): use an empty directory, or start the node and restore while it runs, which replaces the existing znodes", ErrNotEmpty, nodes)
	}
	return err
}
