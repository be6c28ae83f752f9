package seglog

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/platform/clock"
)

// FutureTolerance is how far a record's timestamp may be ahead of the local clock and still be
// trusted. It allows for clock skew between machines.
const FutureTolerance = time.Hour

// TimestampDoubt is how much newer the records in a compressed batch may be than the max timestamp
// that the producer put in the batch header. The leader does not detect so small an error: it
// decompresses a batch to check its timestamps only if the header's timestamp is more than
// TimestampDoubt in the past.
const TimestampDoubt = 10 * time.Second

// lateMax is the largest normal delay between a record's timestamp and the last write to its
// segment. Clients batch and retry records, so some delay is expected. After a longer delay, the
// timestamp is assumed to be too old, as from a producer with a wrong clock.
const lateMax = 5 * time.Minute

// verdict is the result of time-based retention for a segment.
type verdict uint8

const (
	young    verdict = iota // keep it and all later segments
	ageless                 // age unknown: delete it only together with a later segment
	old                     // delete it
	doubtful                // the record timestamps must be scanned before retention can decide
)

// classifyAge applies time-based retention to a segment. All times are Unix milliseconds.
//
//   - newest is the highest timestamp in the segment's batch headers or, if known is true, in its
//     records.
//   - written is the file's modification time, or 0 if unknown.
//
// A producer may put an old timestamp in the header of a batch of newer records, and those records
// must not be deleted early. A record cannot be newer than the segment's last write. So a segment
// whose headers have expired is deleted if its last write has expired too; otherwise its records
// are scanned. They are also scanned if the headers' timestamp is well after the last write, which
// means that this node's clock was behind at the time.
func classifyAge(newest, written, now int64, known bool, retention time.Duration) verdict {
	keep, future := retention.Milliseconds(), now+FutureTolerance.Milliseconds()
	if newest == batch.NoTimestamp || newest > future {
		if written <= 0 || written > future { // a write in the future: this node's clock was ahead
			return ageless
		}
		// There is no usable timestamp, so use the file's modification time, as Kafka does for
		// records without a timestamp (LogSegment.largestTimestamp).
		newest, known = written, true
	}
	switch {
	case now-newest <= keep:
		return young
	case known || written <= 0:
		return old
	case newest > written+FutureTolerance.Milliseconds():
		return doubtful
	case now-written > keep:
		return old
	case written-newest <= lateMax.Milliseconds():
		return young // keep the segment until its modification time is past the retention time too
	}
	return doubtful
}

// Backdated describes records whose timestamps were already past the retention time when they were
// written.
type Backdated struct {
	Newest, Written time.Time // the highest timestamp, and the time of the last write
	Offsets         int64     // how many offsets these records span
}

// Unreported describes backdated records that Log.RetentionReported has kept.
type Unreported struct {
	From, To int64 // the records are in [From, To), possibly among others
	Offsets  int64 // how many offsets these records span
}

// aged is the result of time-based retention for a log.
type aged struct {
	segments  int               // number of segments to delete, starting with the oldest
	doubtful  int               // index of the segment whose records must be scanned, or -1
	backdated map[int]Backdated // by the index of the segment
	// unreported has an element for each of those segments that must be reported first. Until then,
	// only the first deletable segments may be deleted.
	unreported []Unreported
	deletable  int
}

// unreportedBelow sums up the unreported segments that end at or below bound. It returns nil if there
// are none.
func (a aged) unreportedBelow(bound int64) (sum *Unreported) {
	var offsets int64
	for _, u := range a.unreported {
		if u.To <= bound {
			offsets += u.Offsets
			sum = &Unreported{a.unreported[0].From, u.To, offsets}
		}
	}
	return sum
}

// backdatedIn sums up the backdated records of the first n segments. It returns nil if there are none.
func (a aged) backdatedIn(n int) (sum *Backdated) {
	var offsets int64
	for i := range n {
		if b, ok := a.backdated[i]; ok {
			offsets += b.Offsets
			sum = &Backdated{b.Newest, b.Written, offsets}
		}
	}
	return sum
}

