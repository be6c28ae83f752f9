package store

import (
	"context"
	"encoding/json"
	"time"

	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/expiry"
)

// lostPath has the latest Loss. Without it, the next registration would hide the loss, because the
// topic then has the highest ID again.
const lostPath = znode.PathCairn + "/lost-schema-ids"

// Loss is a range of IDs that the topic has had, and has lost.
type Loss struct {
	First int32 `json:"first"`
	Last  int32 `json:"last"`
	// Acknowledged is also set when the loss expires.
	Acknowledged bool `json:"acknowledged,omitempty"`
	// Stamp is zero if an earlier release has stored the loss.
	Stamp expiry.Stamp `json:"stamp,omitzero"`
}

func (l Loss) open() bool { return l.Last > 0 && !l.Acknowledged }

// OpenLoss returns the latest loss, unless it is acknowledged or has expired.
func (s *Store) OpenLoss() (_ Loss, open bool) {
	z, err := s.read(lostPath)
	l := parseLoss(z, s.stamp())
	return l, err == nil && l.open()
}

// RecordLoss stores a loss. It writes nothing for a loss that is already known.
func (s *Store) RecordLoss(ctx context.Context, first, last int32) error {
	return s.changeLoss(ctx, func(old Loss) Loss {
		switch {
		case old.Last == last && old.First <= first:
			return old
		case old.open():
			return Loss{First: min(old.First, first), Last: last, Stamp: s.stamp()}
		}
		return Loss{First: first, Last: last, Stamp: s.stamp()}
	})
}

// AcknowledgeLoss closes the latest loss.
func (s *Store) AcknowledgeLoss(ctx context.Context) error {
	if err := s.deps.Tree.Sync(ctx); err != nil {
		return err
	}
	return s.changeLoss(ctx, func(l Loss) Loss {
		l.Acknowledged = l.Acknowledged || l.open()
		return l
	})
}

// LossWatch measures how long a process has seen a loss. The zero value has seen none.
type LossWatch struct {
	loss  Loss
	since time.Duration // on the monotonic clock
}

// expired notes the latest loss, and reports whether it must be closed.
func (w *LossWatch) expired(l Loss, mono time.Duration, now expiry.Stamp) bool {
	if l != w.loss {
		w.loss, w.since = l, mono
	}
	return l.open() && l.Stamp.Expired(mono-w.since, now)
}

// ExpireLoss closes the latest loss once it is old enough. Each poll calls it with the same watch.
func (s *Store) ExpireLoss(ctx context.Context, w *LossWatch) error {
	return s.changeLoss(ctx, func(l Loss) Loss {
		if w.expired(l, s.deps.Clock.Now().Mono, s.stamp()) {
			l.Acknowledged = true
		}
		return l
	})
}

func (s *Store) stamp() expiry.Stamp {
	return expiry.StampOf(s.deps.Clock.Now(), s.deps.ClockSynchronised())
}

// parseLoss returns the zero Loss if there has been none. Earlier releases close a loss by the age of
// its znode, without a write. Such a loss stays closed.
func parseLoss(z stored, now expiry.Stamp) (l Loss) {
	_ = json.Unmarshal(z.data, &l) // the next loss replaces what is unreadable
	if l.open() && l.Stamp.Time.IsZero() && now.Time.Sub(time.UnixMilli(z.stat.Mtime)) >= expiry.Retention {
		l.Acknowledged = true
	}
	return l
}

func (s *Store) changeLoss(ctx context.Context, change func(Loss) Loss) error {
	return s.update(ctx, lostPath, func(z stored) (data []byte) {
		old := parseLoss(z, s.stamp())
		if next := change(old); next != old {
			data, _ = json.Marshal(next) // numbers and a time always encode
		}
		return data
	})
}
