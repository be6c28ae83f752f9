package hub

import (
	"fmt"
	"slices"
	"time"

	"cairn/engine/internal/services/mqtt/state"
)

// feedWait is a reader that waits for a feed's next message.
type feedWait struct {
	name  string
	from  int64
	until state.Time
	done  func(feed state.Feed, end int64, err error)
}

// OpenFeed creates a feed or replaces its filters, which must be valid. It calls done after the commit.
func (h *Hub) OpenFeed(name string, filters []string, done func(state.Feed, error)) {
	f, old := state.Feed{Name: name, ID: int64(h.cfg.Seed)<<20 + h.log.Next, Offset: h.log.Next}, h.state.Feed(name)
	if old != nil {
		f = *old
	}
	switch f.Filters = slices.Clone(filters); {
	case old == nil && len(h.state.Feeds) >= feedsMax, len(state.Encode(nil, &f)) > feedBytesMax:
		done(f, fmt.Errorf("%w: at most %d sources can read from it, each with %d KiB of filters", ErrQuota, feedsMax, feedBytesMax>>10))
		return
	case old == nil || !slices.Equal(old.Filters, filters):
		h.record(&f, atOnce)
	}
	h.hold(held{run: func() { done(h.committedPart(f), nil) }})
}

// committedPart hides an offset that is not committed, because a new hub may use it for other records.
func (h *Hub) committedPart(f state.Feed) state.Feed {
	if ahead := f.Offset - h.log.committed; ahead > 0 {
		f.Offset, f.Behind = f.Offset-ahead, 0
	}
	return f
}

// DeleteFeed deletes a feed if it exists, and calls done after the commit.
func (h *Hub) DeleteFeed(name string, done func()) {
	if h.state.Feed(name) != nil {
		h.record(&state.Feed{Name: name}, atOnce)
	}
	h.hold(held{run: done})
}

// CommitFeed lets the hub trim a feed's messages below next.
func (h *Hub) CommitFeed(name string, next int64) error {
	f := h.state.Feed(name)
	if f == nil {
		return errNoFeed(name)
	}
	if advanced := f.Advanced(min(next, h.log.committed)); advanced.Offset > f.Offset {
		h.record(advanced, lazily)
	}
	return nil
}

// AwaitFeed calls done once the feed may have committed messages from an offset on, or after the wait.
// The caller reads those messages from the log itself, below end.
func (h *Hub) AwaitFeed(name string, from int64, wait time.Duration, done func(feed state.Feed, end int64, err error)) {
	h.feedWaits = append(h.feedWaits, feedWait{name, from, h.now + state.Time(max(wait, 0).Milliseconds()), done})
}

// answerFeedWaits returns the next deadline.
func (h *Hub) answerFeedWaits() (next state.Time) {
	h.feedWaits = slices.DeleteFunc(h.feedWaits, func(w feedWait) bool {
		f := h.state.Feed(w.name)
		if f == nil {
			w.done(state.Feed{}, 0, errNoFeed(w.name))
			return true
		}
		if end := min(f.End(), h.log.committed); end > max(w.from, f.Offset) || w.until.Passed(h.now) {
			w.done(h.committedPart(*f), end, nil)
			return true
		}
		next = earliest(next, w.until)
		return false
	})
	return next
}

func errNoFeed(name string) error { return fmt.Errorf("feed %q: %w", name, ErrNotFound) }
