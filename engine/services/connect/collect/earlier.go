package collect

import (
	"context"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// earlierTime is how long a new task compares its entries with the earlier records of its partition.
const earlierTime = time.Hour

// The connector started without a position, and stored log entries that its topic already had. It
// was renamed or recreated, or the topic was restored from a backup without positions. Grade: bad.
const codeReadAgain task.Code = "log-read-again"

// earlier describes the records that a partition had before a task's first write.
type earlier struct {
	latest surplus
	older  int64 // the number of records before those
	until  time.Duration
}

func (e *earlier) expire(now time.Duration) {
	if now >= e.until {
		*e = earlier{}
	}
}

// countRepeats reports the entries of a new task that its partition already has. It does not skip
// them: without a position, nothing tells a stored line from a new one with the same text.
func (w *Writer) countRepeats(ctx context.Context, list []delivery.Record) error {
	if p, _ := w.End(); p.Topic == "" && len(list) > 0 && w.env.Config.String("start.from") != "latest" {
		if _, err := w.Destination(ctx); err != nil {
			return err
		}
		latest := surplus{}
		total, err := w.scan(ctx, 0, limits.LogRestoredRecords, latest.add)
		if err != nil && ctx.Err() == nil { // old records that cannot be read must not block new ones
			w.env.Log.Warn("cannot check whether the topic already has the log's entries", "error", err)
		}
		w.earlier = earlier{latest, max(total-limits.LogRestoredRecords, 0), w.env.Clock.Now().Mono + earlierTime}
	}
	w.earlier.expire(w.env.Clock.Now().Mono)
	var repeats int64
	for _, r := range list {
		if w.earlier.latest.take(r) {
			repeats++
		}
	}
	if repeats > 0 {
		w.env.Incident(task.Incident{Code: codeReadAgain, Effect: task.Repeated, Records: repeats + w.earlier.older,
			Text: "the connector had no position, so it read entries that topic " + w.env.Config.String("topic") + " already had"})
		w.earlier.older = 0
	}
	return nil
}
