package series

import (
	"cmp"
	"maps"
	"slices"
)

// Each run with new records adds a link to a partition's chain, and a restore reads every link. A
// merge replaces the newest links by one. The node cannot read its backups, so it copies those records
// from the log again. All partitions merge in the same run, because they share indexes and packs.
const (
	// mergeIndexes exceeds a week of hourly runs, so topics with the default retention never merge.
	mergeIndexes = 200
	// smallLinkBytes is the average size up to which links are merged. It is also what each index adds
	// to the credit, so merges upload at most that much for each index.
	smallLinkBytes = 32 << 10
	creditMax      = 64 << 20
	// markedPartitionsMax keeps the marks from making the state too large to save.
	markedPartitionsMax = 4096
)

// Mark is an earlier position of a partition. The zero value is the start of its copy.
type Mark struct {
	Offset int64 `json:"offset,omitempty"`
	Epoch  int32 `json:"epoch,omitempty"`
	Index  Ref   `json:"index,omitempty"`
	Bytes  int64 `json:"bytes,omitempty"`
}

// noMark is the mark of a partition that is or was compacted. Its log may have lost a tombstone, so
// it cannot replace a part of the chain.
var noMark = Mark{Offset: -1}

// planMerges chooses the partitions that this run merges, if that is due. An idle run never merges.
func (w *Writer) planMerges() error {
	s, grown := w.state, false
	for key, p := range s.Positions {
		grown = grown || p.Offset < w.manifest.Partitions[key].End
	}
	if !grown || s.Indexes < cmp.Or(w.cfg.MergeIndexes, mergeIndexes) {
		return nil
	}
	w.merges = s.chooseMerges(w.manifest.Partitions)
	return w.cfg.Save(s) // so that the next attempt does not repeat a merge that has failed
}

// chooseMerges spends the credit on the cheapest merges.
func (s *State) chooseMerges(partitions map[Key]head) map[Key]bool {
	s.Credit, s.Indexes = min(s.Credit+int64(s.Indexes)*smallLinkBytes, creditMax), 0
	costs := map[Key]int64{}
	for key, p := range s.Positions {
		cost := p.Bytes - p.Mark.Bytes
		if p.canMerge(partitions[key].Start) && cost <= int64(p.Links)*smallLinkBytes {
			costs[key] = cost
		}
	}
	chosen := map[Key]bool{}
	for _, key := range slices.SortedFunc(maps.Keys(costs), func(a, b Key) int { return cmp.Or(cmp.Compare(costs[a], costs[b]), cmp.Compare(a, b)) }) {
		if costs[key] <= s.Credit {
			s.Credit, chosen[key] = s.Credit-costs[key], true
		}
	}
	return chosen
}

// canMerge is false if retention has passed the mark, because retention then keeps the chain short.
func (p Position) canMerge(start int64) bool {
	return p.Index != "" && p.Links > 1 && (p.Compacted || p.Mark.Offset >= max(start, p.Start))
}

// Rewind returns the position from which to copy a partition, given the one at which its log
// continues the series. The result is earlier if this run merges the partition.
func (w *Writer) Rewind(key Key, p Position) Position {
	start := max(p.Start, w.manifest.Partitions[key].Start)
	if !w.merges[key] || !p.canMerge(start) || p.Compacted != w.state.Positions[key].Compacted {
		return p
	}
	if p.Compacted || p.Mark.Offset == start {
		return Position{Start: start, Offset: start, Epoch: -1, Compacted: p.Compacted, Trimmed: p.Trimmed, Copy: p.Copy}
	}
	p.Offset, p.Epoch, p.Index, p.Bytes, p.Links = p.Mark.Offset, p.Mark.Epoch, p.Mark.Index, p.Mark.Bytes, 0
	return p
}

// setMarks makes the current positions the starts of the next merges.
func (s *State) setMarks() {
	for key, p := range s.Positions {
		if !p.Compacted && p.Index != "" && len(s.Positions) <= markedPartitionsMax {
			p.Mark, p.Links = Mark{p.Offset, p.Epoch, p.Index, p.Bytes}, 0
			s.Positions[key] = p
		}
	}
}
