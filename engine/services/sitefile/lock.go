package sitefile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/host"
)

const (
	lockPath  = rootPath + "/lock"
	lockQuery = "site-file-applying"
)

// lock lets one node at a time apply a file. Its znode names the node that has applied last, and that
// node knows whether it still does. So a crash leaves nothing that must expire. An unreachable node
// loses the lock, and notices that before its next change.
type lock struct {
	self  int32
	store *metastore.Store
	host  *host.Host
	held  atomic.Bool
}

func newLock(self int32, store *metastore.Store, h *host.Host) *lock {
	l := &lock{self: self, store: store, host: h}
	h.Handle(lockQuery, func(json.RawMessage) (any, error) { return l.held.Load(), nil })
	return l
}

// last returns the node that the znode names, or 0, and the znode's version.
func (l *lock) last() (node, version int32, err error) {
	err = l.store.View(func(t *znode.Tree) {
		data, stat, _ := t.Peek(lockPath)
		id, _ := strconv.ParseInt(string(data), 10, 32)
		node, version = int32(id), stat.Version
	})
	return node, version, err
}

func (l *lock) applying(ctx context.Context, node int32) (held bool) {
	if node == l.self {
		return l.held.Load()
	}
	return node != 0 && l.host.Query(ctx, node, lockQuery, nil, &held) == nil && held
}

// acquire takes the lock. The caller must have site.serving, and call release even after an error.
func (l *lock) acquire(ctx context.Context) error {
	node, version, err := l.last()
	if err != nil {
		return err
	}
	if node != l.self && l.applying(ctx, node) {
		return fmt.Errorf("node %d is applying a site file; try again later", node)
	}
	l.held.Store(true)
	ctx, cancel := context.WithTimeout(ctx, metastore.RequestTimeout)
	defer cancel()
	claim := jute.Op{Type: jute.OpSetData, Path: lockPath, Data: []byte(strconv.Itoa(int(l.self))), Version: version}
	if err := l.store.Write(ctx, jute.Op{Type: znode.OpEnsure, Path: lockPath}, claim); err != nil {
		return fmt.Errorf("take the lock, which another apply may have taken first: %w", err)
	}
	return nil
}

func (l *lock) release() { l.held.Store(false) }

// check fails if the lock is lost. It returns an operation that fails if the lock is lost later.
func (l *lock) check() (jute.Op, error) {
	node, version, err := l.last()
	if err == nil && node != l.self {
		err = errors.New("another apply has taken over")
	}
	return jute.Op{Type: jute.OpCheck, Path: lockPath, Version: version}, err
}

// write applies idempotent operations, unless the lock is lost.
func (l *lock) write(ctx context.Context, ops ...jute.Op) error {
	fence, err := l.check()
	if err != nil || len(ops) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, metastore.RequestTimeout)
	defer cancel()
	return l.store.WriteIdempotent(ctx, append(ops, fence)...)
}
