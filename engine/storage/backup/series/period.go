package series

import (
	"fmt"
	"slices"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/backup/archive"
)

// openBytesMax limits the decompressed records of a batch.
const openBytesMax = 1 << 30

// Period selects the records with timestamps from Since on, and before Until. A zero time is no limit.
type Period struct{ Since, Until time.Time }

// IsZero reports whether no period is given, so that a single run is restored as it is.
func (p Period) IsZero() bool { return p.Since.IsZero() && p.Until.IsZero() }

func (p Period) contains(milli int64) bool {
	return (p.Since.IsZero() || milli >= p.Since.UnixMilli()) && (p.Until.IsZero() || milli < p.Until.UnixMilli())
}

func (p Period) overlaps(g Gap) bool {
	earlier := !g.Before.IsZero() && g.Before.Before(p.Since)
	later := !p.Until.IsZero() && !g.After.Before(p.Until)
	return !earlier && !later
}

// Gap is a range of offsets that no run has, and that may belong to the period.
type Gap struct {
	Partition int `json:"partition"`
	// Offsets excludes its end.
	Offsets archive.Range `json:"offsets"`
	// After and Before are the timestamps of the adjacent records, if the runs have such records.
	After  time.Time `json:"after,omitzero"`
	Before time.Time `json:"before,omitzero"`
}

// String describes the gap in words.
func (g Gap) String() string {
	text := fmt.Sprintf("partition %d, %s", g.Partition, describeOffsets([]archive.Range{g.Offsets}))
	if !g.After.IsZero() {
		text += ", after " + g.After.Format(time.RFC3339)
	}
	if !g.Before.IsZero() {
		text += ", before " + g.Before.Format(time.RFC3339)
	}
	return text
}

// sieve passes on the records of one partition that are in a period. It takes the batches in order.
type sieve struct {
	period Period
	// gaps is in ascending order. The first passed of them have their times.
	gaps   []Gap
	passed int
	// kept covers the records that were passed on.
	kept archive.Range

	next     int64     // the offset after the last batch
	previous time.Time // the timestamp of the last record
	opener   batch.Opener
	builder  batch.Rebuilder
	keep     []bool
	out      []byte
}

// filter returns what remains of some batches, which is valid until the next call. Two runs have the
// same batch if a log has started within it.
func (v *sieve) filter(batches []byte) ([]byte, error) {
	v.out = v.out[:0]
	for scan := batch.Scan(batches); scan.Next(); {
		if h := scan.Header(); h.BaseOffset >= v.next {
			if err := v.add(h, scan.Bytes()); err != nil {
				return nil, fmt.Errorf("read the batch at offset %d: %w", h.BaseOffset, err)
			}
			v.next = h.NextOffset()
		}
	}
	return v.out, nil
}

func (v *sieve) add(h *batch.Header, whole []byte) error {
	records, err := v.opener.Records(h, whole, openBytesMax)
	if err != nil {
		return err
	}
	v.keep = v.keep[:0]
	err = batch.Walk(h, records, func(r *batch.Record) error {
		v.keep = append(v.keep, v.accepts(h.BaseOffset+int64(r.OffsetDelta), r.Timestamp(h)))
		return nil
	})
	if err != nil || !slices.Contains(v.keep, true) {
		return err
	}
	v.kept.End = h.NextOffset()
	if slices.Contains(v.keep, false) {
		v.out, err = v.builder.Rebuild(v.out, h, records, v.keep, batch.NoHorizon)
		return err
	}
	v.out = append(v.out, whole...)
	return nil
}

// accepts reports whether to keep the next record, and dates the gaps before it.
func (v *sieve) accepts(offset, milli int64) bool {
	at := timeOf(milli)
	for ; v.passed < len(v.gaps) && v.gaps[v.passed].Offsets.End <= offset; v.passed++ {
		v.gaps[v.passed].After, v.gaps[v.passed].Before = v.previous, at
	}
	if v.passed < len(v.gaps) && v.gaps[v.passed].Offsets.Start <= offset { // deleted from its batch
		return false
	}
	v.previous = at
	if !v.period.contains(milli) {
		return false
	}
	if v.kept.End == 0 {
		v.kept = archive.Range{Start: offset, End: offset + 1}
	}
	return true
}

// timeOf returns the zero time for a timestamp that is absent, or that JSON cannot represent.
func timeOf(milli int64) time.Time {
	if at := time.UnixMilli(milli).UTC(); milli >= 0 && at.Year() <= 9999 {
		return at
	}
	return time.Time{}
}

// gapsInPeriod must be called after the last batch.
func (v *sieve) gapsInPeriod() []Gap {
	for i := v.passed; i < len(v.gaps); i++ {
		v.gaps[i].After = v.previous
	}
	return slices.DeleteFunc(v.gaps, func(g Gap) bool { return !v.period.overlaps(g) })
}

// sieveOf returns nil unless the snapshot has a period.
func (s *Snapshot) sieveOf(partition int) *sieve {
	if s.join == nil {
		return nil
	}
	v := &sieve{period: s.period}
	for _, r := range slices.Backward(s.join.missing[partition]) {
		v.gaps = append(v.gaps, Gap{Partition: partition, Offsets: r})
	}
	return v
}

// fitToPeriod reads the joined records to find the offsets of the period, and its gaps.
func (s *Snapshot) fitToPeriod() error {
	t := s.metadata.Topics[0]
	for i, r := range t.Partitions {
		v := s.sieveOf(i)
		for _, p := range slices.Backward(s.pieces[KeyOf(t.ID, i)]) {
			if err := s.readPiece(p, v, func([]byte) error { return nil }); err != nil {
				return err
			}
		}
		if v.kept.End == 0 {
			v.kept = archive.Range{Start: r.End, End: r.End}
		}
		t.Partitions[i], s.Gaps = v.kept, append(s.Gaps, v.gapsInPeriod()...)
	}
	for _, g := range s.metadata.Offsets {
		for i, o := range g.Offsets {
			if r := s.metadata.Range(o.Partition); r != nil { // a backup with an offset beyond the end is invalid
				g.Offsets[i].Offset = min(o.Offset, r.End)
			}
		}
	}
	if last := s.manifest.Time; s.period.Until.After(last) || s.period.Since.After(last) {
		s.notes = append(s.notes, "the period extends beyond the topic's last run, at "+last.UTC().Format(time.RFC3339))
	}
	return nil
}
