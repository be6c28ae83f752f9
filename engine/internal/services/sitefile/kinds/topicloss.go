package kinds

import (
	"cmp"
	"math"
	"time"

	"cairn/engine/broker/settings"
	"cairn/engine/internal/servicekit/resource"
)

func (t topics) loss(have, want resource.Values) string {
	if want == nil {
		return "deletes all records"
	}
	return topicLoss(t.metadata().Settings, have, want)
}

// topicLoss compares the effective settings. A test lists each topic setting that cannot cause a
// loss.
func topicLoss(defaults *settings.Broker, have, want resource.Values) string {
	was, next := defaults.Topic(overridesOf(have)), defaults.Topic(overridesOf(want))
	// An unset limit counts as lower, because another node may have another default.
	lower := func(key string, was, next int64) bool {
		return (next >= 0 && (was < 0 || next < was)) || (have[key] != "" && want[key] == "")
	}
	var l resource.Losses
	l.Add(next.Delete && (lower("retention.ms", int64(was.Retention), int64(next.Retention)) || lower("retention.bytes", was.RetentionBytes, next.RetentionBytes)),
		"shorter or unset retention can delete records")
	l.Add(next.Delete != was.Delete || next.Compact != was.Compact, "another cleanup policy can delete records")
	l.Add(next.Compact && compactsSooner(was, next), "compaction deletes records sooner")
	l.Add(was.RefuseWhenFull && !next.RefuseWhenFull, "a full disk deletes records")
	l.Add(was.TimestampType != next.TimestampType, "another timestamp type discards the producers' timestamps, or lets them decide the retention")
	l.Add(next.Delete && next.Retention >= 0 && shorter(was.TimestampBeforeMax, next.TimestampBeforeMax), "accepts older timestamps, whose records expire sooner")

	replicas := cmp.Or(max(count(have, factorKey), 0), settings.AutoReplication(math.MaxInt))
	l.Add((next.UncleanElection && !was.UncleanElection) || (was.Flushed && !next.Flushed), "a failure can lose acknowledged records")
	l.Add(next.MinInSyncReplicas(replicas) < was.MinInSyncReplicas(replicas), "fewer in-sync replicas hold an acknowledged record")
	l.Add(want[factorKey] != have[factorKey] && count(want, factorKey) < replicas, "fewer replicas delete copies of the records")

	l.Add(was.Audit && !next.Audit, "ends the audit trail")
	l.Add(was.Conditional && !next.Conditional, "accepts records without checking their conditions")
	l.Add(was.ValidateCompressed && !next.ValidateCompressed, "accepts compressed batches without checking their records")
	l.Add(was.DeadLetters && !next.DeadLetters, "share groups can no longer write their dead letters")
	l.Add(count(want, partitionsKey) > count(have, partitionsKey), "more partitions move keys, and cannot be removed")
	return l.String()
}

// compactsSooner includes the settings that roll a segment, because only sealed segments are
// compacted.
func compactsSooner(was, next *settings.Topic) bool {
	return shorter(next.DeleteRetention, was.DeleteRetention) || shorter(next.MinCompactionLag, was.MinCompactionLag) ||
		shorter(next.MaxCompactionLag, was.MaxCompactionLag) || next.MinCleanableRatio < was.MinCleanableRatio ||
		shorter(next.SegmentAge, was.SegmentAge) || next.SegmentJitter > was.SegmentJitter || next.SegmentBytes < was.SegmentBytes ||
		next.IndexBytes < was.IndexBytes
}

// shorter compares durations of which a negative one is unlimited.
func shorter(a, b time.Duration) bool { return a >= 0 && (b < 0 || a < b) }
