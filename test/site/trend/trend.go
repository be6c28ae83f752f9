// Package trend decides whether a resource levels off under a steady load, from samples at equal
// intervals. It is pure.
package trend

import (
	"slices"

	"cairn/test/bench/measure"
)

// samplesMin gives each quarter of a run a median that one outlier cannot move.
const samplesMin = 12

// Verdict is what the samples show.
type Verdict string

// The verdicts. Undecided means that only a longer run can tell.
const (
	Level     Verdict = "level"
	Grows     Verdict = "grows"
	Undecided Verdict = "undecided"
)

// OfGauge evaluates a quantity that varies quickly, such as memory, by the medians of a run's quarters.
// The first quarter is the warm-up. The quantity grows if the last quarter exceeds the second by more
// than noise, unless that was a step which the third already had. So a steady leak is found if it
// adds more than twice the noise during the run.
func OfGauge(samples []float64, noise float64) Verdict {
	if len(samples) < samplesMin {
		return Undecided
	}
	if q := Medians(samples, 4); q[3]-q[1] > noise && q[3]-q[2] > noise/4 {
		return Grows
	}
	return Level
}

// OfLog evaluates the size of a log, which shrinks only by whole segments, and must do so before it
// reaches ceiling. It is level if it has shrunk or stood still in the second half of the run.
func OfLog(samples []float64, ceiling float64) Verdict {
	switch late := samples[len(samples)/2:]; {
	case slices.ContainsFunc(samples, func(size float64) bool { return size > ceiling }):
		return Grows
	case len(samples) < samplesMin, slices.IsSorted(late) && late[0] < late[len(late)-1]:
		return Undecided
	}
	return Level
}

// Medians cuts the samples into at most that many equal parts, and returns the median of each.
func Medians(samples []float64, parts int) []float64 {
	medians := make([]float64, min(parts, len(samples)))
	for i := range medians {
		medians[i] = measure.Figures(samples[i*len(samples)/len(medians) : (i+1)*len(samples)/len(medians)]).Median()
	}
	return medians
}
