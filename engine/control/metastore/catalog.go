package metastore

import (
	"errors"
	"path"
	"slices"
	"strings"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// CatalogTree adapts the ensemble to catalog.Tree, the interface through which the broker uses the
// replicated tree.
//
// Leadership callbacks are delayed until Start. Otherwise the controller could become active before
// the broker's metadata cache (the catalog) had subscribed, and would act on empty metadata.
type CatalogTree struct {
	e          *ensemble.Ensemble
	leadership []func(catalog.Leadership) // callbacks that Start registers
	// held are the completion callbacks of Multi calls whose changes have not reached the
	// subscribers yet. The ensemble completes a write before it notifies subscribers, so these
	// callbacks are delayed. Otherwise the controller would respond to a client before the broker's
	// metadata cache showed the change, and would then make the same change again. Only the
	// ensemble's goroutine uses this field.
	held []func()
}

// CatalogTree returns a new adapter for the broker.
func (s *Store) CatalogTree() *CatalogTree { return &CatalogTree{e: s.ensemble} }

// Start enables the leadership callbacks and the completion callbacks of Multi. Call it once, after
// the broker's metadata cache (the catalog) has subscribed. Subscribers are notified in the order
// in which they subscribed, so these callbacks then run only after the cache has been updated.
func (t *CatalogTree) Start() {
	_, _ = t.e.Subscribe(catalog.Root, func(ensemble.Batch) { t.release() }) // fails only if the ensemble has stopped
	t.e.Leadership(func(l ensemble.Leadership) {
		if !l.Leader {
			// Run the delayed callbacks now: if the ensemble has stopped, the notification that
			// they wait for never comes.
			t.release()
		}
	})
	for _, f := range t.leadership {
		t.e.Leadership(func(l ensemble.Leadership) { f(catalog.Leadership{Leader: l.Leader, Term: l.Term}) })
	}
}

func (t *CatalogTree) release() {
	for _, done := range t.held {
		done()
	}
	t.held = nil
}

// Read implements catalog.Tree.
func (t *CatalogTree) Read(name string) (data []byte, version int32, ok bool) {
	err := t.e.View(func(z *znode.Tree, _ *ensemble.Watches) {
		var stat jute.Stat
		data, stat, ok = z.Peek(name)
		version = stat.Version
	})
	return data, version, ok && err == nil
}

// Multi implements catalog.Tree.
func (t *CatalogTree) Multi(ops []catalog.Op, done func([]catalog.OpResult, error)) {
	e := znode.Entry{Kind: znode.KindMulti, Flags: znode.FlagInternal, Ops: make([]jute.Op, len(ops))}
	for i, op := range ops {
		e.Ops[i] = juteOp(op)
	}
	t.e.Propose(ensemble.Write{Entry: e}, func(out ensemble.Applied, err error) {
		if err != nil {
			done(nil, treeError(err))
			return
		}
		results := make([]catalog.OpResult, len(out.Results))
		for i, r := range out.Results {
			results[i] = catalog.OpResult{Err: codeError(r.Err), Version: r.Stat.Version}
		}
		if !slices.ContainsFunc(out.Changes, inCatalog) {
			done(results, codeError(out.Err))
			return
		}
		t.held = append(t.held, func() { done(results, codeError(out.Err)) })
	})
}

// inCatalog reports whether a change is in the subtree that holds the Kafka cluster metadata.
func inCatalog(c znode.Change) bool {
	return c.Path == catalog.Root || strings.HasPrefix(c.Path, catalog.Root+"/")
}

func juteOp(op catalog.Op) jute.Op {
	switch op.Kind {
	case catalog.OpCreate:
		return jute.Op{Type: jute.OpCreate2, Path: op.Path, Data: op.Data, ACL: OpenACL}
	case catalog.OpSet:
		return jute.Op{Type: jute.OpSetData, Path: op.Path, Data: op.Data, Version: op.Version}
	case catalog.OpDelete:
		return jute.Op{Type: jute.OpDelete, Path: op.Path, Version: op.Version}
	default:
		return jute.Op{Type: jute.OpCheck, Path: op.Path, Version: op.Version}
	}
}

// ReadIndex implements catalog.Tree.
func (t *CatalogTree) ReadIndex(done func(error)) {
	t.e.ReadIndex(func(_ uint64, err error) { done(treeError(err)) })
}

// Subscribe implements catalog.Tree.
func (t *CatalogTree) Subscribe(prefix string, f func(catalog.Batch)) {
	_, _ = t.e.Subscribe(prefix, func(b ensemble.Batch) { f(catalogBatch(b)) }) // fails only if the ensemble has stopped
}

// LastCatalog returns Kafka's metadata as this node last knew it. It needs no quorum and no broker.
func LastCatalog(e *ensemble.Ensemble) (*catalog.Snapshot, error) {
	s := catalog.Empty(catalog.Base{})
	cancel, err := e.Subscribe(catalog.Root, func(b ensemble.Batch) { s = catalog.Project(s, catalogBatch(b)) })
	if err == nil {
		cancel()
	}
	return s, err
}

func catalogBatch(b ensemble.Batch) catalog.Batch {
	out := catalog.Batch{Zxid: b.Zxid, Reset: b.Initial, Changes: make([]catalog.Change, 0, len(b.Changes))}
	for _, c := range b.Changes {
		kind, ok := changeKind(c.Kind)
		if !ok {
			continue
		}
		out.Changes = append(out.Changes, catalog.Change{Kind: kind, Path: c.Path, Data: c.Data, Version: c.Stat.Version, Czxid: c.Stat.Czxid, Mzxid: c.Stat.Mzxid})
	}
	return out
}

func changeKind(k jute.EventType) (catalog.ChangeKind, bool) {
	switch k {
	case jute.EventNodeCreated:
		return catalog.Created, true
	case jute.EventNodeDataChanged:
		return catalog.Changed, true
	case jute.EventNodeDeleted:
		return catalog.Deleted, true
	}
	return 0, false
}

// Leadership implements catalog.Tree. It must be called before Start.
func (t *CatalogTree) Leadership(f func(catalog.Leadership)) { t.leadership = append(t.leadership, f) }

// Register implements catalog.Tree. It creates an ephemeral znode in the node's own session, and
// creates missing parents as persistent znodes.
func (t *CatalogTree) Register(r catalog.Registration, done func(error)) {
	ops := []jute.Op{
		{Type: znode.OpEnsure, Path: path.Dir(r.Path)},
		{Type: jute.OpCreate2, Path: r.Path, Data: r.Data, ACL: OpenACL, Flags: int32(jute.Ephemeral)},
	}
	t.e.Register(ensemble.Registration{Ops: ops}, func(_ ensemble.Registered, err error) { done(treeError(err)) })
}

// treeErrors maps the ensemble's errors to those of package catalog; the first match wins.
// ErrUncertain (the write may have been applied) must come first. Such an error also wraps its
// cause, such as ErrNotLeader, and matching the cause would wrongly report that nothing was
// applied.
var treeErrors = []struct{ from, to error }{
	{ensemble.ErrUncertain, catalog.ErrUncertain},
	{ensemble.ErrNotLeader, catalog.ErrNotLeader},
	{ensemble.ErrNoQuorum, catalog.ErrNoQuorum},
	{ensemble.ErrFull, catalog.ErrBusy},
	{ensemble.ErrTreeFull, catalog.ErrFull},
	{ensemble.ErrTooLarge, catalog.ErrFull},
	{ensemble.ErrClosed, catalog.ErrClosed},
	{ensemble.ErrFailed, catalog.ErrClosed},
}

// treeError adds the matching error of package catalog to an error of the ensemble.
func treeError(err error) error {
	for _, e := range treeErrors {
		if errors.Is(err, e.from) {
			return errors.Join(e.to, err)
		}
	}
	return err
}

// codeError converts the result code of an operation to an error of package catalog, if one exists.
func codeError(c jute.Code) error {
	switch c {
	case jute.OK:
		return nil
	case jute.NoNode:
		return catalog.ErrNoNode
	case jute.NodeExists:
		return catalog.ErrNodeExists
	case jute.BadVersion:
		return catalog.ErrBadVersion
	case jute.NotEmpty:
		return catalog.ErrNotEmpty
	case jute.RuntimeInconsistency:
		return catalog.ErrRolledBack
	}
	return c
}
