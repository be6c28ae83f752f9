// Package clustertime is the node's one source of time. It compares the clocks of the cluster's
// nodes, applies the rules of package agreement, and presents the result as a clock.Clock. The node
// gives that clock to all components, so every timestamp and every expiry uses the cluster's time.
//
// One event loop owns the state, and readers use an immutable view. The package sets the machine's
// clock only for an admin, and must work without a quorum.
package clustertime

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/control/clustertime/agreement"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/vfs"
)

// Config configures a Keeper.
type Config struct {
	NodeID uint64
	// Data is the data directory. LogDir holds the raft log, whose files show when the node last
	// ran if Data has no saved time.
	Data, LogDir string
	// Standalone means that the node has no link to other nodes.
	Standalone bool
	// Built is the earliest plausible time.
	Built time.Time
	// BootID and LostTime are those of agreement.Start.
	BootID   string
	LostTime bool
}

// Deps are a Keeper's dependencies. Runtime and Clock have the machine's own time.
type Deps struct {
	Runtime mailbox.Runtime
	Clock   clock.Clock
	FS      vfs.FS
	Log     *slog.Logger
	// Synchronised reports whether the machine's clock is synchronised or trusted by the operator.
	Synchronised func() bool
	// Plausible reports whether a clock may really show a time.
	Plausible func(time.Time) bool
	// Booted and Suspended are the functions of package clock. Both are nil for a virtual clock.
	Booted    func() time.Time
	Suspended func() time.Duration
	// SetClock sets the machine's clock, and may block. It is nil unless cairn owns that clock.
	SetClock func(time.Time) error
}

// Cluster connects a Keeper to the other nodes. Its functions must not block.
type Cluster struct {
	// Members returns the nodes of the cluster, and whether this node is in contact with a quorum.
	Members func() (nodes []uint64, serving bool)
	// Request sends a request to HandlePeerRequest on another node.
	Request func(to uint64, request []byte, done func([]byte, error))
}

// Keeper maintains the cluster's time on one node. Its methods may be called from any goroutine.
type Keeper struct {
	cfg   Config
	deps  Deps
	dated bool // the saved time was a real date
	file  *file
	owner *owner
	inbox *mailbox.Mailbox[func(clock.Now)]
	view  atomic.Pointer[view]
	// settled is closed when the time is no longer provisional, and closed when the Keeper is.
	settled, closed chan struct{}

	sending  sync.Mutex // protects detached, and is held while a request is started
	detached bool
}

// view is what the event loop has published.
type view struct {
	agreement.View
	origin time.Time
	// readings are the clocks in the last complete round, starting with this node's.
	readings []agreement.Reading
}

// inboxMax bounds the requests of peers and admins that wait for the event loop.
const inboxMax = 64

// Open loads the saved time. A standalone node knows its time when Open returns. On other nodes the
// time is provisional until Attach has been called and a majority has responded.
func Open(cfg Config, deps Deps) *Keeper {
	if deps.Booted == nil {
		deps.Booted, deps.Suspended = func() time.Time { return time.UnixMilli(0) }, func() time.Duration { return 0 }
	}
	k := &Keeper{cfg: cfg, deps: deps, file: newFile(cfg, deps), settled: make(chan struct{}), closed: make(chan struct{})}
	now := deps.Clock.Now()
	saved := k.file.load(now)
	k.dated = deps.Plausible(time.UnixMilli(saved.Time))
	k.owner = newOwner(k, agreement.New(saved, agreement.Start{
		Mono: now.Mono.Milliseconds(), Wall: now.UnixMilli(), Suspended: deps.Suspended().Milliseconds(),
		BootID: cfg.BootID, Booted: deps.Booted().UnixMilli(), LostTime: cfg.LostTime,
	}))
	k.owner.saver = saver{started: now.Mono, notBefore: now.Mono - saveBurst*savePause}
	k.inbox = mailbox.New(deps.Runtime, "cluster time", inboxMax, k.owner)
	k.owner.observe(now)
	k.inbox.Wake()
	return k
}

// Attach starts comparing clocks with the other nodes.
func (k *Keeper) Attach(c Cluster) {
	k.inbox.Post(func(clock.Now) { k.owner.cluster, k.owner.wanted = c, true })
}

