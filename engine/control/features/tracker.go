// Package features tracks which features the members of the cluster support, as the input of
// feature.Nodes.Require. It also writes this node's record. It has three sources:
//
//   - A broker's registration shows the release that the broker runs now.
//   - A node's record counts while the node has no registration.
//   - The build that a node reports to the raft leader shows whether a node without Kafka still
//     runs the version that wrote its record.
//
// The tracker runs in the ensemble's callbacks, so it must not block. It has a timer only while some
// member has no registration, and a goroutine only while this node's update is on trial.
package features

import (
	"errors"
	"fmt"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/base/feature"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

const (
	// pollInterval is how often a node requests the members' builds from the leader.
	pollInterval = 10 * time.Second
	// leaderPollInterval applies to the leader, which needs no request.
	leaderPollInterval = 2 * time.Second
	// retryInterval is the delay after a write that has failed or has lost a race.
	retryInterval = time.Second
)

// Config identifies this node.
type Config struct {
	NodeID int32
	// Build is ensemble.Config.Build.
	Build      string
	Standalone bool
}

// Deps are the dependencies of a Tracker.
type Deps struct {
	Ensemble *ensemble.Ensemble
	Log      *slog.Logger
	// UpdateKept is closed once the running version can no longer be rolled back automatically. It
	// is nil unless the version is on trial.
	UpdateKept <-chan struct{}
}

// Tracker publishes the features of all members. It is safe for concurrent use.
type Tracker struct {
	deps       Deps
	standalone bool
	nodes      atomic.Pointer[feature.Nodes]
	closed     chan struct{}
	running    sync.WaitGroup

	mu       sync.Mutex // protects the fields below; never held during a call of the ensemble
	state    state
	writing  bool // a write, or the delay before one, is in progress
	polling  bool // likewise for a poll
	caughtUp bool // the tree has been up to date once
}

// Open subscribes to the tree. Call it before the broker subscribes, so that Nodes is never older
// than the broker's metadata.
func Open(cfg Config, deps Deps) (*Tracker, error) {
	t := &Tracker{deps: deps, standalone: cfg.Standalone, closed: make(chan struct{})}
	t.state = state{self: cfg.NodeID, build: ensemble.BuildName(cfg.Build), trial: deps.UpdateKept != nil && !isClosed(deps.UpdateKept)}
	if cfg.Standalone {
		t.state.members = map[int32]member{cfg.NodeID: {}}
	}
	trial := t.state.trial
	t.writing = true // until the first sync
	t.update(func(*state) {})
	if !cfg.Standalone {
		for _, prefix := range []string{znode.PathConfig, recordsPath, path.Dir(catalog.BrokerPath(0))} {
			if _, err := deps.Ensemble.Subscribe(prefix, t.follow); err != nil {
				return nil, fmt.Errorf("features: %w", err)
			}
		}
		t.syncAndWrite()
	}
	if trial {
		t.running.Go(t.awaitTrial)
	}
	return t, nil
}

// Nodes returns the latest snapshot. It takes no lock, so any goroutine may call it.
func (t *Tracker) Nodes() feature.Nodes { return *t.nodes.Load() }

// Require is feature.Nodes.Require for the latest snapshot.
func (t *Tracker) Require(f feature.Feature, offline feature.OfflinePolicy) error {
	return t.Nodes().Require(f, offline)
}

// Close stops the tracker. Call it before the ensemble closes.
func (t *Tracker) Close() error {
	close(t.closed)
	t.running.Wait()
	return nil
}

func (t *Tracker) awaitTrial() {
	select {
	case <-t.deps.UpdateKept:
		t.update(func(s *state) { s.trial = false })
	case <-t.closed:
	}
}

func (t *Tracker) follow(b ensemble.Batch) {
	members := readMembers(b.Tree)
	t.update(func(s *state) { s.setMembers(members) })
}

// update changes the state, publishes it, and starts the work that it calls for.
func (t *Tracker) update(change func(*state)) {
	t.mu.Lock()
	change(&t.state)
	t.nodes.Store(new(t.state.nodes()))
	_, stale := t.state.ownRecord()
	write := !t.writing && stale
	poll := !t.polling && t.caughtUp && t.state.needsPolling()
	t.writing = t.writing || write
	t.polling = t.polling || poll
	t.mu.Unlock()
	if write {
		t.syncAndWrite()
	}
	if poll {
		t.pollLater()
	}
}

// syncAndWrite writes this node's record if it differs once the tree is up to date. The caller has
// set t.writing.
func (t *Tracker) syncAndWrite() {
	t.deps.Ensemble.ReadIndex(func(_ uint64, err error) {
		if err != nil {
			t.after(retryInterval, t.syncAndWrite)
			return
		}
		ops := t.plan()
		if len(ops) == 0 {
			t.finishWrite()
			return
		}
		metastore.New(t.deps.Ensemble).Propose(ops, func(err error) {
			if errors.Is(err, ensemble.ErrTreeFull) {
				t.deps.Log.Warn("cannot record which features this node supports; will retry", "error", err)
				t.after(time.Minute, t.finishWrite)
				return
			}
			// Also wait after a success, which bounds the writes if another node reverts them.
			t.after(retryInterval, t.finishWrite)
		})
	})
}

func (t *Tracker) finishWrite() { t.update(func(*state) { t.writing = false }) }

// plan returns the transaction that replaces this node's record, or nil if the record is current.
func (t *Tracker) plan() []jute.Op {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.caughtUp = true
	want, differs := t.state.ownRecord()
	if !differs {
		return nil
	}
	at := recordPath(t.state.self)
	if m := t.state.members[t.state.self]; m.record.Exists {
		return []jute.Op{{Type: jute.OpSetData, Path: at, Data: want.Encode(), Version: m.recordVersion}}
	}
	return []jute.Op{
		{Type: znode.OpEnsure, Path: recordsPath},
		{Type: jute.OpCreate2, Path: at, Data: want.Encode(), ACL: metastore.OpenACL},
	}
}

func (t *Tracker) pollLater() {
	interval := pollInterval
	if s := t.deps.Ensemble.Status(); s.Leader == s.NodeID {
		interval = leaderPollInterval
	}
	t.after(interval, func() { t.deps.Ensemble.Cluster(t.observe) })
}

func (t *Tracker) observe(c ensemble.Cluster, _ error) { // after an error, no node counts as online
	builds := map[int32]string{}
	for _, m := range c.Members {
		if m.Alive {
			builds[int32(m.Server)] = m.Build
		}
	}
	t.update(func(s *state) {
		s.builds = builds
		t.polling = false
	})
}

func (t *Tracker) after(d time.Duration, f func()) {
	time.AfterFunc(d, func() {
		if !isClosed(t.closed) {
			f()
		}
	})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
