package uplink

import (
	"cmp"
	"slices"

	"cairn/engine/base/limits"
)

// turn lets one source partition send its records below an offset.
type turn struct {
	partition int32
	end       int64
}

// mark is a record's offset and timestamp.
type mark struct{ offset, timestamp int64 }

// span has the first and the last unsent record of a key in one source partition.
type span struct {
	partition   int32
	first, last mark
}

// keyIndex has the spans of each key's hash, for the source partitions of one target partition.
type keyIndex struct {
	spans map[uint64][]span
	size  int
}

// add takes the records partition by partition, in order. It reports false if the index is full.
func (x *keyIndex) add(key uint64, partition int32, m mark) bool {
	switch spans := x.spans[key]; {
	case len(spans) > 0 && spans[len(spans)-1].partition == partition:
		spans[len(spans)-1].last = m
	case x.size == limits.UplinkOrderedKeysMax:
		return false
	default:
		x.spans[key], x.size = append(spans, span{partition, m, m}), x.size+1
	}
	return true
}

// fence makes the record at an offset wait until another partition has had a turn.
type fence struct {
	offset int64
	after  turn
}

// fences returns what puts each key's newest value last, for each partition and by offset. The
// partitions from firstAdded on are new. A key that is older in one of them is in doubt: either a
// producer has not seen the new partitions yet, or a clock is wrong.
func (x *keyIndex) fences(firstAdded int32) (all map[int32][]fence, doubts int64) {
	all = map[int32][]fence{}
	for _, spans := range x.spans {
		slices.SortStableFunc(spans, func(a, b span) int { return cmp.Compare(a.last.timestamp, b.last.timestamp) })
		for i, newer := range spans[1:] {
			older, at := spans[i], newer.last
			if newer.first.timestamp > older.last.timestamp {
				at = newer.first
			}
			if older.partition >= firstAdded && newer.partition < firstAdded {
				doubts++
			}
			all[newer.partition] = append(all[newer.partition], fence{at.offset, turn{older.partition, older.last.offset + 1}})
		}
	}
	for _, list := range all {
		slices.SortFunc(list, func(a, b fence) int { return cmp.Compare(a.offset, b.offset) })
	}
	return all, doubts
}

// schedule divides backlogs into turns that respect the fences, which it consumes. It also returns how
// many fences it has ignored, because they contradict each other or need too many turns.
func schedule(backlogs []turn, fences map[int32][]fence) (turns []turn, ignored int64) {
	reached := map[int32]int64{}
	for before := -1; before < len(turns) && len(turns) < limits.UplinkTurnsMax; {
		before = len(turns)
		for _, next := range backlogs {
			list := fences[next.partition]
			for len(list) > 0 && reached[list[0].after.partition] >= list[0].after.end {
				list = list[1:]
			}
			if fences[next.partition] = list; len(list) > 0 {
				next.end = list[0].offset
			}
			if next.end > reached[next.partition] {
				turns, reached[next.partition] = append(turns, next), next.end
			}
		}
	}
	for _, rest := range backlogs {
		if rest.end > reached[rest.partition] {
			turns, ignored = append(turns, rest), ignored+int64(len(fences[rest.partition]))
		}
	}
	return turns, ignored
}

// movesUp reports whether keys can only have moved to higher partitions among the backlogs, when
// a topic has grown from before to now partitions. Partitioners take a hash modulo the count, so that
// holds if the count was doubled, and between one old and one new partition.
func movesUp(backlogs []turn, before, now int) bool {
	factor := now / before
	return now%before == 0 && factor&(factor-1) == 0 ||
		len(backlogs) == 2 && int(backlogs[0].partition) < before && int(backlogs[1].partition) >= before
}
