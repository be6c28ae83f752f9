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
