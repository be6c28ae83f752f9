package seglog

import "sort"

// EpochEntry says at which offset a leader epoch begins.
type EpochEntry struct {
	Epoch       int32
	StartOffset int64
}

// epochs is the leader-epoch cache (KIP-101, LeaderEpochFileCache): ascending in both fields. It is
// immutable: every change makes a new slice, because views share it.
type epochs []EpochEntry

func (e epochs) latest() int32 {
	if len(e) == 0 {
		return -1
	}
	return e[len(e)-1].Epoch
}

// assign adds an entry for a leader epoch that starts at offset. An epoch that is not above the
// latest is ignored. The new entry replaces any entries that start at or beyond offset.
func (e epochs) assign(epoch int32, offset int64) epochs {
	if epoch < 0 || epoch <= e.latest() {
		return e
	}
	n := len(e)
	for n > 0 && e[n-1].StartOffset >= offset {
		n--
	}
	out := make(epochs, n, n+1)
	copy(out, e)
	return append(out, EpochEntry{epoch, offset})
}

// lowerLatest corrects the latest epoch if a flipped bit has raised it. The caller has found that
// the batch at offset start is followed by a batch of a lower epoch, next. The latest epoch is
// corrected only if that one batch introduced it, and clearing one bit puts the epochs in order.
//
// The damaged epoch may be the lower one instead. Lowering is safe even then: at worst, the replica
// truncates its log and fetches the batches again. An epoch that is too high can hide that the log
// has diverged from the leader's.
func (e epochs) lowerLatest(start int64, next int32) epochs {
	n := len(e) - 1
	if n < 0 || e[n].StartOffset != start || e[n].Epoch <= next {
		return e
	}
	earlier := e[:n:n]
	for bit := range 31 {
		if epoch := e[n].Epoch &^ (1 << bit); earlier.latest() <= epoch && epoch <= next {
			return earlier.assign(epoch, start)
		}
	}
	return e
}

// cutEnd drops the epochs that start at or beyond offset.
func (e epochs) cutEnd(offset int64) epochs {
	n := len(e)
	for n > 0 && e[n-1].StartOffset >= offset {
		n--
	}
	return e[:n:n]
}

// cutStart drops the epochs that end before offset, and makes the epoch that contains offset start
// there.
func (e epochs) cutStart(offset int64) epochs {
	i := sort.Search(len(e), func(i int) bool { return e[i].StartOffset > offset }) - 1
	if i < 0 || e[i].StartOffset == offset && i == 0 {
		return e
	}
	out := append(epochs{}, e[i:]...)
	out[0].StartOffset = offset
	return out
}

// before merges two lists of leader epochs. The receiver holds older epochs that were found by
// scanning batches, and the argument holds the later epochs that were already known. If the
// argument's first epoch is in both lists, the receiver's earlier start offset is used.
func (e epochs) before(known epochs) epochs {
	if len(known) == 0 {
		return e
	}
	n := sort.Search(len(e), func(i int) bool { return e[i].Epoch > known[0].Epoch })
	out := append(epochs{}, e[:n]...)
	if n > 0 && e[n-1].Epoch == known[0].Epoch {
		known = known[1:]
	}
	return append(out, known...)
}

// end implements OffsetForLeaderEpoch: it returns the highest epoch at or below the requested
// epoch, and its end offset (LeaderEpochFileCache.endOffsetFor, KIP-279).
func (e epochs) end(epoch int32, logStart, logEnd int64) (int32, int64) {
	if epoch < 0 || len(e) == 0 {
		return -1, -1
	}
	if epoch == e.latest() {
		return epoch, logEnd
	}
	i := sort.Search(len(e), func(i int) bool { return e[i].Epoch > epoch })
	switch {
	case i == len(e): // above every epoch that is known
		return -1, -1
	case i == 0: // below every known epoch: it ends where the first known epoch starts
		return epoch, e[0].StartOffset
	default:
		return e[i-1].Epoch, e[i].StartOffset
	}
}

// at returns the leader epoch of an offset, or -1.
func (e epochs) at(offset int64) int32 {
	i := sort.Search(len(e), func(i int) bool { return e[i].StartOffset > offset }) - 1
	if i < 0 {
		return -1
	}
	return e[i].Epoch
}
