package connect

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"sync"

	"cairn/engine/base/backoff"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/expiry"
	"cairn/engine/services/connect/ledger"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
)

// purgeBatch is the number of znodes that one transaction deletes.
const purgeBatch = 200

var (
	errReadOnlyState = errors.New("this task's state is read-only")
	errUncertain     = errors.New("the outcome of an earlier write of the task's state is unknown")
)

// tree is the part of metastore.Store that a state uses.
type tree interface {
	Write(context.Context, ...jute.Op) error
	Sync(context.Context) error
	View(func(*znode.Tree)) error
}

// state implements task.State on the znodes of one slot.
//
// Each write sets the slot's znode, on the condition that it still has the version that this state
// wrote last. The data is a token that no other write has. After a write with an unknown outcome, the
// same write is repeated: at most one of the two succeeds, and the token tells whether either did.
type state struct {
	tree tree // nil if the state is read-only
	path string
	// account, if not nil, is stored with each commit, and stamp dates its entries.
	account *ledger.Account
	stamp   func() expiry.Stamp
	// book is what the slot had when it was acquired.
	book ledger.Book

	writing sync.Mutex // serializes commits, and protects the fields below
	owner   string     // random
	version int32

	mu     sync.Mutex // protects the fields below; nothing is called while it is held
	values map[string][]byte
	broken error // why commits fail from now on
}

// acquire fences the former owner of a slot, and loads its state. The checks must hold at that time.
// The error wraps task.ErrFenced if they do not, or if another owner has come in between.
func acquire(ctx context.Context, t tree, slot string, checks ...jute.Op) (*state, error) {
	s := &state{tree: t, path: slot, owner: rand.Text(), version: absent}
	if err := t.View(func(z *znode.Tree) {
		if _, stat, ok := z.Peek(slot); ok {
			s.version = stat.Version
		}
	}); err != nil {
		return nil, err
	}
	if err := s.write(ctx, checks); err != nil {
		return nil, err
	}
	return s, t.View(func(z *znode.Tree) {
		s.values = readValues(z, slot)
		data, _, _ := z.Peek(slot + "/" + stored.IncidentsName)
		_ = json.Unmarshal(data, &s.book) // most tasks have none
	})
}

// acquireForTask acquires the state for a runner, if the connector is still this node's to run.
func (r *Runtime) acquireForTask(ctx context.Context, c *connector) (*state, error) {
	for tries := 0; ; tries++ {
		s, err := r.load()
		if err != nil {
			return nil, fmt.Errorf("read the task's state: %w", err)
		}
		now := s.connectors[c.name]
		if now == nil || now.id != c.id || now.ownerVersion != c.ownerVersion || State(now.Target) != Running {
			return nil, task.ErrFenced
		}
		checks := []jute.Op{now.check()}
		if c.single() {
			checks = append(checks, jute.Op{Type: jute.OpCheck, Path: c.ownerPath(), Version: c.ownerVersion})
		}
		// The former owner's last commit, or a change of the definition, may come in between.
		acquired, err := acquire(ctx, r.store, stored.SlotPath(c.id, c.slot(r.cfg.NodeID)), checks...)
		if !errors.Is(err, task.ErrFenced) || tries == conflictsMax {
			return acquired, err
		}
	}
}

func readValues(t *znode.Tree, slot string) map[string][]byte {
	values := map[string][]byte{}
	t.Walk(slot, func(p string, data []byte, _ jute.Stat) bool {
		if key, ok := stored.KeyOf(path.Base(p)); ok && p != slot {
			values[key] = append([]byte{}, data...)
		}
		return true
	})
	return values
}

// Get implements task.State.
func (s *state) Get(key string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.values[key]
}

// Keys implements task.State.
func (s *state) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.values))
}

func (s *state) usable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.broken == nil
}

