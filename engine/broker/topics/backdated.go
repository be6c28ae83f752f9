package topics

import (
	"math"

	"cairn/engine/storage/seglog"
)

// Records that expired on arrival are reported before they are deleted, so that a crash cannot hide
// their deletion:
//
//  1. Retention keeps the records on every replica, and returns them as seglog.Unreported.
//  2. The leader adds them to its catalog.EarlyDeletions in the tree.
//  3. The leader's next retention check deletes them, and the followers adopt its log start offset.
//
// A restart or an election between steps 2 and 3 counts the records again. Step 3 does not follow at
// once, because each check may roll a segment, so a steady producer would keep the steps in a loop.

// backdatedReport is a leader's progress in step 2.
type backdatedReport struct {
	epoch    int32 // the offsets apply only in this leader epoch, because a follower may truncate
	counted  int64 // the records below this offset are in the tree or in trimming.backdated
	reported int64 // the records below this offset are in the tree
}

// reportedTo returns the offset below which retention may delete records that expired on arrival.
func (t *trimming) reportedTo(p *part) int64 {
	switch {
	case t.owner.deps.Tree == nil:
		return math.MaxInt64
	case !p.leading || p.backdated.epoch != p.epoch:
		return 0
	}
	return p.backdated.reported
}

// noteBackdated adds records that expired on arrival to the next report. Only the leader counts
// them, because a follower that catches up also writes records long after their timestamps.
func (t *trimming) noteBackdated(p *part, u *seglog.Unreported) {
	if u == nil || !p.leading {
		return
	}
	b := &p.backdated
	if b.epoch != p.epoch {
		*b = backdatedReport{epoch: p.epoch}
	}
	if b.reported < b.counted || u.From < b.counted {
		return // one report per partition at a time; a later retention check returns the rest
	}
	b.counted = u.To
	t.backdated += u.Offsets
	t.backdatedTopics = firstNames(t.backdatedTopics, []string{p.tp.Topic})
	t.backdatedParts = append(t.backdatedParts, p)
	if t.at == 0 {
		t.at = max(t.owner.now.Mono, 1)
	}
}

// onBackdatedWritten is called when a count is in the tree. It allows step 3 once no count is pending.
func (t *trimming) onBackdatedWritten(offsets int64) {
	t.backdated -= offsets
	if t.backdated > 0 {
		return
	}
	for _, p := range t.backdatedParts {
		p.backdated.reported = p.backdated.counted
	}
	t.backdatedTopics, t.backdatedParts = nil, nil
}
