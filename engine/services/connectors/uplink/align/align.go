// Package align finds out which of an uplink's delivered records a restored target partition lacks.
// A backup has a prefix of each partition, so the result is one offset for each source partition.
// It is found from the two logs, and needs no history of the deliveries:
//
//   - If the target can be read, its last copies are looked up in the sources (match.go).
//   - Otherwise its end offset and its newest timestamp decide (infer.go).
//
// In doubt, records are sent again and counted. The package is pure, and does not trust the target.
// Its interfaces return no errors: after a failure they act like empty logs, and the caller
// discards the result.
package align

import (
	"iter"
	"slices"
)

// Record identifies a record that a link copies.
type Record struct {
	Offset, Timestamp int64
	// Content is a hash of the key, the value and the headers.
	Content uint64
}

// SourceLog reads a source partition.
type SourceLog interface {
	// FirstAt returns the offset of the first record with at least this timestamp, or -1.
	FirstAt(timestamp int64) int64
	// Records yields the records that the link copies from a range of offsets.
	Records(from, to int64) iter.Seq[Record]
}

// Source is a source partition. Its offsets satisfy Start <= Acked <= End.
type Source struct {
	SourceLog
	// The log has the delivered records from Start to Acked. Those up to End may have arrived too.
	Start, Acked, End int64
	// Deleted is the number of delivered offsets before Start.
	Deleted int64
	// Written is the target's offset after the last delivered record, or at most 0 if it is unknown.
	Written int64
	// Orphaned is the target's offset below which it had records that a restore took from the source.
	Orphaned int64
	// Remapped means that Written and Orphaned are from a partition with another set of sources.
	Remapped bool
	// Compacted means that newer records have replaced the ones that the log lacks.
	Compacted bool
}

// TargetLog reads the target partition.
type TargetLog interface {
	// FirstAt returns the first record with at least this timestamp. Its offset is -1 if there is none.
	FirstAt(timestamp int64) Record
	// Read returns about so many bytes from an offset, but at least one batch. The page is zero if
	// the target refuses.
	Read(offset int64, bytes int) Page
}

// Page is a part of the target partition.
type Page struct {
	// Copies has the records that came from this site.
	Copies []Record
	// Next is the offset after the page, and Bytes is its size.
	Next  int64
	Bytes int
	// Stamped means that the target has replaced the copies' timestamps (LogAppendTime).
	Stamped bool
	// Produced means that the first batch has a producer ID, which no restored batch has.
	Produced bool
}

// Target is the restored partition.
type Target struct {
	TargetLog
	Start, End int64
	// Exclusive means that only the sources have written to it.
	Exclusive bool
	// Untouched means that this site cannot have written to it since the restore.
	Untouched bool
}

// Result says how to refill a target partition.
type Result struct {
	// Offsets has the first offset to send of each source.
	Offsets []int64
	// Doubtful is how many of the records to send the target may already have.
	Doubtful int64
	// Lost counts the delivered records that neither side has. It is exact for an exclusive target
	// without compaction or remapping, and otherwise an upper bound. Uncertain means that more may
	// be missing.
	Lost      int64
	Uncertain bool
}

// Find compares a target partition with all sources that write to it.
func Find(t Target, sources []Source) Result {
	r, kept, ok := match(t, sources)
	if !ok {
		r, kept = infer(t, sources), t.End
	}
	r.Lost = lost(t, sources, r, kept)
	return r
}

// lost takes the offset from which on the target has no copies.
func lost(t Target, sources []Source, r Result, kept int64) (bound int64) {
	written, countable := int64(0), t.Exclusive && r.Doubtful == 0
	for i, s := range sources {
		written, countable = max(written, s.Written), countable && !s.Compacted
		if r.Offsets[i] == s.Start {
			bound += max(min(s.Deleted, s.Written-kept), 0)
		}
		bound += max(s.Orphaned-kept, 0)
	}
	if slices.ContainsFunc(sources, func(s Source) bool { return s.Remapped }) {
		return bound
	}
	missing := max(written-kept, 0)
	if !countable {
		return min(bound, missing)
	}
	for i, s := range sources {
		missing -= s.count(r.Offsets[i], s.Acked)
	}
	return max(missing, 0)
}
