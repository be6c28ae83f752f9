package store

import (
	"context"
	"errors"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// stored is a znode. Its data is nil if it does not exist.
type stored struct {
	data   []byte
	stat   jute.Stat
	exists bool
}

func (s *Store) read(path string) (z stored, _ error) {
	err := s.deps.Tree.View(func(t *znode.Tree) { z.data, z.stat, z.exists = t.Peek(path) })
	return z, err
}

// update creates or replaces a znode with the result of change, unless that is nil. It calls change
// again if another node has written the znode first.
func (s *Store) update(ctx context.Context, path string, change func(stored) []byte) error {
	attempt := func() error {
		old, err := s.read(path)
		if err != nil {
			return err
		}
		switch data := change(old); {
		case data == nil:
			return nil
		case old.exists:
			return s.deps.Tree.Write(ctx, jute.Op{Type: jute.OpSetData, Path: path, Data: data, Version: old.stat.Version})
		default:
			return s.deps.Tree.Write(ctx, jute.Op{Type: jute.OpCreate2, Path: path, Data: data, ACL: metastore.OpenACL})
		}
	}
	for {
		if err := s.deps.Tree.Retry(ctx, attempt); !errors.Is(err, catalog.ErrNodeExists) && !errors.Is(err, catalog.ErrBadVersion) {
			return err
		}
	}
}
