package backup

import (
	"slices"
	"time"

	"cairn/engine/kafka/catalog"
)

// missedRecords counts the records that were deleted before any run could copy them.
type missedRecords struct {
	// onSchedule has those of topics that keep less than an interval's records, so that every run
	// misses some. late has those that a run on schedule might have copied.
	onSchedule, late tally
}

type tally struct {
	records int64
	topics  []string
}

// add takes offsets that were gone at a time. It ignores those that retention is unlikely to have
// deleted: a client such as Kafka Streams deletes what it no longer needs, and a full disk has its
// own findings.
func (m *missedRecords) add(t *catalog.Topic, offsets int64, at time.Time, o IncrementOptions) {
	bySize, byAge := t.Settings.RetentionBytes >= 0, t.Settings.Retention >= 0
	switch {
	case offsets <= 0 || !t.Settings.Delete || (!bySize && !byAge):
	case !o.Deadline.IsZero() && at.After(o.Deadline):
		m.late.add(t.Name, offsets)
	case bySize || t.Settings.Retention < 2*o.Interval:
		m.onSchedule.add(t.Name, offsets)
	}
}

// report passes each record of a late run to the caller once.
func (m *missedRecords) report(o IncrementOptions) {
	if m.late.records > 0 {
		o.Missed(m.late.describe())
		m.late.records = 0
	}
}

func (t *tally) add(topic string, records int64) {
	t.records, t.topics = t.records+records, slices.Compact(append(t.topics, topic))
}

func (t *tally) describe() (records int64, topics string) {
	if t.records == 0 {
		return 0, ""
	}
	return t.records, nameTopics(t.topics)
}
