package transform

import (
	"math/rand/v2"
	"testing"
	"time"

	"cairn/platform/clock"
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
		c := cadence{committed: seconds(tc.committed), read: seconds(tc.read)}
		if got := c.due(seconds(tc.earliest), tc.records, tc.output); got != seconds(tc.want) {
			t.Errorf("%s: the commit is due at %v, want %d s", name, got, tc.want)
		}
	}
}

func TestSharedCommitsCoincideAndAddAtMostFiveSeconds(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		now := clock.Now{Mono: time.Duration(random.Int64N(1e15)), Wall: time.Unix(0, random.Int64N(4e18)-1e18)}
		var c cadence
		earliest := now.Mono + time.Second
		if c.share(earliest) != earliest {
			t.Fatal("the first commit waits")
		}
		c.onCommit(now, time.Second)
		due := c.share(earliest)
		if at := now.Wall.Add(due - now.Mono); at.UnixNano()%5e9 != 0 || due < earliest || due > earliest+5*time.Second {
			t.Fatalf("after a commit at %v, the next is due at %v", now.Wall, at)
		}
		c.backlog = true
		if c.share(earliest) != earliest {
			t.Fatal("a backlog waits")
		}
	}
}
