package hub

import (
	"slices"

	"cairn/engine/services/mqtt/state"
)

// progressTimeout is how long a recorder may make no progress before it counts as stuck.
const progressTimeout state.Time = 5000

// recorder is a feed's reader that writes to a topic of this cluster. While it makes progress, it
// can slow publishers (throttle.go), and take messages that are not in the log (stage.go). Other
// readers, such as a bridge, can do neither. A new hub learns of a recorder from its next read.
type recorder struct {
	feed *state.Feed
	// activeUntil is when the recorder counts as stuck, unless it makes progress before then.
	activeUntil state.Time
	lead        lead
	stage       stage
}

// recorders are the recorders that the hub knows. Each has a feed that exists.
type recorders []*recorder

// of returns a feed's recorder, or nil.
func (all recorders) of(f *state.Feed) *recorder {
	for _, r := range all {
		if r.feed == f {
			return r
		}
	}
	return nil
}

// add returns a feed's recorder, which it creates if necessary.
func (all *recorders) add(f *state.Feed) *recorder {
	r := all.of(f)
	if r == nil {
		r = &recorder{feed: f}
		*all = append(*all, r)
	}
	return r
}

// ReleaseFeed tells the hub that a feed's recorder has stopped, so that no publisher waits for it.
func (h *Hub) ReleaseFeed(name string) {
	if r := h.recorders.of(h.state.Feed(name)); r != nil {
		r.spill(h)
		h.recorders = slices.DeleteFunc(h.recorders, func(other *recorder) bool { return other == r })
	}
}

// progressed records that the recorder works at the given time. The recorder may be nil.
func (r *recorder) progressed(at state.Time) {
	if r != nil {
		r.activeUntil = at + progressTimeout
	}
}

func (r *recorder) active(now state.Time) bool { return now < r.activeUntil }
