package history

import "slices"

// hold is one period during which a client held a lock.
type hold struct {
	acquire  *Op
	releases []*Op // every attempt to release
}

// released returns the zxid of the hold's acknowledged release, or 0 if there is none.
func (l *hold) released() int64 {
	for _, o := range l.releases {
		if o.done() {
			return o.Result.Zxid
		}
	}
	return 0
}

// mayBeOver reports whether the hold may have ended before o returned: either an unacknowledged
// release was sent by then, or a release found the znode already gone.
func (l *hold) mayBeOver(o *Op) bool {
	return slices.ContainsFunc(l.releases, func(try *Op) bool {
		return !try.Known() && try.invoked < o.returned || try.Known() && try.Result.Code == NoNode
	})
}

// checkLocks verifies each lock. The holders' znodes (the fencing tokens) must increase, and no
// client may hold the lock until the previous holder has released it or lost its session.
func checkLocks(x *index) []Violation {
	locks := map[string][]hold{}
	releases := map[string][]*Op{}
	for _, o := range x.h.Ops {
		if o.Kind == Release {
			releases[o.Path] = append(releases[o.Path], o)
		}
	}
	var order []string
	for _, o := range x.h.Ops {
		if o.Kind == Acquire && o.done() {
			if locks[o.Path] == nil {
				order = append(order, o.Path)
			}
			locks[o.Path] = append(locks[o.Path], hold{o, releases[o.Result.Name]})
		}
	}
	var violations []Violation
	for _, path := range order {
		holds := locks[path]
		slices.SortStableFunc(holds, func(a, b hold) int { return int(a.acquire.Result.Zxid - b.acquire.Result.Zxid) })
		for i := 1; i < len(holds); i++ {
			violations = append(violations, x.exclusive(&holds[i-1], &holds[i])...)
		}
	}
	return violations
}

// exclusive checks two holds that are consecutive by the zxids at which they were acquired.
func (x *index) exclusive(a, b *hold) []Violation {
	items := []any{a.acquire, b.acquire}
	for _, o := range a.releases {
		items = append(items, o)
	}
	if a.acquire.Result.Czxid >= b.acquire.Result.Czxid {
		return []Violation{violation("lock", items, "the lock passed to a znode that is not newer than the previous holder's:")}
	}
	held := b.acquire.Result.Zxid
	if z := a.released(); z != 0 {
		if z > held {
			return []Violation{violation("lock", items, "two clients held the lock: the first released it at zxid %d, and the second held it at zxid %d:", z, held)}
		}
		return nil
	}
	if a.mayBeOver(b.acquire) {
		return nil
	}
	// The first holder's session must have ended. A successful response to that session at a later
	// zxid proves that it had not.
	for _, item := range x.seen[a.acquire.Session] {
		if o, ok := item.(*Op); ok && o.done() && o.Result.Zxid > held {
			return []Violation{violation("lock", append(items, o), "two clients held the lock: the first had not released it, and its session was still alive after zxid %d:", held)}
		}
	}
	return nil
}
