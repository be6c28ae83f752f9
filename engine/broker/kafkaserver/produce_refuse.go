package kafkaserver

import (
	"fmt"
	"math"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/settings"
)

// timestamps is the range of record timestamps that a topic accepts, in Unix milliseconds.
type timestamps struct{ least, greatest int64 }

var anyTimestamp = timestamps{math.MinInt64, math.MaxInt64}

// timestampsOf returns the accepted range relative to the leader's clock (KIP-937). A topic with
// LogAppendTime accepts any timestamp, because it overwrites them.
func timestampsOf(set *settings.Topic, nowMs int64) timestamps {
	t := anyTimestamp
	if set.TimestampType == settings.LogAppendTime {
		return t
	}
	if limited(set.TimestampBeforeMax) {
		t.least = nowMs - set.TimestampBeforeMax.Milliseconds()
	}
	if limited(set.TimestampAfterMax) {
		t.greatest = nowMs + set.TimestampAfterMax.Milliseconds()
	}
	return t
}

// limited reports whether d is a real limit. Negative and saturated durations mean unlimited.
func limited(d time.Duration) bool { return d >= 0 && d < math.MaxInt64/2 }

// allow reports whether all timestamps from least to greatest are accepted. NoTimestamp (-1) is
// always accepted.
func (t timestamps) allow(least, greatest int64) bool {
	return (least >= t.least || least == batch.NoTimestamp) && (greatest <= t.greatest || greatest == batch.NoTimestamp)
}

// refusedBatch is the error for a rejected batch, with the records that caused it (KIP-467). The
// client can resend the other records, or report to the application that they were valid.
type refusedBatch struct {
	err     error
	records []refusedRecord
}

// refusedRecord identifies an invalid record by its index in the batch.
type refusedRecord struct {
	index int32
	text  *string // nil if the batch's error message suffices
}

func (r *refusedBatch) Error() string { return r.err.Error() }
func (r *refusedBatch) Unwrap() error { return r.err }

// Limits on the error response for an invalid batch: how many invalid records it lists, and how
// many of those records get their own message.
const (
	refusedRecordsMax = 1 << 14
	refusedTextsMax   = 100
)

const keyless = "record has no key, but a topic with cleanup.policy=compact requires one"

// refuse returns an error that lists the records that the topic rejects: records with a timestamp
// out of range and, in a compacted topic, records without a key. If there are both kinds, the
// timestamp error determines the error code, as in Kafka (LogValidator.processRecordErrors). It
// returns nil if all records are valid.
func refuse(h *batch.Header, records []byte, compact bool, allowed timestamps) error {
	out := &refusedBatch{}
	noKey := keyless
	var first string
	err := batch.ErrInvalid
	index := int32(-1)
	// cannot fail: the records have already been parsed
	_ = batch.Walk(h, records, func(r *batch.Record) error {
		index++
		ts := r.Timestamp(h)
		text := &noKey
		switch {
		case compact && r.Key == nil:
		case !allowed.allow(ts, ts):
			err = errTimestamp
			if len(out.records) < refusedTextsMax {
				own := fmt.Sprintf("timestamp %d (%s) is out of range: this topic accepts %s", ts, date(ts), allowed)
				text = &own
			}
		default:
			return nil
		}
		if len(out.records) == 0 {
			first = *text
		}
		if len(out.records) >= refusedTextsMax {
			text = nil
		}
		if len(out.records) < refusedRecordsMax {
			out.records = append(out.records, refusedRecord{index, text})
		}
		return nil
	})
	if len(out.records) == 0 {
		return nil
	}
	out.err = fmt.Errorf("%w: record %d of %d: %s", err, out.records[0].index, h.Count, first)
	return out
}

func (t timestamps) String() string {
	switch {
	case t.least == math.MinInt64:
		return "timestamps up to " + date(t.greatest)
	case t.greatest == math.MaxInt64:
		return "timestamps no earlier than " + date(t.least)
	}
	return "timestamps from " + date(t.least) + " to " + date(t.greatest)
}

// date formats a timestamp for error messages.
func date(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05 UTC") }