func (v *View) aged(now clock.Now, configured time.Duration, reported int64) (aged, error) {
	out := aged{doubtful: -1}
	v.pinWriteTimes(now)
	nowMs, retention := now.UnixMilli(), configured+now.Grace(configured)
	for i, s := range v.segs {
		if i == len(v.segs)-1 && v.tail.size == 0 {
			break
		}
		newest, err := v.newestOf(s)
		if err != nil {
			return out, v.log.dir.check("read time index", err)
		}
		written := int64(0)
		if newest.timestamp == batch.NoTimestamp || nowMs-newest.timestamp > retention.Milliseconds() || newest.timestamp > nowMs {
			if written, err = s.written(now); err != nil {
				return out, v.log.dir.check("read the modification time of a segment", err)
			}
		}
		known := s.dated.Load()
		if newest.timestamp != batch.NoTimestamp { // clients on a node with a slow clock stamp records too early
			newest.timestamp = now.LatestStamp(newest.timestamp, min(written, nowMs))
		}
		switch classifyAge(newest.timestamp, written, nowMs, known, retention) {
		case young:
			return out, nil
		case doubtful:
			out.doubtful = i
			return out, nil
		case old:
			out.segments = i + 1
			if known && written-newest.timestamp > configured.Milliseconds() {
				if out.backdated == nil {
					out.backdated = map[int]Backdated{}
				}
				offsets := max(v.endOf(i)-max(s.base, v.start), 0)
				out.backdated[i] = Backdated{time.UnixMilli(newest.timestamp), time.UnixMilli(written), offsets}
				from, to := max(s.base, v.start, reported), v.endOf(i)
				if from < to && nowMs-written <= retention.Milliseconds() {
					out.unreported = append(out.unreported, Unreported{from, to, to - from})
				}
			}
			if len(out.unreported) == 0 {
				out.deletable = out.segments
			}
		}
	}
	return out, nil
}

// Doubt is a segment whose age is uncertain: its batch headers are past the retention time, but the
// file was written recently. Doubt.Settle must scan the record timestamps before retention can
// decide whether to delete the segment.
type Doubt struct {
	view    View
	segment int
	now     clock.Now
	over    atomic.Bool
}

// doubt prepares a scan of the record timestamps in segment i, whose age is uncertain. It returns
// nil if the segment is among the first n segments, which are deleted anyway. An active segment is
// rolled first, so that later appends do not wait for the scan.
func (l *Log) doubt(now clock.Now, i, n int) (*Doubt, error) {
	if i < n {
		return nil, nil
	}
	if i == len(l.view.segs)-1 {
		if err := l.roll(now, l.tail.next); err != nil {
			if errors.Is(err, ErrFull) {
				err = nil // no space to roll: keep the segment for now
			}
			return nil, err
		}
	}
	return &Doubt{view: l.View(), segment: i, now: now}, nil
}

// Settle scans the timestamps of the segment's records and stores the result for retention. It may
// take long, and may be called from any goroutine. If a batch is corrupt or cannot be decompressed,
// Settle returns the error, and the segment's age is counted from its last write.
func (d *Doubt) Settle() error {
	s := d.view.segs[d.segment]
	newest, err := d.scan()
	if errors.Is(err, ErrOutOfRange) || d.over.Load() {
		return nil // the segment was deleted, or the scan was stopped
	}
	if err != nil {
		written, statErr := s.written(d.now)
		if statErr != nil {
			return errors.Join(err, statErr)
		}
		newest.timestamp = max(newest.timestamp, written)
	}
	s.newest.Store(&newest)
	s.dated.Store(true)
	return err
}

// Stop cancels a running Settle.
func (d *Doubt) Stop() { d.over.Store(true) }

// scan returns the highest timestamp of the segment's records, and the last offset of that record's
// batch.
func (d *Doubt) scan() (timeEntry, error) {
	newest := timeEntry{batch.NoTimestamp, d.view.segs[d.segment].base}
	b, err := d.view.Batches(d.segment)
	if err != nil {
		return newest, err
	}
	defer b.Close()
	var opener batch.Opener
	for !d.over.Load() {
		h, whole, err := b.Next()
		if err != nil || h == nil {
			return newest, err
		}
		at, err := youngest(&opener, h, whole, d.view.log.dir.cfg.Limits.OpenBatchBytesMax)
		if err != nil {
			return newest, fmt.Errorf("read the timestamps of the batch at offset %d of %v: %w", h.BaseOffset, d.view.log.tp, err)
		}
		if at > newest.timestamp {
			newest = timeEntry{at, h.LastOffset()}
		}
	}
	return newest, nil
}

// youngest returns the highest timestamp of a batch's records. It uses the header if the broker set
// the timestamp.
func youngest(o *batch.Opener, h *batch.Header, whole []byte, bytesMax int) (int64, error) {
	if h.Attributes.LogAppendTime() || h.Attributes.Control() || h.Count == 0 {
		return h.MaxTimestamp, nil
	}
	records, err := o.Records(h, whole, bytesMax)
	if err != nil {
		return 0, err
	}
	at := int64(math.MinInt64)
	err = batch.Walk(h, records, func(r *batch.Record) error {
		at = max(at, r.Timestamp(h))
		return nil
	})
	return at, err
}