// Detach stops the requests to other nodes. Call it before the link is closed.
func (k *Keeper) Detach() error {
	k.sending.Lock()
	defer k.sending.Unlock()
	k.detached = true
	return nil
}

// Now implements clock.Clock.
func (k *Keeper) Now() clock.Now { return k.Adjust(k.deps.Clock.Now()) }

// System returns the time of this machine's clock.
func (k *Keeper) System() time.Time { return k.deps.Clock.Now().Wall }

// Earliest returns a time that has certainly passed, whatever the clocks show: the last verified
// time, or that of the build.
func (k *Keeper) Earliest() time.Time {
	v := k.view.Load()
	verified := time.UnixMilli(v.Own.History.LastVerified(v.origin.Add(k.deps.Clock.Now().Mono).UnixMilli()))
	if verified.After(k.cfg.Built) {
		return verified
	}
	return k.cfg.Built
}

// Adjust converts a reading of the machine's clock to the cluster's time. The result derives from
// the monotonic clock, so a step of the machine's clock ages nothing before the rules have seen it.
//
// A single node stamps by a forward step at once. The step may be a suspend, which would otherwise
// count as age for the first records after it.
func (k *Keeper) Adjust(now clock.Now) clock.Now {
	v := k.view.Load()
	now.Basis = &v.Basis
	agreed := v.origin.Add(now.Mono)
	switch ahead := now.Wall.Sub(agreed); {
	case ahead.Abs() <= clock.Millis(agreement.Noise):
	case ahead > 0 && v.FollowsOwn && k.deps.Plausible(now.Wall):
		now.Basis = &stepping
	default:
		now.Wall = agreed
	}
	return now
}

// stepping is the basis of a time whose last step is not yet recorded.
var stepping = clock.Basis{Disputed: true}

// Settle waits until the time is no longer provisional, but at most for one round of requests. A node
// calls it when it has reached a quorum, so that its first records get the cluster's time.
func (k *Keeper) Settle() {
	if !k.view.Load().Basis.Provisional {
		return
	}
	done := make(chan struct{})
	k.inbox.Post(func(clock.Now) { k.owner.afterRound(func(clock.Now) { close(done) }) })
	select {
	case <-done:
	case <-k.settled:
	case <-k.closed:
	}
}

// Set sets this machine's clock if cairn owns it, and then calls Confirm.
func (k *Keeper) Set(ctx context.Context, at time.Time) error {
	began := k.deps.Clock.Now().Mono
	var refused error
	if k.deps.SetClock != nil {
		refused = k.deps.SetClock(at)
	}
	err := k.Confirm(ctx, at.Add(k.deps.Clock.Now().Mono-began))
	if err != nil && refused != nil {
		return fmt.Errorf("%w, and this machine's cannot be set: %w", err, refused)
	}
	return err
}

// Confirm applies an admin's statement that it is now the given time, here and on the other reachable
// nodes. Each sets its clock if it owns it. Confirm returns agreement.ErrNoClock if no clock shows
// that time.
func (k *Keeper) Confirm(ctx context.Context, at time.Time) error {
	origin, done := originOf(at, k.deps.Clock.Now().Mono), make(chan error, 1)
	err := k.inbox.Send(func(clock.Now) {
		k.owner.afterRound(func(now clock.Now) { done <- k.owner.confirm(now, origin, true) })
	})
	if err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-k.closed:
		return mailbox.ErrClosed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Close stops the event loop and saves the time. Now keeps working.
func (k *Keeper) Close() error {
	close(k.closed)
	k.inbox.Close()
	if k.cfg.Standalone {
		k.owner.observe(k.deps.Clock.Now()) // a step in the last second must not look like downtime
	}
	var last *agreement.Saved
	if !k.view.Load().Basis.Provisional {
		last = new(k.saved(k.deps.Clock.Now()))
	}
	k.file.close(last)
	return nil
}

func (k *Keeper) saved(now clock.Now) agreement.Saved {
	return k.owner.state.Saved(now.Mono.Milliseconds(), k.deps.Booted().UnixMilli())
}

// originOf returns the origin of a clock that shows wall at the monotonic time mono.
func originOf(wall time.Time, mono time.Duration) int64 { return wall.Add(-mono).UnixMilli() }
