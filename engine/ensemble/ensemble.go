package ensemble

import (
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
	"cairn/platform/mailbox"
)

// Ensemble is one node's member of the ensemble. Its methods are safe for concurrent use unless
// documented otherwise.
type Ensemble struct {
	cfg   Config
	deps  Deps
	inbox *mailbox.Mailbox[message]
	log   *raftlog.Log

	// mu protects the tree, the map from sessions to connections (attached) and the subscribers. It
	// also keeps watch events and responses in order. The raft loop takes the write lock once per
	// committed batch, and briefly for session and snapshot bookkeeping. Readers hold the read lock
	// while they look up a znode, register a watch and queue the response. Watches.mu may be
	// acquired while mu is held. Callbacks that run under mu must not block or call View.
	mu          sync.RWMutex
	tree        *znode.Tree
	watches     *Watches
	attached    map[int64]*attachment
	locals      int // number of local sessions in attached
	nextLocalID uint64
	subscribers []*subscription
	// appliedIndex is the last entry applied to tree. digests holds the tree's recent digests,
	// oldest first.
	appliedIndex uint64
	digests      []TreeDigest

	status atomic.Pointer[Status]
	// readsWaiting counts the waiting read index requests, and is updated along with status.
	// learners describes the other servers, and is nil unless this node is the leader.
	readsWaiting atomic.Int64
	doublings    atomic.Int32 // of the timeouts; see pace.go
	learners     atomic.Pointer[[]Learner]
	serving      atomic.Bool
	readOnly     atomic.Bool // changes under mu
	failure      atomic.Pointer[error]
	ended        atomic.Bool
	receiving    atomic.Bool // a snapshot from the leader is being received
	raftID       atomic.Uint64
	wantsTree    atomic.Bool // the tree has diverged and must be replaced
	logWaits     atomic.Bool // the log is waiting for free disk space
	leftBehind   atomic.Bool // see Status.LeftBehind
	metrics      *metricSet
	verifier     verifier
	supplier     supplier
	withdrawal   withdrawal
	lease        lease
	salvaging    bool // the real log is corrupt, and a temporary empty log is open (salvage.go)
	// keys holds the servers' authentication keys, as last passed to KeepKeys. keptKeys holds the
	// keys that Open read from disk, if corruption has left this node without a tree.
	keys     atomic.Pointer[[]byte]
	keptKeys []byte
}

// Write is a write from a client or from the node itself. The caller sets the entry's Kind, Ops,
// Session, Auth and any other field that the kind requires. The leader fills in the timestamp, the
// version of the apply semantics (Rules), the node id and the configured flags. The ensemble owns
// the entry and everything it references until it calls the done callback of Propose.
type Write struct {
	Entry znode.Entry
	// From is the requesting connection. If it no longer owns the session, the write fails with
	// ErrSessionMoved. Nil skips this check.
	From Outbox
	// Local is the id of the requesting session if only this node knows the session (a local
	// session), and 0 otherwise. For a local session, Entry.Session is 0 and the entry has
	// FlagLocal set.
	Local int64
	// Before, if not nil, is called under the write lock just before the write is applied, so the
	// tree reflects all earlier writes. Use it to respond to waiting reads that were sent before
	// the write. It has the same restrictions as the done callback of Propose.
	Before func(t *znode.Tree, w *Watches)
}

// Applied is the outcome of a write, with the tree as it is directly after that write. Reads that
// were pipelined behind the write are served from this tree, so they see the write and nothing
// later.
type Applied struct {
	znode.Outcome
	// Tree and Watches are valid only during the callback, which may register watches.
	Tree    *znode.Tree
	Watches *Watches
	// Handed, Kept and At are monotonic times, or 0 if unknown:
	//
	//   - Handed: the write was proposed, or forwarded to the leader.
	//   - Kept: the write became durable on this server.
	//   - At: the write was applied.
	Handed, Kept, At time.Duration
}

// Event is a watch notification.
type Event struct {
	Type jute.EventType
	Path string
	Zxid int64
}

// Outbox is the ensemble's interface to a client connection. Outboxes are compared with ==, so
// implement it on a pointer type. Its methods are called under the ensemble's lock, and must not
// block or call the ensemble.
type Outbox interface {
	// Event queues a notification. It returns false if the connection's queue is full, and the
	// ensemble then calls Kill.
	Event(e Event) bool
	// Access returns the connection's credentials. An event is delivered only to connections that
	// are authorized to read the znode.
	Access() znode.Access
	// Kill closes the connection because its session moved, expired or was closed elsewhere, or
	// because the ensemble stopped.
	Kill(reason error)
}

