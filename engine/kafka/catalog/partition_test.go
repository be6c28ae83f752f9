package catalog

import "testing"

func TestNeeds(t *testing.T) {
	for what, c := range map[string]struct {
		replicas, isr []int32
		least         int
		want          bool
	}{
		"all are in sync":              {[]int32{1, 2, 3}, []int32{1, 2, 3}, 2, false},
		"one is behind":                {[]int32{1, 2, 3}, []int32{1, 3}, 2, true},
		"this one is behind":           {[]int32{1, 2, 3}, []int32{2, 3}, 2, false},
		"it has no replica":            {[]int32{2, 3}, []int32{3}, 2, false},
		"there is no other replica":    {[]int32{1}, []int32{1}, 1, false},
		"both of two are always asked": {[]int32{1, 2}, []int32{1, 2}, 2, false},
		"one of two, the other behind": {[]int32{1, 2}, []int32{1}, 1, true},
	} {
		p := Partition{Replicas: c.replicas, ISR: c.isr}
		if got := p.Needs(1, c.least); got != c.want {
			t.Errorf("%s: %v", what, got)
		}
	}
}
