package znode

import (
	"fmt"
	"math"
	"path"
	"slices"
)

// An existing backup may contain the descendants of /zookeeper/config without that znode itself. A
// restore keeps the cluster's own subtree, so ReadBackup skips and counts these strays.
//
// The format does not name a missing parent. If the checksums are valid and only one is missing, it is
// /zookeeper/config, because no other znode was ever omitted without its children.

// adoptStrays gives the strays a /zookeeper/config, so that the znodes form a tree. It reports whether
// there are any. If more than one parent is missing, the backup is corrupt, and nothing changes.
func (s *restorer) adoptStrays() bool {
	t := s.t
	strays := slices.DeleteFunc(slices.Clone(s.orphans), func(id nodeID) bool {
		_, found := slices.BinarySearch(s.olds, t.node(id).parent)
		return found
	})
	if !t.areSiblings(strays) {
		return false
	}
	zookeeper := t.find(pathZooKeeper)
	if zookeeper == 0 || t.find(pathConfig) != 0 {
		return false
	}
	config, name := t.alloc(), path.Base(pathConfig)
	(&Backup{t: t}).fill(config, Node{Kind: Persistent}, name)
	t.link(zookeeper, config)
	t.index.add(zookeeper, name, config)
	s.olds = append(s.olds, math.MaxUint32) // keeps olds ascending
	s.nodes++
	for _, id := range strays {
		t.link(config, id)
		t.index.add(config, t.name(id), id)
	}
	return true
}

// areSiblings reports whether there are znodes, and they have one parent and different names.
func (t *Tree) areSiblings(ids []nodeID) bool {
	parents, names := map[nodeID]bool{}, map[string]bool{}
	for _, id := range ids {
		parents[t.node(id).parent] = true
		names[t.name(id)] = true
	}
	return len(parents) == 1 && !parents[0] && len(names) == len(ids)
}

// withoutStrays completes a backup whose strays were adopted, and returns a copy without them.
func (s *restorer) withoutStrays() (*Backup, error) {
	if err := s.finish(); err != nil {
		return nil, err
	}
	b := NewBackup(s.t.zxid, s.t.timeMs)
	b.facts = *s.backup
	var err error
	(&Backup{t: s.t}).Walk(func(n Node) bool {
		switch {
		case !within(n.Path, pathConfig):
			err = b.Add(n)
		case n.Path != pathConfig:
			b.strays++
		}
		return err == nil
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	if err := checkBackup(b.t); err != nil {
		return nil, err
	}
	return b, nil
}

// Strays returns the number of skipped znodes below /zookeeper/config.
func (b *Backup) Strays() int { return b.strays }
