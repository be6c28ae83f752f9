package stream

import (
	"math"
	"time"
)

// The limits of a sustained rate. They are the same for every system.
const (
	SustainedP99     = 500 * time.Millisecond
	SustainedGrowth  = 50 * time.Millisecond
	SustainedTimeout = 2 * time.Second // the Load.Timeout of each trial
)

// Sustained reports whether the server kept up: no record timed out, the 99th percentile is within
// its bound, and the backlog did not grow.
func (r Result) Sustained() bool {
	return !r.Behind && r.P99 <= SustainedP99 && r.Growth <= SustainedGrowth
}

const (
	rateFirst        = 100 // records per second
	rateMin, rateMax = 5, 500_000
	resolution       = 1.1 // bisection ends when the bounds are within this factor
	stepDown         = 0.75
	confirmationsMax = 5
)

// Search finds the highest sustained rate in a bounded number of trials:
//
//  1. Short trials multiply or divide the rate by 4 until one has passed and one has failed.
//  2. Short trials bisect between those two rates.
//  3. A long trial confirms the highest rate that passed. After a failure, it is repeated at three
//     quarters of the rate, up to five trials in all.
//
// The zero value is ready for use.
type Search struct {
	Confirmed float64 // the rate that passed a long trial, or 0
	Failed    float64 // the lowest rate that failed any trial, or 0

	candidate     float64 // the highest rate that may pass a long trial
	confirmations int
}

// Next returns the rate of the next trial, and whether the trial is a long one. The rate is 0 when
// the search has ended.
func (s *Search) Next() (rate float64, long bool) {
	switch {
	case s.Confirmed > 0 || s.confirmations == confirmationsMax:
		return 0, false
	case s.confirmations > 0:
		return s.candidate, true
	case s.candidate == 0 && s.Failed == 0:
		return rateFirst, false
	case s.candidate == 0 && s.Failed/4 < rateMin:
		return 0, false
	case s.candidate == 0:
		return s.Failed / 4, false
	case s.Failed == 0 && s.candidate*4 <= rateMax:
		return s.candidate * 4, false
	case s.Failed > s.candidate*resolution:
		return math.Sqrt(s.candidate * s.Failed), false
	}
	return s.candidate, true
}

// Observe records the outcome of the trial that Next describes.
func (s *Search) Observe(sustained bool) {
	rate, long := s.Next()
	switch {
	case sustained && long:
		s.Confirmed = rate
	case sustained:
		s.candidate = rate
	case long:
		s.Failed, s.candidate = rate, rate*stepDown
		s.confirmations++
	default:
		s.Failed = rate
	}
}
