package connect_test

import (
	"context"
	"errors"
	"testing"

	"cairn/engine/base/limits"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
)

// unreliable is a tree whose next write is handled by a function.
type unreliable struct {
	*metastore.Store
	next func(write func() error) error
}

func (u *unreliable) Write(ctx context.Context, ops ...jute.Op) error {
	write, next := func() error { return u.Store.Write(ctx, ops...) }, u.next
	if u.next = nil; next == nil {
		return write()
	}
	return next(write)
}

func TestCommitsWithUnknownOutcomes(t *testing.T) {
	r, ctx := newRig(t, 1, nil), t.Context()
	tree := &unreliable{Store: metastore.New(r.Node(1).Components(t).Ensemble)}
	acquire := func(slot string) task.State {
		s, err := connect.Acquire(ctx, tree, "/cairn/secret/test/"+slot)
		r.ok(err)
		return s
	}
	var slot string
	for name, c := range map[string]struct {
		fault  func(write func() error) error
		err    error
		stored bool
	}{
		"lost-request":  {func(func() error) error { return ensemble.ErrUncertain }, nil, true},
		"lost-response": {func(write func() error) error { return errors.Join(write(), ensemble.ErrUncertain) }, nil, true},
		"no-quorum":     {func(func() error) error { return ensemble.ErrNoQuorum }, nil, true},
		"full":          {func(func() error) error { return ensemble.ErrTreeFull }, ensemble.ErrTreeFull, false},
		"overtaken":     {func(write func() error) error { acquire(slot); return write() }, task.ErrFenced, false},
		"replaced-after-lost-response": {func(write func() error) error {
			defer acquire(slot)
			return errors.Join(write(), ensemble.ErrUncertain)
		}, task.ErrFenced, true},
	} {
		slot = name
		s := acquire(slot)
		r.ok(s.Commit(ctx, task.Change{Put: map[string][]byte{"old": {1}}}))
		tree.next = c.fault
		if err := s.Commit(ctx, task.Change{Put: map[string][]byte{"old": nil, "new": {2}}}); !errors.Is(err, c.err) {
			t.Fatalf("%s: got %v, want %v", name, err, c.err)
		}
		if err := s.Commit(ctx, task.Change{Put: map[string][]byte{"next": {3}}}); (err == nil) != (c.err == nil) {
			t.Fatalf("%s: the next commit gives %v", name, err)
		}
		if loaded := acquire(slot); (loaded.Get("new") != nil) != c.stored || (loaded.Get("old") == nil) != c.stored {
			t.Fatalf("%s: the tree has the keys %q", name, loaded.Keys())
		}
	}

	s := acquire("large")
	r.is(s.Commit(ctx, task.Change{Put: map[string][]byte{"k": make([]byte, limits.TaskChangeBytesMax)}}), task.ErrStateTooLarge)
	r.ok(s.Commit(ctx, task.Change{Put: map[string][]byte{"k": make([]byte, limits.TaskChangeBytesMax-1)}}))
}
