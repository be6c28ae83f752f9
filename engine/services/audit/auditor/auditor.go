// Package auditor keeps the audit trails of the topics with cairn.audit=true. It is a Kafka client of
// the brokers: it hashes committed records, stores the signed checkpoints in the replicated tree, and
// publishes them in a topic. Package audit has the rules and the formats.
//
// While the cluster has an audited topic, each node runs one worker goroutine (worker.go). It signs
// the partitions that the node leads. Any node may also sign on request, because a checkpoint is stored
// with a compare-and-set (sign.go). One node keeps the retention hold up to date, and deletes the
// states of deleted topics (upkeep.go).
//
// Without an audited topic, the package has no goroutine and writes nothing. It does not authorize
// callers, and must never return or log the private key.
package auditor

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker/topics"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/audit"
	"cairn/platform/clock"
)

// CheckpointTopic is the topic in which checkpoints are published.
const CheckpointTopic = catalog.AuditCheckpointTopic

// Errors of Sign and Trail.
var (
	ErrNotAudited = errors.New("the topic has no audit trail; set cairn.audit=true on it")
	ErrNotBegun   = errors.New("the audit trail has no checkpoint yet")
)

// Deps are the dependencies of an Auditor.
type Deps struct {
	NodeID   int32
	Ensemble *ensemble.Ensemble
	Catalog  func() *catalog.Snapshot
	Replicas *topics.Topics
	// Kafka calls f with a client that has full access.
	Kafka func(ctx context.Context, f func(*kgo.Client) error) error
	Clock clock.Clock
	Log   *slog.Logger
	// Ready is closed when the node has started.
	Ready <-chan struct{}
}

// Auditor keeps the audit trails on one node. It is safe for concurrent use.
type Auditor struct {
	deps  Deps
	store *metastore.Store
	// readers bounds the memory of all reads. One long proof leaves room for the worker.
	readers     *records.Readers
	signing     chan struct{} // holds a value while this node signs
	proving     chan struct{} // holds a value while this node computes a proof
	checkpoints atomic.Int64  // that this node has signed

	ctx         context.Context // canceled by Close
	cancel      context.CancelFunc
	unsubscribe []func()
	changed     chan struct{} // holds a value if the worker has something new to look at
	running     sync.WaitGroup

	mu      sync.Mutex // protects the fields below; no other lock is taken while it is held
	working bool       // the worker goroutine runs
	led     map[partition]progress
}

// partition names a partition.
type partition struct {
	topic string
	id    catalog.UUID
	index int32
}

func (p partition) name() string { return audit.Name(p.topic, p.index) }

// Open returns an Auditor. Its worker starts when the cluster has an audited topic.
func Open(deps Deps) *Auditor {
	a := &Auditor{
		deps: deps, store: metastore.New(deps.Ensemble), readers: records.NewReaders(2),
		signing: make(chan struct{}, 1), proving: make(chan struct{}, 1), changed: make(chan struct{}, 1),
	}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	for _, prefix := range [...]string{path.Dir(catalog.TopicConfigPath("any")), audit.Root} {
		cancel, err := deps.Ensemble.Subscribe(prefix, func(b ensemble.Batch) { a.wake(needed(b)) })
		if err == nil { // otherwise the ensemble has stopped
			a.unsubscribe = append(a.unsubscribe, cancel)
		}
	}
	return a
}

// needed reports whether the worker may have something to do after a change of the tree.
func needed(b ensemble.Batch) bool {
	if _, heads, _ := b.Tree.Peek(audit.Heads); heads.NumChildren > 0 {
		return true
	}
	if _, _, held := b.Tree.Peek(selectorPath()); held {
		return true
	}
	for _, c := range b.Changes {
		if bytes.Contains(c.Data, []byte(`"cairn.audit"`)) {
			return true
		}
	}
	return false
}

// Audited reports whether a topic gets checkpoints. The topic of the checkpoints gets none, because
// each would cause another.
func Audited(t *catalog.Topic) bool {
	return t != nil && t.Settings.Audit && !t.Deleting && !t.Internal() && t.Name != CheckpointTopic
}

// wake makes the worker look at the tree again. If start is true, it starts the worker if necessary.
func (a *Auditor) wake(start bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	select {
	case a.changed <- struct{}{}:
	default:
	}
	if start && !a.working && a.ctx.Err() == nil {
		a.working = true
		a.running.Go(a.work)
	}
}

// Close stops the worker.
func (a *Auditor) Close() {
	a.mu.Lock()
	a.cancel() // under the lock, so that wake starts no worker afterwards
	a.mu.Unlock()
	for _, cancel := range a.unsubscribe {
		cancel()
	}
	a.running.Wait()
}

// stored is a partition's state with what is needed to replace it.
type stored struct {
	audit.State
	version  int32 // of the head, or -1 if there is none
	subtrees []byte
}

func load(t *znode.Tree, name string) (s stored, err error) {
	head, stat, exists := t.Peek(audit.Heads + "/" + name)
	if s.version = -1; exists {
		s.version = stat.Version
	}
	s.subtrees, _, _ = t.Peek(audit.Subtrees + "/" + name)
	s.State, err = audit.Decode(head, s.subtrees)
	return s, err
}

// load reads a state from this node's copy of the tree.
func (a *Auditor) load(name string) (s stored, err error) {
	viewErr := a.store.View(func(t *znode.Tree) { s, err = load(t, name) })
	return s, errors.Join(viewErr, err)
}

// Sync waits until this node knows all checkpoints and topics that existed before the call.
func (a *Auditor) Sync(ctx context.Context) error { return a.store.Sync(ctx) }

// Enabled reports whether a topic gets checkpoints.
func (a *Auditor) Enabled(topic string) bool { return Audited(a.deps.Catalog().Topic(topic)) }

// Trail returns a partition's state, which remains if auditing is turned off. The error wraps
// ErrNotAudited or ErrNotBegun if there is none.
func (a *Auditor) Trail(topic string, index int32) (audit.State, error) {
	s, err := a.load(audit.Name(topic, index))
	switch t := a.deps.Catalog().Topic(topic); {
	case err != nil:
		return s.State, err
	case t != nil && s.Origin != "" && s.TopicID == t.ID:
		return s.State, nil
	case Audited(t):
		return audit.State{}, ErrNotBegun
	}
	return audit.State{}, ErrNotAudited
}

// acquire takes a semaphore of one, which the caller releases by receiving from it.
func acquire(ctx context.Context, semaphore chan struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
