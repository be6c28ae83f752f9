package recordfile

import (
	"cmp"
	"slices"

	"cairn/engine/format/timefield"
)

// noTime stands for the time of a row before the first or after the last.
const noTime = -1 << 62

// repeats decides from the order of the rows what the local times mean that occur twice, when the
// clocks are set back. Consecutive rows with such times form a run. A run is settled if the rows
// around it agree on a direction, and one of these holds:
//
//   - The run's times step against that direction exactly once. The clocks changed there.
//   - All its rows have one time, and there are twice as many as for the time beside the run, as in
//     hourly readings. The clocks changed in the middle.
//
// Repeated times are numbered from 1, in the order of the file.
type repeats struct {
	settled []settledRun
	count   int // of repeated times so far

	previous     int64 // the time of the latest row outside a run
	previousRows int   // consecutive rows with that time; 0 if there is no such row
	run          *openRun
}

type settledRun struct {
	last, change int // the numbers of the last row, and of the first row after the change
	descending   bool
}

// openRun has each time with its earlier meaning.
type openRun struct {
	first         int
	start, latest int64
	shift         int64 // of the clocks
	varies        bool
	back, forward steps
	refusal       func() error
}

// steps counts the large steps in one direction, and has the number of the row after the last one.
type steps struct{ count, at int }

// add takes a row whose time has one meaning.
func (r *repeats) add(millis int64) error {
	if err := r.end(millis); err != nil {
		return err
	}
	if millis != r.previous {
		r.previous, r.previousRows = millis, 0
	}
	r.previousRows++
	return nil
}

// addRepeated takes a row whose time has two meanings. The function gives the error for that row.
func (r *repeats) addRepeated(t *timefield.RepeatedError, refusal func() error) error {
	r.count++
	if r.run == nil {
		r.run = &openRun{first: r.count, start: t.Earlier, latest: t.Earlier, shift: t.Later - t.Earlier, refusal: refusal}
	}
	run := r.run
	step := t.Earlier - run.latest
	switch least := run.shift / 4; { // smaller steps occur between the rows of different sensors
	case max(step, -step) >= run.shift: // another year's change
		return run.refusal()
	case step <= -least:
		run.back = steps{run.back.count + 1, r.count}
	case step >= least:
		run.forward = steps{run.forward.count + 1, r.count}
	}
	run.latest, run.varies = t.Earlier, run.varies || step != 0
	return nil
}

// end settles the open run, given the time of the row after it.
func (r *repeats) end(next int64) error {
	run := r.run
	if run == nil {
		return nil
	}
	direction := 0
	if r.previousRows > 0 {
		direction += cmp.Compare(run.start, r.previous)
	}
	if next != noTime {
		direction += cmp.Compare(next, run.start)
	}
	against, rows := run.back, r.count-run.first+1
	if direction < 0 {
		against = run.forward
	}
	if !run.varies && rows == 2*r.previousRows {
		against = steps{1, run.first + rows/2}
	}
	if direction == 0 || against.count != 1 {
		return run.refusal()
	}
	r.settled, r.run, r.previousRows = append(r.settled, settledRun{r.count, against.at, direction < 0}), nil, 0
	return nil
}

// meaning returns the repeated time with a number.
func (r *repeats) meaning(number int, t *timefield.RepeatedError) int64 {
	i, _ := slices.BinarySearchFunc(r.settled, number, func(run settledRun, number int) int { return run.last - number })
	if i < len(r.settled) && (number >= r.settled[i].change) != r.settled[i].descending {
		return t.Later
	}
	return t.Earlier
}
