package seglog

import (
	"sync/atomic"
	"time"
)

// refusalLasts is how long a refused append is recent. It exceeds the second after which a follower
// retries.
const refusalLasts = 1500 * time.Millisecond

// Refusals tracks the appends that found no space. Dir.Full is false while small appends succeed, or
// if the device reports free space that it does not grant, as with a quota. A follower then still
// cannot append what its leader waits for. Refusals is safe for concurrent use.
type Refusals struct {
	at atomic.Int64 // the monotonic time of the last one, or 0
}

// Recent reports whether an append has just been refused. now is the monotonic time.
func (r *Refusals) Recent(now time.Duration) bool {
	at := time.Duration(r.at.Load())
	return at != 0 && now-at <= refusalLasts
}

// add records a refusal, and calls onFirst unless an earlier one is recent. onFirst may be nil.
func (r *Refusals) add(now time.Duration, onFirst func()) {
	first := !r.Recent(now)
	r.at.Store(int64(max(now, 1)))
	if first && onFirst != nil {
		onFirst()
	}
}