// Grant holds the session parameters that are returned to a client.
type Grant struct {
	Session   int64
	Password  [16]byte
	TimeoutMs int32
	// Local is set for a local session (Config.LocalSessions, or the node is read-only).
	Local bool
}

// Leadership reports a change in this node's role.
type Leadership struct {
	// Leader is true only after this node has applied the first entry of its own term, and
	// therefore every entry committed before that term.
	Leader bool
	Term   uint64
	// NodeID is the leader's node id, or 0 if no leader is known.
	NodeID uint64
}

// Batch is a notification to a subscriber. It lists, in order, the changes that one committed batch
// made under the subscriber's prefix.
type Batch struct {
	// Zxid and Index identify the last entry applied to the tree.
	Zxid  int64
	Index uint64
	// Initial means that Changes holds the full current state under the prefix as creation events,
	// parents first, and that the subscriber must discard its previous state. It is set on the
	// first call, and again after the tree was replaced by a snapshot from the leader or by a
	// backup.
	Initial bool
	Changes []znode.Change
	// Tree is the tree after the batch was applied. It is valid only during the callback.
	Tree *znode.Tree
}

// AllowsTTL reports whether this node's configuration lets clients create TTL znodes.
func (e *Ensemble) AllowsTTL() bool { return e.cfg.Flags&znode.FlagExtendedTypes != 0 }

// Propose submits a write and calls the done callback exactly once. If the write was applied, the
// callback receives its outcome, which may include Outcome.Err. Otherwise the callback receives an
// error; after ErrUncertain the write may still be committed.
//
// The callback runs on the ensemble's goroutine or the caller's, after the entry's watch events are
// queued and before the next entry is applied. It usually runs under the write lock, so it must
// only queue or post its result, and must not call View.
func (e *Ensemble) Propose(w Write, done func(Applied, error)) {
	if err := e.send(message{kind: msgPropose, proposal: &proposal{write: w, done: done}}); err != nil {
		done(Applied{}, err)
	}
}

// View calls f under the read lock, with the tree as of the last applied batch. Do the lookup, the
// watch registration and the queuing of the response in a single call. f must not block, retain the
// tree or call View.
//
// View does not call f if it returns an error: ErrNoQuorum until the node has confirmed that its
// tree is up to date, and ErrClosed or ErrFailed after the ensemble has stopped.
func (e *Ensemble) View(f func(t *znode.Tree, w *Watches)) error {
	if err := e.refusal(); err != nil {
		return err
	}
	e.mu.RLock()
	defer e.mu.RUnlock()
	f(e.tree, e.watches)
	return nil
}

// ReadIndex calls the done callback once this node has applied every entry that was committed at
// the time of the call. A View call during or after the callback is linearizable. If the ensemble
// is not serving yet, the request waits. The callback runs on the ensemble's goroutine without the
// lock, or on the caller's goroutine after an error. The possible errors are ErrFull, ErrClosed and
// ErrFailed.
func (e *Ensemble) ReadIndex(done func(index uint64, err error)) {
	if err := e.send(message{kind: msgReadIndex, read: done}); err != nil {
		done(0, err)
	}
}

// Applied returns the index of the last applied entry and the tree's zxid.
func (e *Ensemble) Applied() (index uint64, zxid int64) {
	s := e.status.Load()
	return s.Applied, s.Zxid
}

// CreateSession opens a session for a client connection, and calls the done callback once the
// session is committed. The timeout is clamped to the configured range. The callback follows the
// same rules as in Propose.
func (e *Ensemble) CreateSession(timeoutMs int32, out Outbox, done func(Grant, error)) {
	timeoutMs = e.clampTimeout(timeoutMs)
	if e.cfg.LocalSessions {
		e.openLocal(timeoutMs, out, done)
		return
	}
	w := Write{Entry: znode.Entry{Kind: znode.KindCreateSession, TimeoutMs: timeoutMs}}
	p := &proposal{write: w, grant: done, out: out, done: func(_ Applied, err error) { done(Grant{}, err) }}
	if err := e.send(message{kind: msgPropose, proposal: p}); err != nil {
		done(Grant{}, err)
	}
}

