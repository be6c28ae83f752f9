package history

import "slices"

// armed is a watch that a client has set and that has not fired yet.
type armed struct {
	op *Op
	// zxid is the tree's zxid when the watch was set. Any later change to the znode must fire the
	// watch.
	zxid  int64
	child bool
	path  string
	// absent is true if the watch was set on a znode that did not exist. again is true if the
	// client has restored the watch on a new connection, with setWatches.
	absent, again bool
}

// checkWatches verifies each session's watch events. A watch must fire exactly once, before any
// response that could reveal the change. After a reconnect, a client has only the watches that it
// restores.
func checkWatches(x *index) []Violation {
	var violations []Violation
	for _, session := range x.sessions() {
		w := &watching{x: x}
		for _, item := range x.seen[session] {
			switch i := item.(type) {
			case *Op:
				violations = append(violations, w.checkResponse(i)...)
			case *Event:
				violations = append(violations, w.event(i)...)
			}
		}
	}
	return violations
}

// watching tracks the watches of one session.
type watching struct {
	x *index
	// live holds the watches of the session's current connection. asleep holds the watches of its
	// earlier connections, until the client restores them with setWatches.
	live, asleep []armed
	seen         int64
}

// checkResponse checks that every watch event that had to precede o's response has arrived. It then
// starts tracking the watch that o sets, if any.
func (w *watching) checkResponse(o *Op) []Violation {
	r := &o.Result
	var violations []Violation
	for _, a := range w.live {
		if c, ok := w.due(a, r.Zxid); ok {
			violations = append(violations, violation("watch", []any{a.op, c.by, o}, "a watch on %s, set at zxid %d, did not fire for zxid %d before a response with zxid %d:",
				a.path, a.zxid, c.zxid, r.Zxid))
			w.drop(a.path, a.child)
		}
	}
	w.seen = max(w.seen, r.Zxid)
	stays := r.Code == OK || o.Kind == Exists && r.Code == NoNode
	if o.Watch != NoWatch && stays && r.Zxid > 0 {
		child := o.Watch == ChildWatch
		w.drop(o.Path, child)
		w.live = append(w.live, armed{op: o, zxid: r.Zxid, child: child, path: o.Path, absent: r.Code == NoNode})
	}
	return violations
}

// due returns a change that must have fired the watch by the time the session sees the given zxid.
// It returns false if no such change is known.
func (w *watching) due(a armed, shown int64) (change, bool) {
	list := w.x.data[a.path]
	if a.child {
		list = w.x.children[a.path]
	}
	c, ok := latest(list, shown)
	if a.absent && a.again && ok && (!c.there || w.x.mayHaveBeenDeleted(a.path)) {
		// A znode that was created and deleted while the client was disconnected fires no event,
		// because setWatches finds no trace of it.
		return c, false
	}
	return c, ok && c.zxid > a.zxid
}

// event tracks connection changes and checks notifications. A notification needs a matching watch
// that was set before the change.
func (w *watching) event(e *Event) []Violation {
	switch e.Kind {
	case Disconnected:
		w.asleep, w.live = append(w.asleep, w.live...), nil
	case Connected:
		if len(w.live) > 0 {
			w.asleep, w.live = append(w.asleep, w.live...), nil
		}
	case Rearmed:
		for i := range w.asleep {
			w.asleep[i].again = true
		}
		w.live, w.asleep = w.asleep, nil
	case Expired, Closed:
		w.live, w.asleep = nil, nil
	case Fired:
		return w.fired(e)
	}
	return nil
}

func (w *watching) fired(e *Event) []Violation {
	var fired []armed
	w.live = slices.DeleteFunc(w.live, func(a armed) bool {
		hit := a.path == e.Path && a.fires(e.Type)
		if hit {
			fired = append(fired, a)
		}
		return hit
	})
	if len(fired) == 0 {
		return []Violation{violation("watch", []any{e}, "an event arrived without a matching watch:")}
	}
	for _, a := range fired {
		if e.Zxid > 0 && e.Zxid <= a.zxid {
			return []Violation{violation("watch", []any{a.op, e}, "an event reports zxid %d, which precedes its watch:", e.Zxid)}
		}
	}
	return nil
}

// fires reports whether the watch can fire an event of type t.
func (a armed) fires(t EventType) bool {
	if a.child {
		return t == NodeChildrenChanged || t == NodeDeleted
	}
	return t == NodeCreated || t == NodeDeleted || t == NodeDataChanged
}

func (w *watching) drop(path string, child bool) {
	w.live = slices.DeleteFunc(w.live, func(a armed) bool { return a.path == path && a.child == child })
}
