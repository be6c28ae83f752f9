package loss

import (
	"fmt"
	"math"
	"strings"

	"cairn/engine/base/quantity"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/settings"
)

type reasons []string

func (r *reasons) add(applies bool, text string) {
	if applies {
		*r = append(*r, text)
	}
}

// Deletions returns the ways in which a change of a topic's effective settings deletes its records.
func Deletions(was, next *settings.Topic) []string {
	var r reasons
	r.add(next.Delete && (lower(next.Retention, was.Retention) || lower(next.RetentionBytes, was.RetentionBytes)),
		"less retention ("+Retention(next)+") can delete records")
	r.add(next.Delete != was.Delete || next.Compact != was.Compact, "another cleanup policy can delete records")
	r.add(next.Compact && compactsSooner(was, next), "compaction deletes records sooner")
	return r
}

// Shortens reports whether a change of a topic's effective settings ends a guarantee of how long
// records stay. Unlike Deletions, it ignores the settings that only make compaction run earlier.
func Shortens(was, next *settings.Topic) bool {
	limited := next.Retention >= 0 || next.RetentionBytes >= 0
	deletes := (limited && !was.Delete) || lower(next.Retention, was.Retention) || lower(next.RetentionBytes, was.RetentionBytes)
	compacts := !was.Compact || lower(next.DeleteRetention, was.DeleteRetention) || lower(next.MinCompactionLag, was.MinCompactionLag)
	return (next.Delete && deletes) || (next.Compact && compacts)
}

// Risks returns the protections that a change removes from a topic with that many replicas.
func Risks(was, next *settings.Topic, replicas int) []string {
	var r reasons
	r.add(was.RefuseWhenFull && !next.RefuseWhenFull, "a full disk deletes records")
	r.add(was.TimestampType != next.TimestampType, "another timestamp type discards the producers' timestamps, or lets them decide the retention")
	r.add(!next.RefuseWhenFull && !was.TrimUnsent && next.TrimUnsent, "a full disk deletes records that a connector has not sent")
	r.add((next.UncleanElection && !was.UncleanElection) || (was.Flushed && !next.Flushed), "a failure can lose acknowledged records")
	r.add(next.MinInSyncReplicas(replicas) < was.MinInSyncReplicas(replicas), "fewer in-sync replicas hold an acknowledged record")
	r.add(was.Audit && !next.Audit, "ends the audit trail")
	r.add(was.Conditional && !next.Conditional, "accepts records without checking their conditions")
	r.add(was.Conditional && next.Conditional && was.AnyPartitioner != next.AnyPartitioner, "a key that has records can look new in another partition")
	r.add(was.ValidateCompressed && !next.ValidateCompressed, "accepts compressed batches without checking their records")
	r.add(was.DeadLetters && !next.DeadLetters, "share groups can no longer write their dead letters")
	return r
}

// compactsSooner includes the settings that roll a segment, because only sealed segments are
// compacted.
func compactsSooner(was, next *settings.Topic) bool {
	return lower(next.DeleteRetention, was.DeleteRetention) || lower(next.MinCompactionLag, was.MinCompactionLag) ||
		lower(next.MaxCompactionLag, was.MaxCompactionLag) || next.MinCleanableRatio < was.MinCleanableRatio ||
		lower(next.SegmentAge, was.SegmentAge) || next.SegmentJitter > was.SegmentJitter || next.SegmentBytes < was.SegmentBytes ||
		next.IndexBytes < was.IndexBytes
}

// lower compares limits of which a negative one is unlimited.
func lower[T ~int64](a, b T) bool { return a >= 0 && (b < 0 || a < b) }

// Retention says in words how long a topic keeps its records, such as "7 days".
func Retention(t *settings.Topic) string {
	r := reasons{"no time limit"}
	if t.Delete && t.Retention >= 0 && t.Retention < math.MaxInt64 {
		r[0] = quantity.Words(t.Retention)
	}
	r.add(t.Delete && t.RetentionBytes >= 0, "up to "+bytesInWords(t.RetentionBytes)+" per partition")
	r.add(t.Compact, "only the last record of each key")
	return strings.Join(r, ", ")
}

func bytesInWords(n int64) string {
	for _, unit := range []string{"TiB", "TB", "GiB", "GB", "MiB", "MB", "KiB", "KB"} {
		if size, _ := quantity.Bytes("1" + unit); n > 0 && n%size == 0 {
			return fmt.Sprint(n/size, " ", unit)
		}
	}
	return fmt.Sprint(n, " bytes")
}

// Skipped returns how many unread offsets a group passes by moving to an offset. A consumer group
// also has yet to read the partitions of its topics in which it has not committed.
func Skipped(p kafkaadmin.Position, to int64) int64 {
	if p.Committed < 0 && p.Share {
		return 0
	}
	skipped := max(to-max(p.Committed, p.Start, 0), 0)
	if p.Share && p.Unfinished >= 0 {
		return min(skipped, p.Unfinished)
	}
	return skipped
}

// Repeated returns how many offsets a group reads again after moving to an offset. A share group
// also gets the records again that it has finished beyond its start offset.
func Repeated(p kafkaadmin.Position, to int64) int64 {
	if p.Committed < 0 {
		return 0
	}
	repeated := max(min(p.Committed, p.End)-to, 0)
	if unread := p.Unread(); p.Share && unread >= 0 {
		return max(repeated, p.End-to-unread)
	}
	return repeated
}