// Commit implements task.State.
func (s *state) Commit(ctx context.Context, c task.Change) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	put, err := c.Effective(s.values) // only a commit changes the values and the error
	dirty := s.account != nil && s.account.Dirty()
	switch {
	case s.tree == nil:
		return errReadOnlyState
	case s.broken != nil:
		return s.broken
	case err != nil || len(put) == 0 && !dirty:
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	}
	ops, saved := s.operations(put), func() {}
	if dirty {
		var book ledger.Book
		book, saved = s.account.Prepare(s.stamp())
		ops = append(ops, metastore.Upsert(s.path+"/"+stored.IncidentsName, stored.Marshal(book))...)
	}
	if err = s.write(ctx, ops); err == nil {
		saved()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case errors.Is(err, task.ErrFenced):
		s.broken = err
	case err != nil:
		s.broken = errUncertain
	default:
		maps.Copy(s.values, put)
		maps.DeleteFunc(s.values, func(_ string, value []byte) bool { return value == nil })
	}
	return err
}

func (s *state) operations(put map[string][]byte) (ops []jute.Op) {
	for _, key := range slices.Sorted(maps.Keys(put)) {
		switch at := s.path + "/" + stored.KeyName(key); {
		case put[key] == nil:
			ops = append(ops, deleteOp(at))
		case s.values[key] == nil:
			ops = append(ops, createOp(at, put[key]))
		default:
			ops = append(ops, setOp(at, put[key], -1))
		}
	}
	return ops
}

// write applies the operations together with the next version of the slot's znode.
func (s *state) write(ctx context.Context, ops []jute.Op) error {
	token := s.owner + " " + strconv.Itoa(int(s.version))
	fence := []jute.Op{setOp(s.path, []byte(token), s.version)}
	if s.version == absent {
		fence = []jute.Op{{Type: znode.OpEnsure, Path: path.Dir(s.path)}, createOp(s.path, []byte(token))}
	}
	ops = append(fence, ops...)
	for tries := 0; ; tries++ {
		err := s.tree.Write(ctx, ops...)
		if isConflict(err) {
			if err = s.holds(ctx, token); errors.Is(err, task.ErrFenced) {
				return err
			}
		}
		if err == nil {
			s.version++
			return nil
		}
		if !isTransient(err) || !backoff.Sleep(ctx, backoff.Delay(min(tries, 3))) {
			return fmt.Errorf("write the task's state: %w", errors.Join(err, ctx.Err()))
		}
	}
}

// holds returns nil if the slot's znode has the token, and task.ErrFenced if it does not.
func (s *state) holds(ctx context.Context, token string) error {
	if err := s.tree.Sync(ctx); err != nil {
		return err
	}
	var data []byte
	if err := s.tree.View(func(t *znode.Tree) { data, _, _ = t.Peek(s.path) }); err != nil {
		return err
	}
	if string(data) != token {
		return task.ErrFenced
	}
	return nil
}

// isConflict reports whether a write has failed because another write came first.
func isConflict(err error) bool {
	return errors.Is(err, catalog.ErrBadVersion) || errors.Is(err, catalog.ErrNodeExists) || errors.Is(err, catalog.ErrNoNode) ||
		errors.Is(err, catalog.ErrNotEmpty) || errors.Is(err, jute.NodeExists)
}

// isTransient reports whether an operation of the ensemble may succeed after an election.
func isTransient(err error) bool {
	return !errors.Is(err, ensemble.ErrClosed) && !errors.Is(err, ensemble.ErrFailed) && (errors.Is(err, ensemble.ErrUncertain) ||
		errors.Is(err, ensemble.ErrNotLeader) || errors.Is(err, ensemble.ErrNoQuorum) || errors.Is(err, ensemble.ErrFull))
}

// purge deletes the state of a deleted connector. Each transaction also raises the version of the
// slots that it touches, so that a task that is still stopping cannot add keys.
func (r *Runtime) purge(ctx context.Context, id int64) error {
	root := stored.StatePath(id)
	for {
		var paths []string
		if err := r.store.View(func(t *znode.Tree) {
			t.Walk(root, func(p string, _ []byte, _ jute.Stat) bool {
				paths = append(paths, p)
				return true
			})
		}); err != nil || paths == nil {
			return err
		}
		slices.Reverse(paths) // children first
		var ops []jute.Op
		if path.Dir(path.Dir(paths[0])) == root {
			ops = append(ops, setOp(path.Dir(paths[0]), nil, -1))
		}
		for _, p := range paths[:min(len(paths), purgeBatch)] {
			ops = append(ops, deleteOp(p))
		}
		if err := r.store.Write(ctx, ops...); err != nil && !isConflict(err) {
			return err
		}
	}
}
