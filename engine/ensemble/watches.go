package ensemble

import (
	"fmt"
	"strings"
	"sync"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// WatchKind is the kind of watch that a connection registers.
type WatchKind uint8

// The kinds of watches.
const (
	// WatchData fires once when the znode is created, changed or deleted (getData, exists).
	WatchData WatchKind = iota
	// WatchChildren fires once when the znode's children change or it is deleted (getChildren).
	WatchChildren
	// WatchPersistent combines WatchData and WatchChildren, and is not removed when it fires
	// (addWatch, mode 0).
	WatchPersistent
	// WatchRecursive is a persistent watch on a znode and all its descendants. It never fires
	// NodeChildrenChanged (addWatch, mode 1).
	WatchRecursive
)

// modes is the set of watch modes that one connection has on one path in one table (ZooKeeper's
// WatchStats).
type modes uint8

const (
	oneShot modes = 1 << iota
	persistent
	recursive
	anyMode = oneShot | persistent | recursive
)

// table holds either the data watches or the child watches, like a ZooKeeper WatchManager.
type table struct {
	paths map[string]map[Outbox]modes
	// recursive counts the (connection, path) pairs with a recursive watch. If it is 0, a change
	// need not look for watches on the znode's ancestors.
	recursive int
	// The other field links the data table to the child table, and vice versa. Both tables share
	// the same counts.
	other  *table
	counts *WatchCounts
}

// Watches holds the watches of this node's connections. It follows WatchManager and DataTree in
// ZooKeeper 3.9.5: modes are bit sets, so a one-shot and a persistent watch on the same path
// coexist and deliver one event.
//
// Readers register watches concurrently under the ensemble's read lock, so Watches has its own
// mutex. That mutex is acquired last, and only Outbox methods are called while it is held. Watches
// fire under the ensemble's write lock.
type Watches struct {
	mu       sync.Mutex // protects everything below
	data     table
	child    table
	watchers map[Outbox]map[string]struct{} // each connection's watched paths
	pairs    int                            // number of (connection, path) pairs; limited by max
	max      int
	maxEach  int
	fired    uint64
	counts   WatchCounts // for both tables; Connections is filled in by Counts

	notified map[Outbox]struct{} // connections already notified of the current change
}

func newWatches(limit, limitEach int) *Watches {
	w := &Watches{
		watchers: make(map[Outbox]map[string]struct{}), notified: make(map[Outbox]struct{}), max: limit, maxEach: limitEach,
	}
	w.data = table{paths: make(map[string]map[Outbox]modes), other: &w.child, counts: &w.counts}
	w.child = table{paths: make(map[string]map[Outbox]modes), other: &w.data, counts: &w.counts}
	return w
}

// Add registers a watch for a connection. It returns ErrFull if the connection or the node has
// reached its watch limit. The connection must then be closed, or its client would silently miss
// events.
func (w *Watches) Add(out Outbox, path string, kind WatchKind) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.add(out, path, kind)
}

func (w *Watches) add(out Outbox, path string, kind WatchKind) error {
	if path == "" {
		path = "/"
	}
	if err := w.own(out, path); err != nil {
		return err
	}
	switch kind {
	case WatchData:
		w.data.add(path, out, oneShot)
	case WatchChildren:
		w.child.add(path, out, oneShot)
	case WatchPersistent:
		w.data.add(path, out, persistent)
		w.child.add(path, out, persistent)
	case WatchRecursive:
		w.data.add(path, out, recursive)
	}
	return nil
}

// own adds path to the connection's watched paths, or returns ErrFull if that would exceed a watch
// limit.
func (w *Watches) own(out Outbox, path string) error {
	paths := w.watchers[out]
	if _, ok := paths[path]; ok {
		return nil
	}
	if w.pairs >= w.max || len(paths) >= w.maxEach {
		return fmt.Errorf("watch %q: watch limit reached (%d on this connection, %d on this node): %w", path, len(paths), w.pairs, ErrFull)
	}
	if paths == nil {
		paths = make(map[string]struct{})
		w.watchers[out] = paths
	}
	paths[path] = struct{}{}
	w.pairs++
	return nil
}

// disown removes path from the connection's watched paths, unless the connection still has a data
// watch or a child watch on it.
func (w *Watches) disown(out Outbox, path string) {
	if w.data.paths[path][out]|w.child.paths[path][out] != 0 {
		return
	}
	paths := w.watchers[out]
	if _, ok := paths[path]; !ok {
		return
	}
	delete(paths, path)
	w.pairs--
	if len(paths) == 0 {
		delete(w.watchers, out)
	}
}

func (t *table) add(path string, out Outbox, m modes) {
	outs := t.paths[path]
	if outs == nil {
		outs = make(map[Outbox]modes, 1)
		t.paths[path] = outs
		t.countPath(path, 1)
	}
	t.set(path, outs, out, outs[out]|m)
}

// set replaces a connection's modes on a path and updates the counts. An empty set removes the
// watch.
func (t *table) set(path string, outs map[Outbox]modes, out Outbox, m modes) {
	old := outs[out]
	if old&recursive != 0 {
		t.recursive--
	}
	if m&recursive != 0 {
		t.recursive++
	}
	if m != 0 {
		if old == 0 {
			t.counts.Watches++
		}
		outs[out] = m
		return
	}
	if old != 0 {
		t.counts.Watches--
	}
	delete(outs, out)
	if len(outs) == 0 {
		delete(t.paths, path)
		t.countPath(path, -1)
	}
}

