package hold

import (
	"slices"

	"cairn/engine/base/limits"
)

// Mark says what a hold's Position.Records is at an offset that the connector may never reach,
// because the records before that offset are deleted.
type Mark struct {
	Partition
	// Hold is the hold's ID.
	Hold    int64 `json:"Hold"`
	Offset  int64 `json:"Offset"`
	Records int64 `json:"Records"`
	// Inexact means that Records is an upper bound.
	Inexact bool `json:"Inexact"`
	// Unseen means that the count began at the log start offset, for lack of a position.
	Unseen bool `json:"Unseen"`
	// Deleted is the topic's name if the topic was deleted. Offset is then the end of the log.
	Deleted string `json:"Deleted"`
}

// Loss is the number of unsent records that were deleted.
type Loss struct {
	Records int64
	// Exact is false if the records could not be counted. Records is then an upper bound, or a lower
	// bound if Deleted is set.
	Exact bool
	// Deleted means that the topic was deleted.
	Deleted bool
}

// Anchor returns the point from which to count a hold's records up to the offset to: the highest of
// the position and of the marks that do not exceed that offset. The marks must be those of the
// position's hold and partition. An unseen partition without marks is anchored at start, the log
// start offset.
func Anchor(p Position, marks []Mark, start, to int64) Mark {
	best := Mark{Partition: p.Partition, Offset: p.Offset, Records: p.Records}
	for _, m := range marks {
		better := m.Offset > best.Offset || m.Offset == best.Offset && best.Inexact && !m.Inexact
		if better && m.Offset <= to && (m.Unseen || p.Offset != Unseen) {
			best = m
		}
	}
	if best.Offset == Unseen {
		return Mark{Partition: p.Partition, Offset: start, Unseen: true}
	}
	return best
}

// Skip returns the mark at a later offset, if the records in between cannot be read.
func (m Mark) Skip(to int64) Mark {
	if to > m.Offset {
		m.Offset, m.Records, m.Inexact = to, m.Records+to-m.Offset, true
	}
	return m
}

// Resume returns the position at which a connector continues once the records before the mark are
// gone, and how many records it has lost.
func Resume(p Position, m Mark) (Position, Loss) {
	loss := Loss{Exact: true, Deleted: m.Deleted != ""}
	if m.Offset <= p.Offset {
		return p, loss
	}
	lost := m.Records
	if p.Offset == Unseen {
		p.Records = 0
	} else {
		lost -= p.Records
	}
	// The counts disagree only if the connector began a new count that the mark's node had not seen.
	loss.Records = max(min(lost, m.Offset-max(p.Offset, 0)), 0)
	loss.Exact = !m.Inexact && loss.Records == lost
	return Position{Partition: p.Partition, Offset: m.Offset, Records: p.Records + loss.Records}, loss
}

// ResumeDeleted returns the loss of a connector whose topic was deleted. Every replica leaves a
// mark at the end of its log, and the highest counts.
func ResumeDeleted(p Position, marks []Mark) Loss {
	counted := slices.ContainsFunc(marks, func(m Mark) bool { return m.Deleted != "" })
	_, loss := Resume(p, Anchor(p, marks, 0, Free))
	return Loss{Records: loss.Records, Exact: loss.Exact && counted, Deleted: true}
}

// Prune returns those of one node's marks that may still be needed, oldest first like its argument.
// The start function returns a partition's log start offset on that node, or -1 if it is unknown.
//
// A mark is stored before its records are deleted, so it may lie ahead of the log start offset. Of
// the marks behind that offset the last is kept, for replicas that have not caught up with it.
func (t *Table) Prune(marks []Mark, start func(Partition) int64) []Mark {
	var kept []Mark
	behind := map[markKey]bool{}
	for _, m := range slices.Backward(marks) {
		h := t.byID(m.Hold)
		if h == nil {
			continue
		}
		at, key := h.Positions.Of(m.Partition).Offset, markKey{m.Hold, m.Partition}
		switch {
		case at == Unseen && !m.Unseen: // the connector has dropped the partition
			continue
		case m.Deleted != "":
			behind[key] = true
		case at >= m.Offset:
			continue
		case m.Offset < start(m.Partition) || start(m.Partition) < 0:
			if behind[key] {
				continue
			}
			behind[key] = true
		}
		if kept = append(kept, m); len(kept) == limits.HoldMarksMax {
			break
		}
	}
	slices.Reverse(kept)
	return kept
}
