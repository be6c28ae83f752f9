package lag

import (
	"context"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/platform/clock"
)

// fakeCluster has one group, whose lag also serves as the cluster's progress.
type fakeCluster struct {
	lag, reads int
	members    bool
	known      bool
}

func (c *fakeCluster) Groups(context.Context) []Listed {
	return []Listed{{Name: "g", HasMembers: c.members}}
}

func (c *fakeCluster) Lags(context.Context, []string) map[string]Lags {
	c.reads++
	return map[string]Lags{"g": {"t": float64(c.lag)}}
}

func (c *fakeCluster) recorder() *Recorder {
	return New(Deps{
		Clock:    clock.NewVirtual(time.Unix(0, 0)),
		Use:      func(_ context.Context, f func(Source)) { f(c) },
		Progress: func() (any, bool) { return c.lag, c.known },
	})
}

func TestRepeatedSamplesEqualThoseThatAreRead(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		repeating, reading := &fakeCluster{known: true}, &fakeCluster{}
		a, b := repeating.recorder(), reading.recorder()
		for lag, length := range rapid.SliceOfN(rapid.IntRange(1, 50), 1, 8).Draw(t, "periods without change") {
			members := rapid.Bool().Draw(t, "members")
			repeating.lag, reading.lag, repeating.members, reading.members = lag, lag, members, members
			for range length {
				a.Record()
				b.Record()
			}
		}
		got, want := a.table.groups[keyOf("g")], b.table.groups[keyOf("g")]
		if !reflect.DeepEqual(a.History("g"), b.History("g")) || got.listedAt != want.listedAt || got.activeAt != want.activeAt {
			t.Fatalf("got %v of %+v, want %v of %+v", a.History("g"), got, b.History("g"), want)
		}
	})
}

func TestAnIdleClusterIsRarelyRead(t *testing.T) {
	for known, want := range map[bool]int{true: 2 + recentMax/samplesPerPeak - 1, false: recentMax} {
		c := &fakeCluster{known: known}
		r := c.recorder()
		for range recentMax {
			r.Record()
		}
		if c.reads != want {
			t.Errorf("with known progress %v: %d reads in an hour, want %d", known, c.reads, want)
		}
	}
}