// countPath adjusts the path count by n when a path enters or leaves this table. A path that is in
// both tables counts once.
func (t *table) countPath(path string, n int) {
	if _, both := t.other.paths[path]; !both {
		t.counts.Paths += n
	}
}

// Remove removes the connection's watches of the given type on path, and reports whether there were
// any.
func (w *Watches) Remove(out Outbox, path string, kind jute.WatcherType) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	removed := false
	for _, in := range w.tables(kind) {
		outs := in.table.paths[path]
		if m := outs[out]; m&in.modes != 0 {
			in.table.set(path, outs, out, m&^in.modes)
			removed = true
		}
	}
	w.disown(out, path)
	return removed
}

// Has reports whether the connection has a watch of the given type on path (checkWatches).
func (w *Watches) Has(out Outbox, path string, kind jute.WatcherType) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, in := range w.tables(kind) {
		if in.table.paths[path][out]&in.modes != 0 {
			return true
		}
	}
	return false
}

type tableModes struct {
	table *table
	modes modes
}

// tables returns the tables and modes that a watcher type covers (DataTree.removeWatch).
func (w *Watches) tables(kind jute.WatcherType) []tableModes {
	switch kind {
	case jute.WatcherChildren:
		return []tableModes{{&w.child, oneShot}}
	case jute.WatcherData:
		return []tableModes{{&w.data, oneShot}}
	case jute.WatcherPersistent:
		return []tableModes{{&w.data, persistent}, {&w.child, persistent}}
	case jute.WatcherPersistentRecursive:
		return []tableModes{{&w.data, recursive}}
	default:
		return []tableModes{{&w.data, anyMode}, {&w.child, anyMode}}
	}
}

// removeAll removes all watches of a connection.
func (w *Watches) removeAll(out Outbox) {
	w.mu.Lock()
	defer w.mu.Unlock()
	paths := w.watchers[out]
	for path := range paths {
		for _, t := range []*table{&w.data, &w.child} {
			if outs := t.paths[path]; outs[out] != 0 {
				t.set(path, outs, out, 0)
			}
		}
	}
	w.pairs -= len(paths)
	delete(w.watchers, out)
}

// fire triggers the watches for one change (DataTree.createNode, deleteNode, setData), and returns
// how many connections had a matching watch. The caller holds the ensemble's write lock.
func (w *Watches) fire(c *znode.Change) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.watchers) == 0 {
		return 0
	}
	event := Event{Type: c.Kind, Path: c.Path, Zxid: c.Zxid}
	switch c.Kind {
	case jute.EventNodeCreated, jute.EventNodeDataChanged:
		w.trigger(&w.data, event, c.ACL)
	case jute.EventNodeDeleted:
		w.trigger(&w.data, event, c.ACL)
		// A connection with both a data watch and a child watch gets only one event.
		w.trigger(&w.child, event, c.ACL)
	case jute.EventNodeChildrenChanged:
		w.trigger(&w.child, event, c.ACL)
	}
	reported := len(w.notified)
	if reported > 1024 {
		// Replace a large map, because clearing a map costs time proportional to its peak size.
		w.notified = make(map[Outbox]struct{})
	}
	clear(w.notified)
	return reported
}

// trigger fires the watches in table t that are set on the event's path, and the recursive watches
// on the path's ancestors.
func (w *Watches) trigger(t *table, e Event, acl []jute.ACL) {
	outs := t.paths[e.Path]
	for out, m := range outs {
		if m&oneShot != 0 {
			t.set(e.Path, outs, out, m&^oneShot)
			w.disown(out, e.Path)
		}
		w.notify(out, e, acl)
	}
	for path := e.Path; t.recursive > 0 && path != "/"; {
		path = path[:max(strings.LastIndexByte(path, '/'), 1)]
		if path == e.Path {
			break
		}
		for out, m := range t.paths[path] {
			if m&recursive != 0 {
				w.notify(out, e, acl)
			}
		}
	}
}

// notify queues an event, unless the connection was already notified of this change or is not
// authorized to read the znode.
func (w *Watches) notify(out Outbox, e Event, acl []jute.ACL) {
	if _, ok := w.notified[out]; ok {
		return
	}
	w.notified[out] = struct{}{}
	w.deliver(out, e, acl)
}

func (w *Watches) deliver(out Outbox, e Event, acl []jute.ACL) {
	if !znode.MayRead(e.Path, acl, out.Access()) {
		return
	}
	w.fired++
	if !out.Event(e) {
		out.Kill(fmt.Errorf("the client is not reading its watch events: %w", ErrFull))
	}
}

// WatchCounts holds the totals that the four-letter word wchs shows.
type WatchCounts struct{ Connections, Paths, Watches int }

// Counts returns the watch totals. They are maintained incrementally, because any client can
// request them with srvr or mntr. A persistent watch counts in both tables, as in ZooKeeper.
func (w *Watches) Counts() WatchCounts {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.counts
	c.Connections = len(w.watchers)
	return c
}

// Each calls f for every (connection, path) pair until f returns false. The four-letter words wchc
// and wchp use it. The mutex is held, so f must only copy its arguments.
func (w *Watches) Each(f func(out Outbox, path string) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for out, paths := range w.watchers {
		for path := range paths {
			if !f(out, path) {
				return
			}
		}
	}
}
