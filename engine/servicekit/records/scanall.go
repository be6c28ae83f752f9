package records

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// FullScan reads every record of some ranges, however long that takes.
type FullScan struct {
	Topic     *Topic
	Ranges    []Range
	Filter    Filter
	Predicate Predicate // may be nil
	// TurnTime is how long the scan keeps a Reader before other requests get their turns.
	TurnTime time.Duration
	// Visit gets each record that is read, in the order of the ranges, and whether it passes the
	// Filter and the Predicate. The record is borrowed, and may lack its contents if it does not
	// pass. Visit must not wait for an HTTP client.
	Visit func(r *Record, match bool) error
	// AfterTurn runs between two turns, without a Reader. It may be nil.
	AfterTurn func(ScanState) error
}

// ScanState describes the part of a FullScan that is done.
type ScanState struct {
	Records, Bytes int64
	// Done is the fraction of the offsets.
	Done     float64
	Failures Failures
	// Warnings are those that hold for all turns together, or nil.
	Warnings *Warnings
}

// ScanAll runs a FullScan. An error of its functions ends it, and is returned.
func (rs *Readers) ScanAll(ctx context.Context, s FullScan) (state ScanState, _ error) {
	rest, total := slices.Clone(s.Ranges), Count(s.Ranges)
	for {
		warnings, err := rs.Search(ctx, s.Topic, s.Predicate, func(rd *Reader) error { return s.turn(ctx, rd, rest, &state) })
		if err != nil {
			return state, err
		}
		rest = slices.DeleteFunc(rest, Range.empty)
		state.Done, state.Warnings = 1-float64(Count(rest))/float64(max(total, 1)), state.Warnings.Merged(warnings)
		if len(rest) == 0 {
			return state, nil
		}
		if s.AfterTurn == nil {
			continue
		}
		if err := s.AfterTurn(state); err != nil {
			return state, err
		}
	}
}

// turn reads until the ranges are empty or the turn's time has passed, and advances the ranges.
func (s *FullScan) turn(ctx context.Context, rd *Reader, ranges []Range, state *ScanState) (err error) {
	began, checked := time.Now(), rd.bytes
	visit := func(r *Record, match bool) error {
		state.Records, state.Bytes = state.Records+1, state.Bytes+int64(r.Size)
		if err := s.Visit(r, match); err != nil || rd.bytes-checked < fetchBytesMin {
			return err
		}
		checked = rd.bytes
		if time.Since(began) >= s.TurnTime {
			return errStop
		}
		return nil
	}
	rd.failures = state.Failures
	for i := 0; i < len(ranges) && err == nil; i++ {
		err = inSteps(&ranges[i], func(size int32) error {
			err := rd.stepMatching(ctx, &ranges[i], size, &s.Filter, visit)
			if err == nil && time.Since(began) >= s.TurnTime {
				return errStop // aborted records reach no visitor
			}
			return err
		})
	}
	state.Failures = rd.failures
	if err == errStop {
		return nil
	}
	return err
}

// Merged returns the warnings about the records of two calls. Either may be nil.
func (w *Warnings) Merged(next *Warnings) *Warnings {
	switch {
	case w == nil:
		return next
	case next == nil:
		return w
	}
	both := Warnings{Conversion: cmp.Or(w.Conversion, next.Conversion), Comparisons: w.Comparisons} // later ones mostly repeat them with other values
	if len(both.Comparisons) == 0 {
		both.Comparisons = next.Comparisons
	}
	for _, field := range w.MissingFields {
		if slices.Contains(next.MissingFields, field) {
			both.MissingFields = append(both.MissingFields, field)
		}
	}
	return &both
}
