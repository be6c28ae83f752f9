package holder

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/storage/hold"
)

const (
	// retryInterval is the delay after a failed write of positions.
	retryInterval = time.Second
	// closeTimeout limits the last write. If that write is lost, the hold only keeps more records.
	closeTimeout = time.Second
)

// Holder moves one hold forward on behalf of a task. It is safe for concurrent use.
type Holder struct {
	holds *Holds
	name  string

	writing sync.Mutex // held during a write, and taken before mu
	id      int64      // the hold's ID, or 0 before the first write; protected by writing

	mu      sync.Mutex // protects the fields below
	kept    bool       // Keep has been called
	latest  hold.Positions
	stored  hold.Positions // as last written by this Holder
	pending bool           // the tree may differ from latest
	timer   *time.Timer    // set while a write is scheduled
	due     time.Time      // when the timer fires
	cancel  func()         // ends the write in progress, if any
	closed  bool
}

// Open returns a Holder for the named hold. The caller must close it.
func (h *Holds) Open(name string) *Holder { return &Holder{holds: h, name: name} }

// Keep sets the positions of all partitions. It copies the list and does not block.
//
// Positions that only advance reach the tree within limits.HoldWriteInterval, and others at once.
// Nothing is written while the positions do not change.
func (k *Holder) Keep(all []hold.Position) {
	sorted := hold.Sorted(all)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.kept && slices.Equal(sorted, k.latest) {
		return
	}
	k.kept, k.latest, k.pending = true, sorted, true
	if sorted.Urgent(k.stored) {
		k.schedule(0)
	} else {
		k.schedule(limits.HoldWriteInterval)
	}
}

// schedule makes a write happen after the delay at the latest. The caller holds k.mu.
func (k *Holder) schedule(delay time.Duration) {
	due := time.Now().Add(delay)
	if k.closed || k.timer != nil && (!due.Before(k.due) || !k.timer.Stop()) {
		return
	}
	k.due, k.timer = due, time.AfterFunc(delay, k.onTimer)
}

func (k *Holder) onTimer() {
	k.writing.Lock()
	defer k.writing.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), metastore.RequestTimeout)
	defer cancel()
	k.mu.Lock()
	k.timer, k.cancel = nil, cancel
	closed := k.closed
	k.mu.Unlock()
	if closed {
		return
	}
	if err := k.write(ctx); err != nil && !errors.Is(err, ErrNoHold) {
		k.mu.Lock()
		k.schedule(retryInterval)
		k.mu.Unlock()
	}
}

// write stores the latest positions, unless the tree has them. The caller holds k.writing.
func (k *Holder) write(ctx context.Context) (err error) {
	k.mu.Lock()
	positions, stored, pending := k.latest, k.stored, k.pending
	k.pending = false
	k.mu.Unlock()
	if !pending {
		return nil
	}
	defer func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		if err != nil {
			k.pending = true
			return
		}
		if k.stored = positions; k.latest.Urgent(positions) { // Keep compared with the previous write
			k.schedule(0)
		}
	}()
	h, err := k.holds.named(ctx, k.name)
	switch {
	case err != nil:
		return err
	case k.id != 0 && k.id != h.ID: // these positions belong to a hold that was deleted
		return ErrNoHold
	}
	first := k.id == 0
	if k.id = h.ID; slices.Equal(h.Positions, positions) && (first || slices.Equal(stored, positions)) {
		return nil
	}
	exists := jute.Op{Type: jute.OpCheck, Path: hold.SelectorPath(k.name), Version: -1}
	return k.holds.tree.Write(ctx, append([]jute.Op{exists}, metastore.Upsert(hold.PositionsPath(k.name), positions.Encode(h.ID))...)...)
}

// Backlog is Holds.Backlog with the positions that were last given to Keep.
func (k *Holder) Backlog(ctx context.Context) (hold.Backlog, error) {
	return k.holds.Backlog(ctx, k.name, k.live())
}

// Waiting returns the offset of each partition that has a backlog, by names such as "sensors-0". It
// works after Close too.
func (k *Holder) Waiting(ctx context.Context) (map[string]int64, error) {
	waiting := map[string]int64{}
	_, err := k.holds.measure(ctx, k.name, k.live(), waiting)
	return waiting, err
}

func (k *Holder) live() hold.Positions {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.latest
}

// Close stores the latest positions if it can do so quickly, and stops writing. The hold remains.
func (k *Holder) Close() {
	k.mu.Lock()
	k.closed = true
	if k.timer != nil {
		k.timer.Stop()
	}
	if k.cancel != nil {
		k.cancel()
	}
	k.mu.Unlock()
	k.writing.Lock()
	defer k.writing.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = k.write(ctx) // see closeTimeout
}
