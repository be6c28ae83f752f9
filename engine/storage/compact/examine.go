package compact

import (
	"fmt"
	"math"
	"time"

	"cairn/engine/storage/seglog"
)

// Settings are a topic's settings for compaction and for the segments that it writes. Kafka's names
// are in parentheses.
type Settings struct {
	// SegmentBytes (segment.bytes), IndexBytes (segment.index.bytes) and IndexInterval
	// (index.interval.bytes) apply to the segments that compaction writes.
	SegmentBytes, IndexBytes int64
	IndexInterval            int
	// DeleteRetention (delete.retention.ms) is how long compaction keeps a tombstone, or a
	// transaction marker whose records are all gone.
	DeleteRetention time.Duration
	// LagMin (min.compaction.lag.ms) is the minimum age at which a record may be compacted. LagMax
	// (max.compaction.lag.ms) is the age at which a record's log is compacted regardless of the
	// dirty ratio; negative means never.
	LagMin, LagMax time.Duration
	// DirtyRatioMin (min.cleanable.dirty.ratio) is the dirty ratio, from 0 to 1, above which a log
	// is compacted.
	DirtyRatioMin float64
}

// Time is the wall-clock time of a compaction, in Unix milliseconds, and whether the clock is
// trustworthy. With an untrustworthy clock, compaction removes no tombstones and sets no delete
// horizons, and no record counts as older than min.compaction.lag.ms or max.compaction.lag.ms.
type Time struct {
	Ms   int64
	Good bool
}

// Look is the result of examining a log for compaction.
type Look struct {
	// Dirty is the start offset of the log's dirty (uncompacted) part, and Limit is its end offset.
	// There is nothing to compact unless Dirty < Limit.
	Dirty, Limit int64
	// CleanBytes is the size of the log before the dirty part, and DirtyBytes the size of that
	// part.
	CleanBytes, DirtyBytes int64
	// Overdue says that the dirty part is older than max.compaction.lag.ms.
	Overdue bool
	// Waits is true if the log must be examined again later even without further writes. As time
	// passes, it will exceed max.compaction.lag.ms, or more of it will pass min.compaction.lag.ms.
	Waits bool

	segments int // number of the view's segments below Limit
}

// Ratio returns the dirty ratio of the part of the log that a pass would rewrite
// (LogToClean.cleanableRatio).
func (l Look) Ratio() float64 {
	if l.DirtyBytes == 0 {
		return 0
	}
	return float64(l.DirtyBytes) / float64(l.CleanBytes+l.DirtyBytes)
}

// Due reports whether the log is to be compacted now.
func (l Look) Due(s Settings) bool {
	return l.Dirty < l.Limit && l.DirtyBytes > 0 && (l.Overdue || l.Ratio() > s.DirtyRatioMin)
}

// Examine determines the dirty part of a log (LogCleanerManager.cleanableOffsets,
// calculateCleanableBytes, maxCompactionDelay). It takes the offset at which the last pass ended,
// and the last stable offset. It may read segment timestamps from disk.
func Examine(v seglog.View, cleaned, stable int64, s Settings, now Time) (Look, error) {
	// Compact only flushed records. Otherwise a key's old record could be dropped in favour of a
	// newer record that a power failure then loses.
	stable = min(stable, v.FlushedEnd())
	l := Look{Dirty: cleaned}
	if cleaned < v.StartOffset() || cleaned > v.EndOffset() {
		l.Dirty = v.StartOffset()
	}
	l.Limit = l.Dirty
	oldest := int64(math.MaxInt64)
	for i, p := range v.Parts() {
		if p.End <= l.Dirty {
			l.CleanBytes += p.Size
			l.segments++
			continue
		}
		if p.End > stable {
			break
		}
		young, err := tooYoung(v, i, s, now)
		if err != nil {
			return l, err
		}
		if young {
			l.Waits = true
			break
		}
		if s.LagMax >= 0 {
			at, err := v.PartOldest(i)
			if err != nil {
				return l, fmt.Errorf("read the age of segment %d: %w", p.Base, err)
			}
			if at > 0 {
				oldest = min(oldest, at)
			}
		}
		l.DirtyBytes += p.Size
		l.Limit = p.End
		l.segments++
	}
	if oldest < math.MaxInt64 {
		l.Overdue = now.Good && oldest < now.Ms-max(s.LagMax, s.LagMin).Milliseconds()
		l.Waits = l.Waits || !l.Overdue
	}
	return l, nil
}

// tooYoung reports whether a segment has a record newer than min.compaction.lag.ms.
func tooYoung(v seglog.View, i int, s Settings, now Time) (bool, error) {
	if s.LagMin <= 0 {
		return false, nil
	}
	newest, err := v.PartNewest(i)
	return !now.Good || newest > now.Ms-s.LagMin.Milliseconds(), err
}

// group is a range of segments that compaction merges into a single segment.
type group struct{ from, to int }

// groups merges consecutive segments as long as their current sizes fit in one segment
// (Cleaner.groupSegmentsBySize).
func groups(v seglog.View, segments int, s Settings) ([]group, error) {
	parts := v.Parts()[:segments]
	var out []group
	var bytes, offsets, times int64
	for i, p := range parts {
		index, timeIndex, err := v.PartIndexes(i)
		if err != nil {
			return nil, err
		}
		if n := len(out); n > 0 && bytes+p.Size <= s.SegmentBytes && offsets+index <= s.IndexBytes && times+timeIndex <= s.IndexBytes &&
			p.End-1-parts[out[n-1].from].Base <= math.MaxInt32 {
			out[n-1].to = i + 1
		} else {
			out = append(out, group{i, i + 1})
			bytes, offsets, times = 0, 0, 0
		}
		bytes, offsets, times = bytes+p.Size, offsets+index, times+timeIndex
	}
	return out, nil
}
