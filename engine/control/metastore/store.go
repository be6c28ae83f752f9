// Package metastore keeps cairn's own state in the replicated tree. It adapts the ensemble's
// asynchronous API for the other components of a node:
//
//   - [Store] offers blocking reads, writes with retry, and reconfiguration.
//   - [Table] is a cached subtree with compare-and-set, which holds users or tokens.
//   - [CatalogTree] is the tree interface that the broker declares (catalog.Tree).
//
// The package starts no goroutine. Its subscriptions run on the ensemble's goroutine. It must not
// interpret the data that its callers store.
package metastore

import (
	"context"
	"errors"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// RequestTimeout limits how long an administrative request waits for the ensemble.
const RequestTimeout = 20 * time.Second

// retryBackoff is the delay between attempts of a write. Each attempt adds an entry to the raft log.
const retryBackoff = 200 * time.Millisecond

// ErrTimeout means that a request exceeded its timeout. It may still take effect.
var ErrTimeout = errors.New("the request timed out and may still take effect; check the result with `cairn cluster status`")

// OpenACL is the ACL of cairn's own znodes: world:anyone with all permissions. The ensemble
// protects these znodes by their path, not by their ACL.
var OpenACL = []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "world", ID: "anyone"}}}

// Store reads and writes the replicated tree with the node's own privileges. Its methods may be
// called from any goroutine except the ensemble's, unless their comment says otherwise.
type Store struct{ ensemble *ensemble.Ensemble }

// New returns a Store for an open ensemble. The caller still owns the ensemble and closes it.
func New(e *ensemble.Ensemble) *Store { return &Store{e} }

// View calls f with this node's copy of the tree, under the read lock. It fails if the ensemble is
// not serving.
func (s *Store) View(f func(*znode.Tree)) error {
	return s.ensemble.View(func(t *znode.Tree, _ *ensemble.Watches) { f(t) })
}

// Read returns the data of a znode from this node's copy of the tree, or nil if the znode does not
// exist. The caller must not modify the data.
func (s *Store) Read(path string) (data []byte, err error) {
	err = s.View(func(t *znode.Tree) { data, _, _ = t.Peek(path) })
	return data, err
}

// Sync returns once this node has applied every write that was committed before the call. It waits
// until the ensemble has a leader. If the context ends first, Sync returns the context's cause.
func (s *Store) Sync(ctx context.Context) error {
	return backoff.Await(ctx, func(done func(error)) {
		s.ensemble.ReadIndex(func(_ uint64, err error) { done(err) })
	})
}

// Propose submits the operations as one transaction and calls done with the result. It does not
// block, so the ensemble's goroutine may call it. The operations may change cairn's internal
// znodes, which ZooKeeper clients cannot write. A rejected operation is reported as an error of
// package catalog, such as catalog.ErrNodeExists.
func (s *Store) Propose(ops []jute.Op, done func(error)) {
	entry := znode.Entry{Kind: znode.KindMulti, Flags: znode.FlagInternal | znode.FlagExtendedTypes, Ops: ops}
	s.ensemble.Propose(ensemble.Write{Entry: entry}, func(out ensemble.Applied, err error) {
		done(errors.Join(err, codeError(out.Err)))
	})
}

// Write is like Propose, but waits for the result. When it returns, every subscriber on this node
// has received the change, so the caller reads its own write from any cache of the tree.
func (s *Store) Write(ctx context.Context, ops ...jute.Op) error {
	defer s.ensemble.AwaitSubscribers()
	return outlastElection(ctx, func() error {
		return backoff.Await(ctx, func(done func(error)) { s.Propose(ops, done) })
	})
}

// WriteIdempotent retries Write until the outcome is known, so the operations must be safe to apply
// twice. The outcome is unknown when a response is lost, for example because the write changes the
// nodes' keys and so makes them reconnect.
func (s *Store) WriteIdempotent(ctx context.Context, ops ...jute.Op) error {
	return s.Retry(ctx, func() error { return s.Write(ctx, ops...) })
}

// PersistCommit adds an entry without effect to the raft log, given the path of an existing znode. A
// node saves that an entry is committed only with the next entry, so a node that starts without a
// quorum would not apply the latest change.
func (s *Store) PersistCommit(ctx context.Context, existing string) {
	_ = s.WriteIdempotent(ctx, jute.Op{Type: znode.OpEnsure, Path: existing}) // any later write does the same
}

// Retry calls the change function again for as long as it fails with ensemble.ErrUncertain,
// ensemble.ErrNotLeader or ErrReconfigInProgress. It calls Sync before each retry.
func (s *Store) Retry(ctx context.Context, change func() error) error {
	for {
		err := change()
		retriable := errors.Is(err, ensemble.ErrUncertain) || errors.Is(err, ensemble.ErrNotLeader) || errors.Is(err, ErrReconfigInProgress)
		if !retriable || ctx.Err() != nil {
			return err
		}
		if syncErr := s.Sync(ctx); syncErr != nil && ctx.Err() == nil {
			return syncErr
		}
		if !backoff.Sleep(ctx, retryBackoff) {
			return errors.Join(err, ctx.Err())
		}
	}
}

// Await starts an asynchronous operation and waits for its result. It returns ErrTimeout after
// RequestTimeout.
func Await(start func(done func(error))) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), RequestTimeout, ErrTimeout)
	defer cancel()
	return backoff.Await(ctx, start)
}

// Upsert returns the operations that set a znode's data, and create the znode and its parents if
// they do not exist.
func Upsert(path string, data []byte) []jute.Op {
	return []jute.Op{{Type: znode.OpEnsure, Path: path}, {Type: jute.OpSetData, Path: path, Data: data, Version: -1}}
}
