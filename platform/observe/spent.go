package observe

import "time"

// Spent computes the duration of each stage of an operation, and stores the durations in the first
// argument. The remaining arguments are the operation's start time and each stage's end time, in
// order. A stage that does not end later than the previous stage counts as skipped, and its entry
// is left unchanged.
func Spent(stages []time.Duration, from time.Duration, ends ...time.Duration) {
	for i, end := range ends {
		if end > from {
			stages[i] = end - from
			from = end
		}
	}
}
