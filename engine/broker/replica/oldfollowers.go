package replica

import (
	"fmt"
	"sync"

	"cairn/engine/broker/partition"
)

// oldFollowers is the leader's state for followers that run older releases. Those followers do not
// check whether compaction has removed tombstones or markers that they never received, so the
// leader checks for them. See partition.Lineage.
type oldFollowers struct {
	mu       sync.Mutex // protects lineages; no other lock is taken while it is held
	lineages map[int32]partition.Lineage
}

// CheckOldFollower checks whether a follower that runs an older release has missed tombstones or
// transaction markers that compaction has since removed. If so, it returns partition.ErrOutdated,
// and the records in a.Span must not be sent to the follower. Such a follower keeps its log and
// stays out of the ISR until it is upgraded.
func (v *View) CheckOldFollower(broker int32, at Position, a *FetchResponse) error {
	if !a.Purges.Known {
		return nil
	}
	c := partition.Copy{End: at.Offset, Empty: at.LastEpoch < 0, Epoch: at.Epoch, Purges: a.Purges}
	if !c.Empty && c.End >= a.Purges.End {
		return nil
	}
	c.Batches = make([]byte, a.Span.Length)
	if n, err := a.Span.File.ReadAt(c.Batches, a.Span.Position); n < len(c.Batches) {
		return fmt.Errorf("%w: the log was truncated or cannot be read: %w", partition.ErrNotLeader, err)
	}
	old := &v.purges.old
	old.mu.Lock()
	defer old.mu.Unlock()
	if old.lineages == nil {
		old.lineages = map[int32]partition.Lineage{}
	}
	lineage := old.lineages[broker]
	_, err := lineage.Check(c)
	old.lineages[broker] = lineage
	return err
}
