package metastore

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"

	"cairn/engine/auth"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// Table is a key-value store in a subtree of znodes that ZooKeeper clients cannot read, with one
// znode per key. It holds users or delegation tokens, and implements auth.Tree.
//
// Reads are served from a cache, because authentication and authorization must keep working without
// a quorum, when the ensemble does not serve reads.
type Table struct {
	// Guard, if not nil, is called by Put with the new data. It can reject the write, or return check
	// operations that must succeed in the same transaction. Set it before the first Put.
	Guard func(key string, data []byte) (checks []jute.Op, err error)

	store *Store
	path  string

	mu      sync.RWMutex // protects the fields below; no other lock is taken while it is held
	entries map[string]auth.Entry
}

// Table returns the table at a path. The table is empty until Subscribe is called.
func (s *Store) Table(path string) *Table {
	return &Table{store: s, path: path}
}

// Subscribe fills the cache and keeps it up to date. onChange, if not nil, is called on the
// ensemble's goroutine after each update.
func (t *Table) Subscribe(onChange func()) error {
	_, err := t.store.ensemble.Subscribe(t.path, func(b ensemble.Batch) {
		t.apply(b)
		if onChange != nil {
			onChange()
		}
	})
	return err
}

// Get implements auth.Tree.
func (t *Table) Get(key string) (e auth.Entry, ok bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	e, ok = t.entries[key]
	return e, ok
}

// Keys implements auth.Tree.
func (t *Table) Keys() (keys []string) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for key := range t.entries {
		if key != "" { // the empty key is the table's root znode
			keys = append(keys, key)
		}
	}
	return keys
}

// AnyExcept implements auth.Tree.
func (t *Table) AnyExcept(key string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for k := range t.entries { // at most three steps
		if k != "" && k != key {
			return true
		}
	}
	return false
}

// Put implements auth.Tree.
func (t *Table) Put(ctx context.Context, key string, data []byte, was *auth.Entry) error {
	return t.PutWith(ctx, key, data, was, nil)
}

// PutWith is like Put, and applies further operations in the same transaction. If one of them finds
// a znode changed, the error is auth.ErrAgain too.
func (t *Table) PutWith(ctx context.Context, key string, data []byte, was *auth.Entry, further []jute.Op) error {
	at := path.Join(t.path, key)
	var op jute.Op
	switch {
	case was == nil && data == nil:
		return nil
	case was == nil:
		op = jute.Op{Type: jute.OpCreate2, Path: at, Data: data, ACL: OpenACL}
	case data == nil:
		op = jute.Op{Type: jute.OpDelete, Path: at, Version: was.Version}
	default:
		op = jute.Op{Type: jute.OpSetData, Path: at, Data: data, Version: was.Version}
	}
	var checks []jute.Op
	if t.Guard != nil {
		var err error
		if checks, err = t.Guard(key, data); err != nil {
			return err
		}
	}
	own := []jute.Op{{Type: znode.OpEnsure, Path: path.Dir(at)}, op}
	err := t.store.Write(ctx, slices.Concat(checks, further, own)...)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, catalog.ErrNodeExists), errors.Is(err, catalog.ErrNoNode), errors.Is(err, catalog.ErrBadVersion):
		return auth.ErrAgain
	case errors.Is(err, ensemble.ErrUncertain), errors.Is(err, ensemble.ErrNotLeader):
		if err := t.store.Sync(ctx); err != nil {
			return err
		}
		return auth.ErrAgain
	}
	return treeError(err)
}

// apply updates the cache with a batch of changes.
func (t *Table) apply(b ensemble.Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if b.Initial || t.entries == nil {
		t.entries = map[string]auth.Entry{}
	}
	for _, c := range b.Changes {
		key := strings.TrimPrefix(strings.TrimPrefix(c.Path, t.path), "/")
		switch c.Kind {
		case jute.EventNodeDeleted:
			delete(t.entries, key)
		case jute.EventNodeCreated, jute.EventNodeDataChanged:
			t.entries[key] = auth.Entry{Data: c.Data, Version: c.Stat.Version, Created: c.Stat.Czxid}
		}
	}
}
