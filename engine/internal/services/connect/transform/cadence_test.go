package transform

import (
	"testing"
	"time"
)

func TestCadence(t *testing.T) {
	seconds := func(n int) time.Duration { return time.Duration(n) * time.Second }
	for name, tc := range map[string]struct {
		committed, read, earliest, want int // in seconds
		records                         int64
		output                          bool
	}{
		"output is not delayed":    {committed: 100, read: 103, earliest: 101, records: 3, output: true, want: 101},
		"nor is a first commit":    {read: 3, earliest: 1, records: 3, want: 1},
		"nor is a backlog":         {committed: 100, read: 103, earliest: 101, records: trickleRecordsMax, want: 101},
		"a trickle until it ends":  {committed: 100, read: 103, earliest: 101, records: 3, want: 105},
		"for a limited time":       {committed: 100, read: 109, earliest: 101, records: 9, want: 110},
		"a longer interval counts": {committed: 100, read: 109, earliest: 130, records: 9, want: 130},
	} {
		c := cadence{seconds(tc.committed), seconds(tc.read)}
		if got := c.due(seconds(tc.earliest), tc.records, tc.output); got != seconds(tc.want) {
			t.Errorf("%s: the commit is due at %v, want %d s", name, got, tc.want)
		}
	}
}
