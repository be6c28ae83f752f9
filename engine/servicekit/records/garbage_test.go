package records

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlySearchesCollectGarbageAndOnlyAsOftenAsTheyCanAfford(t *testing.T) {
	for _, c := range []struct {
		read, cost time.Duration
		want       int
	}{
		{time.Millisecond, time.Millisecond, 0},
		{time.Second, time.Millisecond, 10},
		{time.Second, 2 * time.Second, 2}, // after reads 8 and 48
	} {
		synctest.Test(t, func(t *testing.T) {
			collections := 0
			garbage := collector{collect: func() { collections++; time.Sleep(c.cost) }}
			for range 80 {
				garbage.afterRead(c.read)
			}
			if collections != c.want {
				t.Errorf("%+v: %d collections", c, collections)
			}
		})
	}
}

func TestLargeMatchesAreCollectedWhileTheHeapIsSmall(t *testing.T) {
	for _, c := range []struct {
		live        uint64
		bytes, want int
	}{{8 << 20, 1 << 20, 5}, {8 << 20, 50 << 10, 0}, {1 << 30, 1 << 20, 0}} {
		collections := 0
		garbage := collector{collect: func() { collections++ }, live: func() uint64 { return c.live }}
		for range 10 {
			garbage.afterMatches(c.bytes)
		}
		if collections != c.want {
			t.Errorf("%+v: %d collections", c, collections)
		}
	}
}
