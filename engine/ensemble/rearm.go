package ensemble

import (
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// catchUpZxid is the zxid of events for changes that a client missed while it was disconnected
// (DataTree.setWatches).
const catchUpZxid = -1

// Rearm restores the watches of a reconnected client, and queues events for the changes since the
// last zxid that the client saw. Call it within View, so that the events precede all later
// responses. After ErrFull the connection must be closed.
//
// As in DataTree.setWatches:
//
//   - A data watch fires NodeDeleted if the znode is gone, and NodeDataChanged if it changed.
//   - An exist watch fires NodeCreated if the znode exists.
//   - A child watch fires NodeDeleted or NodeChildrenChanged.
//   - A persistent watch is restored without events for missed changes.
func (w *Watches) Rearm(t *znode.Tree, out Outbox, r *jute.SetWatches2Request) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	notify := func(kind jute.EventType, path string) {
		w.deliver(out, Event{Type: kind, Path: path, Zxid: catchUpZxid}, t.NodeACL(path))
	}
	// A hidden znode counts as unchanged. Otherwise checkWatches would reveal whether it exists.
	who := out.Access()
	peek := func(path string, existed bool) (jute.Stat, bool) {
		if znode.Hidden(path, who) {
			return jute.Stat{Mzxid: r.RelativeZxid, Pzxid: r.RelativeZxid}, existed
		}
		return t.PeekAs(path, who)
	}
	for _, path := range r.Data {
		stat, ok := peek(path, true)
		switch {
		case !ok:
			notify(jute.EventNodeDeleted, path)
		case stat.Mzxid > r.RelativeZxid:
			notify(jute.EventNodeDataChanged, path)
		default:
			if err := w.add(out, path, WatchData); err != nil {
				return err
			}
		}
	}
	for _, path := range r.Exist {
		if _, ok := peek(path, false); ok {
			notify(jute.EventNodeCreated, path)
		} else if err := w.add(out, path, WatchData); err != nil {
			return err
		}
	}
	for _, path := range r.Child {
		stat, ok := peek(path, true)
		switch {
		case !ok:
			notify(jute.EventNodeDeleted, path)
		case stat.Pzxid > r.RelativeZxid:
			notify(jute.EventNodeChildrenChanged, path)
		default:
			if err := w.add(out, path, WatchChildren); err != nil {
				return err
			}
		}
	}
	for _, path := range r.Persistent {
		if err := w.add(out, path, WatchPersistent); err != nil {
			return err
		}
	}
	for _, path := range r.PersistentRecursive {
		if err := w.add(out, path, WatchRecursive); err != nil {
			return err
		}
	}
	return nil
}
