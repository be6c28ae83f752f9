package replica

import (
	"fmt"
	"slices"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/keyindex"
)

// Errors of partitions with a key index. Package keyindex describes them.
var (
	ErrRejected = keyindex.ErrRejected
	ErrKeyIndex = keyindex.ErrUnavailable
	ErrKeyQuery = keyindex.ErrQuery
)

// ReadConditions sets a.Conditions from the header and the uncompressed records of a.Batch. The error
// wraps batch.ErrInvalid or batch.ErrTooLarge.
func (a *AppendRequest) ReadConditions(h *batch.Header, records []byte) (err error) {
	a.Conditions, err = keyindex.ReadConditions(h, records)
	return err
}

// keyed is the state of a partition that has a key index. Package keyindex lists the steps of a
// conditional append.
type keyed struct {
	index *keyindex.Index
	// waiting holds the clients' appends that wait for the index, in order of arrival. While there is
	// one, later appends wait too, so that a producer's batches keep their order.
	waiting   []*AppendRequest
	requested bool // Index.Await has been called, and has not woken the shard yet
}

// errSettings rejects an append that the server has validated under other settings than the replica
// has. That happens only for a moment after cairn.append has changed, and the producer retries.
var errSettings = fmt.Errorf("%w: cairn.append is being changed", ErrBusy)

func (o *owned) logForIndex() keyindex.Log {
	return keyindex.Log{View: o.log.View(), Stable: o.state.LastStable()}
}

// configureKeys opens the index or removes it, as the settings require.
func (s *shard) configureKeys(r *Replica) {
	o := &r.own
	switch wanted := o.config.KeyIndex || o.config.Conditional; {
	case wanted && o.keys == nil && o.err == nil:
		o.keys = &keyed{index: s.keys.Open(r.tp, r.topicID, o.logForIndex())}
	case o.keys != nil && !o.config.Conditional:
		o.resumeWaiting()
		if !wanted {
			o.closeKeys(true)
		}
	}
}

func (o *owned) closeKeys(remove bool) {
	if o.keys != nil {
		o.keys.index.Close(remove)
		o.keys = nil
	}
}

// rewindKeys must be called when the log has been truncated, or a write has failed.
func (o *owned) rewindKeys() {
	if o.keys != nil {
		o.keys.index.Rewind(o.logForIndex())
	}
}

// checkConditions checks an append that would be written at the given offset, and stores the result
// for shard.prepare. It returns false if it has queued the append instead.
func (s *shard) checkConditions(r *Replica, a *AppendRequest, at int64) bool {
	o := &r.own
	leader, _ := o.state.Leader()
	switch a.rejection = nil; {
	case a.Internal || a.Restored || !leader || o.err != nil:
		return true
	case o.config.Conditional != (a.Conditions != nil):
		a.rejection = errSettings
		return true
	}
	a.rejection = keyindex.ErrWait
	if len(o.keys.waiting) == 0 {
		a.rejection = o.keys.index.Check(a.Conditions, at)
	}
	if a.rejection != keyindex.ErrWait {
		return true
	}
	if a.rejection = nil; a.deadline == 0 {
		a.deadline = s.deadlineOf(a)
	}
	o.keys.waiting = append(o.keys.waiting, a)
	s.activate(r) // for the timeout
	return false
}

// awaitKeys starts the disk work for the waiting appends.
func (s *shard) awaitKeys(r *Replica) {
	k := r.own.keys
	if k.requested || len(k.waiting) == 0 {
		return
	}
	batches := make([]*keyindex.Conditions, len(k.waiting))
	for i, a := range k.waiting {
		batches[i] = a.Conditions
	}
	k.requested = true
	k.index.Await(batches, r.own.state.End(), func() { s.inbox.Post(message{kind: msgKeys, replica: r}) })
}

// onKeys checks the waiting appends again.
func (s *shard) onKeys(r *Replica) {
	o := &r.own
	if o.keys == nil {
		return
	}
	o.keys.requested = false
	o.resumeWaiting()
	s.write(r)
	if len(o.keys.waiting) == 0 {
		o.keys.index.Drained()
	}
}

func (o *owned) resumeWaiting() {
	o.incoming, o.keys.waiting = append(o.keys.waiting, o.incoming...), nil
}

// tickKeys fails the appends that have waited too long for the index, and releases the memory of
// an idle index.
func (s *shard) tickKeys(r *Replica) {
	k := r.own.keys
	k.waiting = slices.DeleteFunc(k.waiting, func(a *AppendRequest) bool {
		if a.deadline > s.now.Mono {
			return false
		}
		s.expectRetry(r, a)
		a.finish(ErrTimeout)
		return true
	})
	if len(k.waiting) > 0 {
		r.own.idle = 0
	} else if r.own.idle >= idleTicks {
		k.index.Rest()
	}
}
