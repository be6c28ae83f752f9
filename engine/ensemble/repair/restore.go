package repair

import (
	"errors"
	"fmt"
	"io"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// ErrOvertaken means that the restore was aborted. Either another restore started, or this restore
// stalled for so long that the nodes discarded the backup frames received so far. The tree is
// unchanged.
var ErrOvertaken = errors.New("the restore was superseded by another restore, or was idle for too long")

// ErrNoBackup means that the input is not a complete, valid backup. The tree is unchanged.
var ErrNoBackup = errors.New("not a valid backup")

const (
	// restorePause is how long a restore waits before it checks whether a failed proposal took
	// effect.
	restorePause = 200 * time.Millisecond
	// restoreTimeout is how long a restore keeps retrying without progress.
	restoreTimeout = time.Minute
)

// Restore is the state machine of one restore. Each frame of the backup is proposed as a log entry
// (a part). All nodes apply these entries to a staging tree, a separate tree that clients cannot
// see. A final entry, the swap, replaces the clients' znodes with the staged znodes. If a leader
// change leaves a proposal's outcome unknown, Restore checks the tree, and retries the proposal
// only if the proposal did not take effect.
//
// Methods that return a value of type Next tell the caller what to do next.
type Restore struct {
	id uint64

	state   restoreState
	part    uint64 // sequence number of the current backup frame
	frame   []byte // the backup frame to propose; nil after the last frame
	retryAt time.Duration
	failAt  time.Duration
	cause   error // error of the last failed attempt; reported on timeout

	zxid int64
	err  error
}

type restoreState uint8

const (
	restoreReads    restoreState = iota // reading the next frame
	restoreProposes                     // ready to propose the next frame or the final entry
	restoreAwaits                       // waiting for a proposal's outcome or a read index
	restoreWaits                        // waiting to retry
	restoreEnds
)

// Next is the action that the caller must take next for a restore.
type Next uint8

const (
	// Wait tells the caller to wait until the operation in progress completes or Restore.Due
	// returns another action.
	Wait Next = iota
	// Read tells the caller to read the next backup frame and pass it to Restore.Read.
	Read
	// Propose tells the caller to propose Restore.Entry and pass the result to Restore.Proposed.
	Propose
	// Look tells the caller to wait for a read index and then call Restore.Looked.
	Look
	// End means that the restore has finished. Restore.End returns the result.
	End
)

// NewRestore starts a restore. The id must be random and non-zero. The last argument is the error
// to report if the restore times out without any other error.
func NewRestore(id uint64, now time.Duration, noResponse error) (*Restore, Next) {
	return &Restore{id: id, failAt: now + restoreTimeout, cause: noResponse}, Read
}

// Read accepts the next frame, or io.EOF after the last one.
func (r *Restore) Read(frame []byte, err error) Next {
	switch {
	case err == io.EOF:
		r.frame = nil
	case err != nil:
		return r.end(fmt.Errorf("read backup frame %d: %w", r.part, err))
	default:
		r.frame = append([]byte{}, frame...) // non-nil even if empty, because nil marks the end of the backup
	}
	r.state = restoreProposes
	return Wait
}

// Due returns the action that is due at the given time.
func (r *Restore) Due(now time.Duration) Next {
	switch {
	case r.state == restoreProposes:
		r.state = restoreAwaits
		return Propose
	case r.state == restoreWaits && now >= r.retryAt:
		r.state = restoreAwaits
		return Look
	case now >= r.failAt && r.state != restoreReads:
		return r.end(r.cause)
	}
	return Wait
}

// Entry returns the entry to propose. While backup frames remain, the entry adds the next frame to
// a separate tree that clients cannot see. After the last frame, the entry replaces the clients'
// znodes with that tree.
func (r *Restore) Entry() znode.Entry {
	if r.frame == nil {
		return znode.Entry{Kind: znode.KindSwap, Data: znode.StageID(r.id)}
	}
	return znode.Entry{Kind: znode.KindStage, Data: znode.StageData(r.id, r.part, r.frame)}
}

// Proposed is called with the result of proposing r.Entry(). The final argument is true if the
// error is permanent, so that a retry cannot succeed.
func (r *Restore) Proposed(now time.Duration, t *znode.Tree, out znode.Outcome, err error, final bool) Next {
	switch {
	case r.state != restoreAwaits:
		return Wait // the restore has already ended
	case err != nil && final:
		return r.end(fmt.Errorf("backup frame %d: %w", r.part, err))
	case err != nil:
		return r.again(now, err)
	case out.Err == jute.OK && r.frame == nil:
		r.zxid = out.Zxid
		return r.end(nil)
	case out.Err == jute.BadArguments:
		return r.end(fmt.Errorf("backup frame %d: %w", r.part, ErrNoBackup))
	}
	// The entry succeeded, or it was rejected, for example because an earlier attempt had already
	// been applied. The tree shows how far the restore has got.
	return r.Looked(now, t, nil)
}

// Looked reads from the tree how many of the backup's frames have been applied and whether the
// restore is complete, and returns the next action. The caller calls it after the read index that
// the Look action asked for.
func (r *Restore) Looked(now time.Duration, t *znode.Tree, err error) Next {
	if r.state != restoreAwaits {
		return Wait
	}
	if err != nil {
		return r.again(now, err)
	}
	id, parts := t.Staged()
	switch {
	case r.frame == nil && t.Restored() == r.id:
		r.zxid = t.Zxid()
		return r.end(nil)
	case r.frame != nil && id == r.id && parts == r.part+1:
		r.part++
		r.failAt = now + restoreTimeout
		r.state = restoreReads
		return Read
	case id == r.id && parts == r.part, r.frame != nil && r.part == 0 && id != r.id:
		r.state = restoreProposes
		return Wait
	}
	return r.end(ErrOvertaken)
}

func (r *Restore) again(now time.Duration, cause error) Next {
	r.cause, r.state, r.retryAt = cause, restoreWaits, now+restorePause
	return Wait
}

func (r *Restore) end(err error) Next {
	r.state, r.err = restoreEnds, err
	return End
}

// Stop aborts the restore with the given error.
func (r *Restore) Stop(reason error) { r.end(reason) }

// Wake returns the time of the next retry, or 0 if none is scheduled.
func (r *Restore) Wake() time.Duration {
	if r.state == restoreWaits {
		return r.retryAt
	}
	return 0
}

// ID returns the restore's id.
func (r *Restore) ID() uint64 { return r.id }

// Parts returns the number of backup frames that have been applied so far.
func (r *Restore) Parts() uint64 { return r.part }

// End returns the result of the restore: the zxid at which the znodes were replaced, or an error.
// If uncertain is true, the znodes may have been replaced despite the error.
func (r *Restore) End() (zxid int64, uncertain bool, err error) {
	swapping := r.frame == nil && r.part > 0
	return r.zxid, swapping && r.err != nil && !errors.Is(r.err, ErrNoBackup) && !errors.Is(r.err, ErrOvertaken), r.err
}
