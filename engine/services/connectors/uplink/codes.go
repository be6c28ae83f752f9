package uplink

import (
	"slices"
	"time"

	"cairn/engine/services/connect/task"
)

// The codes of conditions.
const (
	// An uplink or downlink cannot reach the remote cluster, or cannot authenticate. Records wait.
	// It is bad after an hour, or at once if the connector has never worked or a retry cannot help.
	// Grade: note or bad.
	codeDown task.Code = "link-down"
	// The connector has used up `max.bytes.per.month`. Records wait for the next month or a higher
	// limit. Grade: bad.
	codeMonthLimit task.Code = "link-month-limit"
	// The connector is not sending, and the disk has room for less than a day of its backlog.
	// Grade: bad.
	codeDiskFilling task.Code = "link-disk-filling"
	// Unsent records have been deleted while the connector is not sending. They count as
	// `input-deleted` once it continues. Grade: bad.
	codeBacklogDeleted task.Code = "link-backlog-deleted"
	// A topic cannot be read or written, and the connector retries. Its other topics continue. It
	// is bad after ten failures, or at once if a retry cannot help. Grade: note or bad.
	codeTopicWaiting task.Code = "link-topic-waiting"
	// A selected source topic does not exist, or no topic matches the setting `topics`. It is bad
	// after a day. Grade: note or bad.
	codeTopicMissing task.Code = "link-topic-missing"
	// The connector cannot list or follow source topics, for example because a permission is
	// missing. It is bad after an hour, or at once if a retry cannot help. Grade: note or bad.
	codeTopicNotCopied task.Code = "link-topic-not-copied"
	// The connector has no idempotent producer, so a record can arrive twice after a failure.
	// Grade: note.
	codeAtLeastOnce task.Code = "link-at-least-once"
	// In the last day, the connector has replaced timestamps that the target would refuse. Check
	// the clocks. Grade: note.
	codeRestamped task.Code = "link-timestamps-replaced"
)

// The codes of events that have harmed no record.
const (
	// In the last week, a topic or the remote cluster of a connector was deleted or replaced. It is
	// bad if the event was stored with a loss that has no finding of its own. Grade: note or bad.
	codeChanged task.Code = "link-changed"
	// In the last week, a connector has created a target topic without a setting that the target
	// refuses, or with fewer than three replicas. Grade: note.
	codeSettingRefused task.Code = "link-setting-refused"
	// In the last week, a connector has copied records again that its target had lost: an uplink
	// after a restore of the target, or a downlink after a power cut with
	// `cairn.durability=replicated`.
	// Grade: note.
	codeTargetRefilled task.Code = "link-target-refilled"
)

// The codes of incidents.
const (
	// The target has refused to compact the copy of a compacted topic. Its retention can delete the
	// last value of a key. Grade: bad.
	codeCompactionRefused task.Code = "link-compaction-refused"
	// Partitions of a compacted topic share a target partition, and the order of a key that moved
	// between them is uncertain. Produce the current values again. Grade: bad.
	codeKeyOrder task.Code = "link-key-order"
	// A connector with `start.from=latest` has resumed from a backup without positions, and has
	// skipped the records that were waiting. Grade: bad.
	codeRestoreSkipped task.Code = "link-restore-skipped"
	// A connector's target has lost acknowledged records that the connector does not copy again by
	// itself, for example in an unclean leader election, or because its target topic was deleted.
	// Lower the connector's offsets to copy them again. After a restore of an uplink's target, it
	// counts the records that the site no longer has. Grade: bad.
	codeTargetGap task.Code = "link-target-gap"
	// A connector has sent records that may be older than the target topic's retention, so the
	// target may delete them at once. An uplink does that only with `retention.check=false`, or if
	// it cannot tell: without `DescribeConfigs` on that topic, it assumes a retention of seven
	// days, and if it cannot read the target's clock while the site's time is a guess, it counts
	// every record as old. Grade: bad.
	codeOldRecords task.Code = "link-old-records"
	// An uplink has replaced timestamps that are too old or too new for the target topic to accept.
	// Correct the site's time or the producer's clock, or raise the topic's limit. Grade: bad.
	codeTimestampsRefused task.Code = "link-timestamps-refused"
	// A copy of this cluster's disk has run the same connector. Records from before the copy can
	// arrive twice. Grade: bad.
	codeCloned task.Code = "link-cloned"
)

// note records a harmless event, which the status shows as a finding for a week.
func (r *runner) note(code task.Code, text string) { r.store(event{Code: code, Text: text}) }

// incident reports an incident, and records it as an event.
func (r *runner) incident(i task.Incident) {
	r.env.Incident(i)
	r.store(event{Code: i.Code, Bad: true, Text: i.Text})
}

// record records a change in the source. If it is bad, it already has an incident.
func (r *runner) record(bad bool, text string) {
	r.store(event{Code: codeChanged, Bad: bad, Text: text})
}

// store logs an event, and keeps it for the status.
func (r *runner) store(e event) {
	r.env.Log.Warn(e.Text)
	e.Time = r.env.Clock.Now().Wall.UTC().Truncate(time.Second)
	r.events = append(slices.Clone(r.events[max(len(r.events)+1-eventsMax, 0):]), e)
	r.dirty, r.urgent = true, true
}

// countRepeats reports records that are sent although the target may have them.
func (r *runner) countRepeats(code task.Code, records int64, text string) {
	if records > 0 {
		r.sender.PossiblyTwice, r.tally.repeated = r.sender.PossiblyTwice+records, r.tally.repeated+records
		r.env.Incident(task.Incident{Code: code, Effect: task.Repeated, Records: records, Text: text})
	}
}

// reportRepeats reports what the sender has counted. It waits for the end of a round, because the
// response to a repeated batch can prove that the target has stored it once.
func (r *runner) reportRepeats() {
	if n := r.sender.PossiblyTwice - r.tally.repeated; n > 0 {
		text := "a request got no response, and its outcome is unknown; unless the link was too slow, grant Read on the target topics"
		if !r.target.Idempotent {
			text = "a request failed, and the connector has no idempotent producer"
		}
		r.env.Incident(task.Incident{Code: task.CodeDeliveryRepeated, Effect: task.Repeated, Allowed: !r.target.Idempotent, Records: n, Text: text})
		r.dirty, r.urgent = true, true
	}
	r.tally.repeated = r.sender.PossiblyTwice
}
