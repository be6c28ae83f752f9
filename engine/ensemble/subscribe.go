package ensemble

import (
	"fmt"
	"strings"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// subscription is one subscriber to a subtree.
type subscription struct {
	prefix string // no trailing slash; empty means the whole tree
	f      func(Batch)
	// changes collects the matching changes of the batch that is being applied.
	changes []znode.Change
}

// subscribe registers f and sends it the current state, atomically under the write lock.
func (e *Ensemble) subscribe(prefix string, f func(Batch)) (cancel func(), err error) {
	if prefix != "/" && !jute.ValidPath(prefix) {
		return nil, fmt.Errorf("subscribe to %q: invalid znode path", prefix)
	}
	s := &subscription{prefix: strings.TrimSuffix(prefix, "/"), f: f}
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.subscribers) >= e.cfg.Limits.SubscribersMax {
		return nil, fmt.Errorf("subscribe to %q: subscriber limit reached (%d): %w", prefix, len(e.subscribers), ErrFull)
	}
	e.subscribers = append(e.subscribers, s)
	s.sendInitial(e.tree, e.appliedIndex)
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		for i, other := range e.subscribers {
			if other == s {
				// Copy the slice, because a notification in progress may be using the old one.
				e.subscribers = append(append([]*subscription{}, e.subscribers[:i]...), e.subscribers[i+1:]...)
				return
			}
		}
	}, nil
}

// sendInitial sends the subscriber the full current state under its prefix.
func (s *subscription) sendInitial(t *znode.Tree, index uint64) {
	b := Batch{Zxid: t.Zxid(), Index: index, Initial: true, Tree: t}
	top := s.prefix
	if top == "" {
		top = "/"
	}
	t.Walk(top, func(path string, data []byte, stat jute.Stat) bool {
		b.Changes = append(b.Changes, znode.Change{Kind: jute.EventNodeCreated, Path: path, Zxid: stat.Czxid, Data: data, Stat: stat})
		return true
	})
	s.f(b)
}

// wants reports whether path is at or below the prefix.
func (s *subscription) wants(path string) bool {
	return strings.HasPrefix(path, s.prefix) && (len(path) == len(s.prefix) || path[len(s.prefix)] == '/')
}

// within reports whether the prefix is at or below path.
func (s *subscription) within(path string) bool {
	return strings.HasPrefix(s.prefix, path) && (len(s.prefix) == len(path) || s.prefix[len(path)] == '/')
}

// gather collects an entry's changes for the subscribers. The caller holds the write lock.
func (o *owner) gather(changes []znode.Change) {
	for _, s := range o.e.subscribers {
		for i := range changes {
			if s.wants(changes[i].Path) {
				s.changes = append(s.changes, changes[i])
			}
		}
	}
}

// notifySubscribers sends each subscriber its changes at the end of a batch. The caller holds the
// write lock.
func (o *owner) notifySubscribers() {
	o.e.appliedIndex = o.applied
	replaced := o.replaced
	o.replaced = false
	for _, s := range o.e.subscribers {
		if replaced && !s.within(znode.PathCairn) {
			s.changes = nil
			s.sendInitial(o.e.tree, o.applied)
			continue
		}
		if len(s.changes) == 0 {
			continue
		}
		b := Batch{Zxid: o.e.tree.Zxid(), Index: o.applied, Changes: s.changes, Tree: o.e.tree}
		s.changes = nil
		s.f(b)
	}
}
