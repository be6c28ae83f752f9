package topics

import (
	"time"

	"cairn/engine/storage/seglog"
)

// timestampScan is a queued scan of a segment's record timestamps. Retention needs it when the
// batch headers do not show the segment's age reliably.
type timestampScan struct {
	part  *part
	doubt *seglog.Doubt
}

// scanTimestamps queues a scan of the record timestamps in a segment. A scan may read the whole
// segment, so scans run on another goroutine, one at a time.
func (o *owner) scanTimestamps(p *part, doubt *seglog.Doubt) {
	if doubt == nil || o.stopping != nil {
		return
	}
	for _, d := range o.timestampScans {
		if d.part == p {
			return // one scan per partition at a time; the next retention check will ask again
		}
	}
	o.timestampScans = append(o.timestampScans, timestampScan{p, doubt})
	if len(o.timestampScans) == 1 {
		o.startTimestampScan()
	}
}

func (o *owner) startTimestampScan() {
	d := o.timestampScans[0]
	o.deps.Runtime.Spawn("scan record timestamps", func() {
		if err := d.doubt.Settle(); err != nil {
			o.deps.Observer.Log.Warn("retention cannot read record timestamps; using the time the records were written instead",
				"topic", d.part.tp.Topic, "partition", d.part.tp.Partition, "error", err)
		}
	}, func() { o.inbox.Post(message{kind: msgTimestampsScanned, part: d.part}) })
}

// onTimestampsScanned is called when the record timestamps of a segment have been scanned. It runs
// retention on the partition again, now that the segment's age is known.
func (o *owner) onTimestampsScanned(p *part) {
	o.timestampScans = o.timestampScans[1:]
	if o.stopping != nil {
		o.timestampScans = nil
		o.finishStop()
		return
	}
	if p.phase == phaseOpen {
		o.holding.retain(p, o.deps.GoodClock != nil && o.deps.GoodClock(o.now))
	}
	if len(o.timestampScans) > 0 {
		o.startTimestampScan()
	}
}

// stopTimestampScans cancels the running scan and drops the queued scans.
func (o *owner) stopTimestampScans() {
	if len(o.timestampScans) > 0 {
		o.timestampScans = o.timestampScans[:1]
		o.timestampScans[0].doubt.Stop()
	}
}

// warnBackdated logs a rate-limited warning that retention deleted records soon after they were
// written, because their timestamps were old. The producer may have no real-time clock.
func (o *owner) warnBackdated(p *part, b *seglog.Backdated, start int64) {
	if _, due := o.backdated.Due(p.tp.Topic, o.deps.Runtime.Clock().Now().Mono); !due {
		return
	}
	o.deps.Observer.Log.Warn("retention deleted records soon after they were written because their timestamps are older than retention.ms. "+
		"If the producer's clock is wrong, set message.timestamp.type=LogAppendTime for the topic",
		"topic", p.tp.Topic, "partition", p.tp.Partition, "before_offset", start,
		"newest_timestamp", b.Newest.UTC().Format(time.RFC3339), "written", b.Written.UTC().Format(time.RFC3339))
}
