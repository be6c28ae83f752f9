package store

import (
	"context"
	"encoding/json"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/internal/control/metastore"
)

const (
	// lostPath has the latest Loss. Without it, the next registration would hide the loss, because
	// the topic then has the highest ID again.
	lostPath = znode.PathCairn + "/lost-schema-ids"
	// lossShownFor is how long a loss is open unless it is acknowledged.
	lossShownFor = 7 * 24 * time.Hour
)

// Loss is a range of IDs that the topic has had, and has lost.
type Loss struct {
	First        int32 `json:"first"`
	Last         int32 `json:"last"`
	Acknowledged bool  `json:"acknowledged,omitempty"`
}

// OpenLoss returns the latest loss, unless it is acknowledged or has expired.
func (s *Store) OpenLoss() (_ Loss, open bool) {
	l, stat, err := s.readLoss()
	return l, err == nil && s.isOpen(l, stat)
}

// RecordLoss stores a loss. It writes nothing for a loss that is already known.
func (s *Store) RecordLoss(ctx context.Context, first, last int32) error {
	return s.changeLoss(ctx, func(old Loss, open bool) Loss {
		switch {
		case old.Last == last && old.First <= first:
			return old
		case open:
			return Loss{First: min(old.First, first), Last: last}
		}
		return Loss{First: first, Last: last}
	})
}

// AcknowledgeLoss closes the latest loss.
func (s *Store) AcknowledgeLoss(ctx context.Context) error {
	if err := s.deps.Tree.Sync(ctx); err != nil {
		return err
	}
	return s.changeLoss(ctx, func(l Loss, open bool) Loss {
		l.Acknowledged = l.Acknowledged || open
		return l
	})
}

func (s *Store) isOpen(l Loss, stat *jute.Stat) bool {
	return stat != nil && !l.Acknowledged && s.deps.Clock.Now().Wall.Sub(time.UnixMilli(stat.Mtime)) < lossShownFor
}

// readLoss returns a nil stat if there has been no loss.
func (s *Store) readLoss() (l Loss, stat *jute.Stat, _ error) {
	err := s.deps.Tree.View(func(t *znode.Tree) {
		if data, found, exists := t.Peek(lostPath); exists {
			stat = &found
			_ = json.Unmarshal(data, &l) // the next loss replaces what is unreadable
		}
	})
	return l, stat, err
}

func (s *Store) changeLoss(ctx context.Context, change func(old Loss, open bool) Loss) error {
	return s.deps.Tree.Retry(ctx, func() error {
		old, stat, err := s.readLoss()
		next := change(old, s.isOpen(old, stat))
		if err != nil || next == old {
			return err
		}
		op := jute.Op{Type: jute.OpCreate2, Path: lostPath, ACL: metastore.OpenACL}
		if stat != nil {
			op = jute.Op{Type: jute.OpSetData, Path: lostPath, Version: stat.Version}
		}
		op.Data, _ = json.Marshal(next) // numbers always encode
		return s.deps.Tree.Write(ctx, op)
	})
}