// Reattach moves a session to a new client connection. The previous connection is closed, and its
// writes are rejected unless they are already proposed. A wrong password or an unknown session
// gives ErrSessionExpired. The done callback runs on the ensemble's goroutine under the lock, or on
// the caller's goroutine after an error.
func (e *Ensemble) Reattach(session int64, password []byte, timeoutMs int32, out Outbox, done func(Grant, error)) {
	m := message{kind: msgReattach, extras: &extras{session: session, password: string(password), timeoutMs: e.clampTimeout(timeoutMs), out: out, grant: done}}
	if IsLocal(session) && e.retakeLocal(&m) {
		return
	}
	if err := e.send(m); err != nil {
		done(Grant{}, err)
	}
}

// Detach is called when a client connection has closed. The connection's watches are removed and
// none of its methods is called afterwards, but its session remains until it expires. Detach must
// not be called from within View or from the done callback of a write.
func (e *Ensemble) Detach(session int64, out Outbox) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.watches.removeAll(out)
	if a := e.attached[session]; a != nil && a.out == out {
		// Keep the session's entry in e.attached: its time of last activity is still needed for
		// session expiry.
		a.out = nil
	}
}

// Touch records activity from the session's client, which postpones the session's expiry.
func (e *Ensemble) Touch(session int64) {
	now := e.deps.Runtime.Clock().Now().Mono
	e.mu.RLock()
	defer e.mu.RUnlock()
	if a := e.attached[session]; a != nil {
		a.touched.Store(int64(now))
	}
}

// Subscribe calls f with the current state under prefix, and then, in order, with every batch that
// changes a znode at or below prefix. f runs under the write lock: it must only update its own
// state or post a message, and must not call View. The returned function cancels the subscription.
func (e *Ensemble) Subscribe(prefix string, f func(Batch)) (cancel func(), err error) {
	return e.subscribe(prefix, f)
}

// AwaitSubscribers returns once the subscribers have received the changes of every write that has
// completed. A write's callback runs before the subscribers of its batch, under the same lock. Like
// View, it must not be called under that lock.
func (e *Ensemble) AwaitSubscribers() {
	e.mu.RLock()
	defer e.mu.RUnlock()
}

// Leadership calls f with this node's current role and on every change. f runs on the ensemble's
// goroutine and must not block.
func (e *Ensemble) Leadership(f func(Leadership)) {
	_ = e.send(message{kind: msgLeadership, extras: &extras{leadership: f}}) // a stopped ensemble has no role to report
}

// Receive accepts a message from another node's Transport, and takes ownership of b. It returns an
// error if the message is malformed. A message that cannot be accepted now is dropped, like a lost
// packet.
func (e *Ensemble) Receive(from uint64, b []byte) error { return e.receive(from, b) }

// Unreachable is called by the transport when non-urgent messages to a node may have been lost.
func (e *Ensemble) Unreachable(nodeID uint64) {
	_ = e.send(message{kind: msgUnreachable, nodeID: nodeID})
}

// Gone is called by the transport when the connection from another node has closed, which happens
// immediately when that node's process dies. If that node was the leader, an election starts
// without waiting for the election timeout. If the leader is in fact alive, the other voters reject
// the campaign.
func (e *Ensemble) Gone(nodeID uint64) {
	_ = e.send(message{kind: msgGone, nodeID: nodeID})
}

// SnapshotSent is called by the transport with the result of Transport.SendSnapshot.
func (e *Ensemble) SnapshotSent(nodeID uint64, ok bool) {
	_ = e.send(message{kind: msgSnapshotSent, nodeID: nodeID, ok: ok})
}

// Serving reports whether View and Propose can succeed.
func (e *Ensemble) Serving() bool { return e.refusal() == nil }

// Failed returns the error that stopped this node's ensemble, or nil. The error wraps ErrFailed and
// the cause.
func (e *Ensemble) Failed() error {
	if p := e.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// refusal returns the reason why requests are rejected, or nil if the ensemble is serving.
func (e *Ensemble) refusal() error {
	switch {
	case e.failure.Load() != nil:
		return *e.failure.Load()
	case e.ended.Load():
		return ErrClosed
	case !e.serving.Load():
		return ErrNoQuorum
	}
	return nil
}

func (e *Ensemble) send(m message) error {
	if err := e.refusal(); err != nil && err != ErrNoQuorum {
		return err
	}
	switch err := e.inbox.Send(m); err {
	case nil:
		return nil
	case mailbox.ErrFull:
		return ErrFull
	default:
		return ErrClosed
	}
}

func (e *Ensemble) clampTimeout(ms int32) int32 {
	low, high := e.cfg.SessionTimeoutMin.Milliseconds(), e.cfg.SessionTimeoutMax.Milliseconds()
	return int32(min(max(int64(ms), low), high))
}
