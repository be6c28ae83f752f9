package demo

import (
	"testing"
)

func TestATallyFindsGapsRepeatsAndAMissingEnd(t *testing.T) {
	for want, sequences := range map[counts][]int{
		{4, 4, 0, 0}: {0, 1, 2, 3, 4}, {4, 3, 1, 0}: {0, 2, 3}, {4, 4, 0, 1}: {0, 1, 1, 2, 3}, {4, 2, 2, 0}: {0, 1},
	} {
		one := tally{acknowledged: 4}
		for _, sequence := range sequences {
			one.read(sequence)
		}
		one.end()
		if got := sum([]tally{one}); got != want {
			t.Errorf("%v gives %#v", sequences, got)
		}
	}
}
