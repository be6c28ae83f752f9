package observe

import "time"

// Spent fills stages with the duration of each stage of an operation that started at from. ends
// holds the stages' end times, in order. A stage whose end is not after the previous stage's end
// was skipped, and its entry is left unchanged.
func Spent(stages []time.Duration, from time.Duration, ends ...time.Duration) {
	for i, end := range ends {
		if end > from {
			stages[i] = end - from
			from = end
		}
	}
}
